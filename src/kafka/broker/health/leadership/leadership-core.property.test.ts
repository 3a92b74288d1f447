import * as fc from "fast-check";
import { expect, test } from "vitest";
import { healthTiming } from "../timing.ts";
import { DOUBT_MS_MAX, DOUBT_MS_MIN, LeadershipCore } from "./leadership-core.ts";

const { tickMs, pauseMs, isolatedMs } = healthTiming(6000);

/** Plays the driver and ZooKeeper. It knows what has really happened, and derives the right verdicts from that history. */
class Broker {
  core = new LeadershipCore(isolatedMs);
  now = { monotonicMs: 0, wallMs: 1e12, brokerEpoch: 1 };
  /** The registration in ZooKeeper. */
  storedEpoch = 1;
  /** The pauses and expiries since the last doubt ended. */
  causes = [];
  leaderships = [];
  /** ZooKeeper's replies that have not arrived. */
  replies = [];
  isIsolated = false;

  constructor() {
    this.tick();
    this.lead();
  }

  step(input) {
    const effects = this.core.step(input, { ...this.now });
    for (const { kind, doubtNumber } of effects)
      if (kind === "checkRegistration")
        this.replies.push({ doubtNumber, epoch: this.storedEpoch, askedAfter: this.causes.at(-1) });
    return effects.map(({ kind }) => kind).filter((kind) => kind !== "logPause" && kind !== "standingChanged");
  }

  addCause(kind) {
    this.causes.push({ kind, ...this.now });
    for (const leadership of this.leaderships) leadership.mayBeLost = true;
  }

  endDoubt() {
    this.causes = [];
    for (const leadership of this.leaderships) leadership.mayBeLost = false;
    return ["endDoubt"];
  }

  run(ticks) {
    for (let count = 0; count < ticks; count++) {
      this.now.monotonicMs += tickMs;
      this.now.wallMs += tickMs;
      this.tick();
    }
  }

  tick() {
    const quietMs = this.now.monotonicMs - (this.causes.at(-1)?.monotonicMs ?? Infinity);
    const effects = this.step({ kind: "tick", pauseMs });
    if (quietMs >= DOUBT_MS_MAX) expect(effects).toEqual(this.endDoubt());
    else expect(effects).toEqual(quietMs === DOUBT_MS_MIN ? ["checkRegistration"] : []);
  }

  /** `first` is what the process does first when it wakes. */
  pause(ms, clocks, first) {
    for (const clock of clocks) this.now[clock] += ms;
    this.addCause("pause");
    this[first]();
  }

  /** The broker does not hear of this. */
  deregister() {
    this.storedEpoch = undefined;
  }

  expire() {
    this.deregister();
    this.addCause("expiry");
    expect(this.step({ kind: "sessionExpired" })).toEqual([]);
  }

  register() {
    this.storedEpoch = ++this.now.brokerEpoch;
    this.isIsolated = false;
    expect(this.step({ kind: "registered" })).toEqual([]);
  }

  reply(index = -1) {
    const [reply] = this.replies.splice(index, 1);
    if (reply === undefined) return;
    const { doubtNumber, epoch, askedAfter } = reply;
    const isProof = askedAfter === this.causes.at(-1) && epoch === this.causes[0].brokerEpoch;
    expect(this.step({ kind: "registrationChecked", doubtNumber, epoch })).toEqual(isProof ? this.endDoubt() : []);
  }

  lead() {
    const { brokerEpoch } = this.now;
    this.step({ kind: "running" });
    const mayBeLost = this.causes.some((cause) => cause.brokerEpoch === brokerEpoch);
    this.leaderships.push({ stamp: this.core.stamp(brokerEpoch), mayBeLost });
  }

  disconnect(silentMs, isDropped, isFetched) {
    const wasIsolated = this.isIsolated;
    this.isIsolated = silentMs >= isolatedMs && !isFetched;
    const peers = { silentMs, isDropped, wasFetchedWithin: () => isFetched };
    expect(this.step({ kind: "lacksSession", peers })).toEqual(
      this.isIsolated && !wasIsolated ? ["failWaitingWrites"] : [],
    );
  }

  reconnect(wasDropped) {
    this.isIsolated = false;
    expect(this.step({ kind: "hasSession", wasDropped })).toEqual(wasDropped ? ["registerAgain"] : []);
  }

  /** Checks what the core says for all writes, and returns which leaderships it doubts. */
  write() {
    this.step({ kind: "running" });
    const doubts = this.leaderships.map(({ stamp }) => this.core.doubts(stamp));
    expect(doubts).toEqual(this.leaderships.map(({ mayBeLost }) => mayBeLost));
    expect(this.core.isIsolated).toBe(this.isIsolated);
    return doubts;
  }
}

const action = (weight, name, ...values) => ({ weight, arbitrary: fc.tuple(fc.constant(name), ...values) });
const anyAction = fc.oneof(
  action(6, "run", fc.constantFrom(1, 3, 4, 5, 16)),
  action(
    3,
    "pause",
    fc.constantFrom(pauseMs, 60_000),
    fc.subarray(["monotonicMs", "wallMs"], { minLength: 1 }),
    fc.constantFrom("tick", "reply", "lead", "write"),
  ),
  action(4, "reply", fc.constantFrom(0, -1)),
  action(2, "lead"),
  action(1, "deregister"),
  action(1, "expire"),
  action(1, "register"),
  action(2, "disconnect", fc.constantFrom(isolatedMs - 1, isolatedMs), fc.boolean(), fc.boolean()),
  action(1, "reconnect", fc.boolean()),
);

test("through pauses, expiries and late replies, a write waits exactly while its leadership may be lost", async () => {
  const property = fc.property(fc.array(anyAction, { maxLength: 60, size: "max" }), (actions) => {
    const broker = new Broker();
    for (const [name, ...values] of actions) {
      broker[name](...values);
      broker.write();
    }
    broker.run(DOUBT_MS_MAX / tickMs);
    expect(broker.write()).not.toContain(true);
  });
  await fc.assert(property, { numRuns: 200 });
});

test("a gap just short of a pause raises no doubt, and nor does a clock that is set back", () => {
  const broker = new Broker();
  broker.now.monotonicMs += pauseMs - 1;
  broker.now.wallMs -= 60_000;
  expect(broker.write()).toEqual([false]);
});

test("a slow shutdown is no pause, but a pause just before it counts", () => {
  const [slow, paused] = [new Broker(), new Broker()];
  slow.step({ kind: "close" });
  slow.now.monotonicMs += pauseMs;
  paused.now.monotonicMs += pauseMs;
  paused.addCause("pause");
  paused.step({ kind: "close" });
  expect([slow.write(), paused.write()]).toEqual([[false], [true]]);
});

test("each change of standing is reported once", () => {
  const { core, now } = new Broker();
  const lacks = (silentMs, isDropped) => ({
    kind: "lacksSession",
    peers: { silentMs, isDropped, wasFetchedWithin: () => false },
  });
  const inputs = [lacks(0, false), lacks(0, true), lacks(0, true), lacks(isolatedMs, true), { kind: "registered" }];
  const standings = inputs.flatMap((input) => core.step(input, now)).flatMap(({ standing }) => standing ?? []);
  expect(standings).toEqual(["disconnected", "replaced", "isolated", "registered"]);
});
