import { expect, test } from "vitest";
import { never } from "../../../host/sim/life.ts";
import { World } from "../../../host/sim/world.ts";
import { OperationalError } from "../../../lib/error.ts";
import type { BrokerEndpoint } from "../../client/connection/controller-link.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { requestControlledShutdown } from "./controlled-shutdown.ts";

const BACKOFF_MS = 500;
const TIMEOUT_MS = 30_000;
const IDLE_MS = 6000;

type Response =
  | { readonly errorCode: number; readonly remaining?: readonly string[]; readonly afterMs?: number }
  | "silence"
  | "no controller";

interface Surroundings {
  /** Until when the controller answers pings, and ZooKeeper commits. */
  readonly pingsUntilMs?: number;
  readonly commitsUntilMs?: number;
  /** When the metadata names another controller. */
  readonly replacedAtMs?: number;
}

const DONE: Response = { errorCode: ErrorCode.NONE };

/** Runs a controlled shutdown against scripted responses, one per attempt. The last one repeats. */
async function run(
  responses: readonly Response[],
  { pingsUntilMs = Infinity, commitsUntilMs = Infinity, replacedAtMs }: Surroundings = {},
) {
  const world = new World({ seed: 5, timerLateMsMax: 0, clockDriftPpmMax: 0 });
  const node = world.addNode("one");
  const { host } = node;
  const requested: string[] = [];
  let looked = 0;
  let epoch = 40;
  let open = 0;
  const next = (): Response => responses[Math.min(looked - 1, responses.length - 1)] ?? DONE;
  const until = <T>(ms: number, value: T): Promise<T> => (world.nowMs <= ms ? Promise.resolve(value) : never());
  const outcome = await world.settle(
    requestControlledShutdown({
      host,
      brokerId: 3,
      brokerEpoch: () => epoch++,
      endpoint: (): BrokerEndpoint | undefined => {
        looked += 1;
        return next() === "no controller" ? undefined : { id: looked, host: "kafka", port: 9092 };
      },
      others: () => [{ id: 9, host: "kafka", port: 9092 }],
      open: (endpoint, timeoutMs) => {
        open += 1;
        return {
          send: (api, version, request) => {
            if (api.name === "ApiVersions") return until(pingsUntilMs, {} as never);
            requested.push(`${api.name} ${version} to ${endpoint.id}: ${JSON.stringify(request)}`);
            const response = next();
            return new Promise((resolve, reject) => {
              if (response === "silence" || response === "no controller")
                host.timers.after(timeoutMs, () => reject(new OperationalError("REQUEST_TIMED_OUT", "no answer")));
              else {
                const { errorCode, remaining = [], afterMs } = response;
                const remainingPartitions = remaining.map((topicName) => ({ topicName, partitionIndex: 0 }));
                const respond = (): void => resolve({ errorCode, remainingPartitions } as never);
                if (afterMs === undefined) respond();
                else host.timers.after(afterMs, respond);
              }
            });
          },
          close: () => {
            open -= 1;
          },
        };
      },
      watchMetadata: (updated) => {
        if (replacedAtMs === undefined || world.nowMs >= replacedAtMs) return () => undefined;
        const timer = host.timers.after(replacedAtMs - world.nowMs, updated);
        return () => timer.cancel();
      },
      zooKeeperCommits: () => until(commitsUntilMs, true),
      hasLiveFollower: (topic) => topic !== "alone",
      attempts: 3,
      backoffMs: BACKOFF_MS,
      timeoutMs: TIMEOUT_MS,
    }),
    10 * TIMEOUT_MS,
  );
  expect(open).toBe(0);
  return { outcome, requested, tookMs: world.nowMs, log: node.log.lines().join("\n") };
}

test("succeeds on the first response without remaining partitions", async () => {
  const { outcome, requested, tookMs, log } = await run([DONE]);
  expect([outcome, requested, tookMs]).toEqual([
    true,
    ['ControlledShutdown 3 to 1: {"brokerId":3,"brokerEpoch":40}'],
    0,
  ]);
  expect(log).toContain("Controlled shutdown succeeded");
});

test("retries with the current epoch and controller after remaining partitions, a stale epoch or NOT_CONTROLLER", async () => {
  for (const response of [
    { errorCode: ErrorCode.NONE, remaining: ["a"] },
    { errorCode: ErrorCode.STALE_BROKER_EPOCH },
    { errorCode: ErrorCode.STALE_CONTROLLER_EPOCH },
  ] as const) {
    const { outcome, requested, tookMs } = await run([response, DONE]);
    expect([outcome, tookMs]).toEqual([true, BACKOFF_MS]);
    expect(requested[1]).toBe('ControlledShutdown 3 to 2: {"brokerId":3,"brokerEpoch":41}');
  }
});

test("logs the remaining partitions after the last attempt, without a further backoff", async () => {
  const { outcome, requested, tookMs, log } = await run([{ errorCode: ErrorCode.NONE, remaining: ["a", "b"] }]);
  expect([outcome, requested.length, tookMs]).toEqual([false, 3, 2 * BACKOFF_MS]);
  expect(log).toContain("Controlled shutdown failed");
  expect(log).toContain("a-0");
  expect(log).toContain("b-0");
});

test("does not retry if no remaining partition has a live follower", async () => {
  const { outcome, tookMs, log } = await run([{ errorCode: ErrorCode.NONE, remaining: ["alone"] }]);
  expect([outcome, tookMs]).toEqual([false, 0]);
  expect(log).toContain("no replica on another live broker");
  expect((await run([{ errorCode: ErrorCode.NONE, remaining: ["alone", "a"] }, DONE])).outcome).toBe(true);
});

test("waits for a controller that is at work, for as long as all attempts may take", async () => {
  const slow = await run([{ errorCode: ErrorCode.NONE, afterMs: 2 * TIMEOUT_MS }]);
  expect([slow.outcome, slow.requested.length]).toEqual([true, 1]);
  expect(await run(["silence"])).toMatchObject({ outcome: false, tookMs: 3 * TIMEOUT_MS + 2 * BACKOFF_MS });
});

test.each(["pingsUntilMs", "commitsUntilMs"])("gives up 6 s after the last sign of work (%s)", async (sign) => {
  expect(await run(["silence"], { [sign]: 0 })).toMatchObject({ outcome: false, tookMs: expect.closeTo(IDLE_MS, 0) });
  expect(await run(["silence"], { [sign]: 9000 })).toMatchObject({
    outcome: false,
    tookMs: expect.closeTo(9000 + IDLE_MS, 0),
  });
});

test("does not count an attempt that leaves fewer partitions than the last", async () => {
  const fewer = [5, 4, 3, 2, 1].map((length) => ({ errorCode: ErrorCode.NONE, remaining: Array(length).fill("a") }));
  expect(await run([...fewer, DONE])).toMatchObject({ outcome: true, tookMs: 5 * BACKOFF_MS });
});

test("waits out a controller without ZooKeeper only while another broker responds", async () => {
  const stalled = { errorCode: ErrorCode.REQUEST_TIMED_OUT };
  expect(await run([stalled, stalled, DONE])).toMatchObject({ outcome: true, tookMs: 2000 });
  expect(await run([stalled], { pingsUntilMs: -1 })).toMatchObject({ outcome: false, tookMs: 2000 });
  expect(await run([stalled], { pingsUntilMs: 4500 })).toMatchObject({ tookMs: expect.closeTo(IDLE_MS, 0) });
});

test("asks a new controller at once", async () => {
  expect(await run(["silence", DONE], { replacedAtMs: 2000 })).toMatchObject({ outcome: true, tookMs: 2000 });
});

test("takes no longer than the backoffs if no controller is known", async () => {
  expect(await run(["no controller"])).toMatchObject({ outcome: false, requested: [], tookMs: 2 * BACKOFF_MS });
  expect(await run(["no controller", DONE])).toMatchObject({ outcome: true, tookMs: BACKOFF_MS });
});
