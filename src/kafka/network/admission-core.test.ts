import { expect, test } from "vitest";
import { AdmissionCore, HANDLED_BYTES_MAX, REQUESTS_MAX, UNSENT_BYTES_MAX } from "./admission-core.ts";
import { RequestQueueLimit } from "./request-queue-limit.ts";

const calm = { unsentBytes: 0, isLoggingIn: false, isLoginBusy: false, hasUsedItsTurn: false };
const request = (length = 10, lane?: object) => ({ frame: { length }, lane });

function coreWith({ inFlight = 0, isPipelined = true, bytes = 10, retryWindow = Infinity } = {}) {
  const core = new AdmissionCore(new RequestQueueLimit(Infinity));
  core.start();
  for (let count = 0; count < inFlight; count++) {
    core.receive(request(bytes), 0, isPipelined);
    const slot = core.begin();
    core.admit(slot, false, retryWindow);
    core.dispatched(slot, true);
  }
  return core;
}

test.each([
  [undefined, { inFlight: REQUESTS_MAX - 1 }],
  ["pipelineRoom", { inFlight: REQUESTS_MAX }],
  ["pipelineRoom", { inFlight: 2, bytes: HANDLED_BYTES_MAX / 2 }],
  [undefined, { inFlight: 4, retryWindow: 5 }],
  ["pipelineRoom", { inFlight: 5, retryWindow: 5 }],
  ["earlierResponse", { inFlight: 1, isPipelined: false }],
  ["drain", { unsentBytes: UNSENT_BYTES_MAX + 1 }],
  ["login", { isLoginBusy: true }],
  ["turn", { hasUsedItsTurn: true }],
])("a pipelined request waits for %s with %o", (wait, state) => {
  const core = coreWith(state);
  expect(core.waitToReserve(true, { ...calm, ...state })).toBe(wait);
  core.receive(request(), 0, true);
  expect(core.waitToBegin({ ...calm, ...state })).toBe(wait);
});

test("a request that holds memory from the budget does not wait for a later throttle", () => {
  const core = coreWith();
  core.receive(request(100_000, {}), 0, true);
  core.throttle(1000);
  expect(core.waitToBegin(calm)).toBeUndefined();
});

test("nothing is read ahead during a login or a throttle", () => {
  const core = coreWith();
  core.receive(request(), 0, false);
  expect([core.mayRead(calm), core.mayRead({ ...calm, isLoggingIn: true })]).toEqual([true, false]);
  core.throttle(1000);
  expect(core.mayRead(calm)).toBe(false);
});

test.each([true, false])(
  "a request's memory and its room in the pipeline are freed, keepsMemory: %s",
  (keepsMemory) => {
    const core = coreWith();
    const large = request(HANDLED_BYTES_MAX);
    core.receive(large, 0, true);
    const slot = core.begin();
    core.admit(slot, false, Infinity);
    core.dispatched(slot, keepsMemory);
    expect([core.takeReleased(), core.waitToReserve(true, calm)]).toEqual([
      keepsMemory ? undefined : large,
      "pipelineRoom",
    ]);
    core.answered(slot, "response");
    expect([core.takeReleased(), core.waitToReserve(true, calm)]).toEqual([keepsMemory ? large : undefined, undefined]);
  },
);
