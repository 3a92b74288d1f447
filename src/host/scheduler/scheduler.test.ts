import { expect, test } from "vitest";
import { GIVE_WAY_MS, Share } from "./sliced-queue.ts";
import { Scheduler } from "./scheduler.ts";
import { SLICE_MS, WORK_KINDS } from "./work-kinds.ts";

/** An event loop on which time passes only in work. */
class Loop {
  nowMs = 0;
  scheduled = [];
  served = [];
  allowsLongSlice = false;
  scheduler = new Scheduler({ monotonicMs: () => this.nowMs }, { soon: (callback) => this.scheduled.push(callback) });
  queue = this.scheduler.queues().produce;

  constructor() {
    this.scheduler.allowLongSlicesWhile(() => this.allowsLongSlice);
  }

  request(name, { ms = 1, laterMs = 0, client = new Share(this.queue), subject = {} } = {}) {
    const work = () => {
      this.served.push(name);
      this.nowMs += ms;
      this.queue.chargeOnce(subject, laterMs);
    };
    if (this.queue.admits(client)) work();
    else this.queue.wait(work, client);
  }

  requests(count, cost) {
    for (let index = 0; index < count; index++) this.request(index, cost);
  }

  /** Returns the requests that the turn served. */
  turn(input = () => undefined) {
    input();
    for (const callback of this.scheduled.splice(0)) callback();
    return this.served.splice(0);
  }

  turns(count, input) {
    return Array.from({ length: count }, () => this.turn(input));
  }

  accept = () => {
    this.scheduler.accepted("broker");
    this.nowMs += 1;
  };
}

test("work on an idle server starts at once, and leaves nothing scheduled", () => {
  const loop = new Loop();
  for (const name of ["first", "second"]) {
    loop.request(name, { ms: 50 });
    expect(loop.served).toEqual([name]);
    loop.turn();
    expect(loop.scheduled).toEqual([]);
  }
});

test("each turn serves one slice, in order of arrival", () => {
  const loop = new Loop();
  const cost = { ms: SLICE_MS.short / 2 };
  expect(loop.turn(() => loop.requests(5, cost))).toEqual([0, 1]);
  expect(loop.turn(() => loop.request("late", cost))).toEqual([2, 3]);
  expect(loop.turn()).toEqual([4, "late"]);
  expect(loop.scheduled).toEqual([]);
});

test("clients that keep asking get equal work, whatever they did before", () => {
  const loop = new Loop();
  const clients = [
    { name: "small", size: 9, client: new Share(loop.queue) },
    { name: "large", size: 99, client: new Share(loop.queue) },
  ];
  clients[0].client.work = 1e6;
  for (const { client } of clients) expect(loop.queue.admits(client)).toBe(true);
  for (const { name, size, client } of clients) {
    const serve = () => {
      loop.served.push(name);
      loop.nowMs += SLICE_MS.short;
      client.work += size;
      loop.queue.wait(serve, client);
    };
    loop.queue.wait(serve, client);
  }
  loop.turn();
  expect(
    loop
      .turns(110)
      .flat()
      .filter((name) => name === "large"),
  ).toHaveLength(10);
});

test.each([{ ms: 10 * SLICE_MS.short }, { ms: 0, laterMs: SLICE_MS.short }])(
  "a request of %o gets a turn to itself",
  (cost) => {
    const loop = new Loop();
    loop.requests(3, cost);
    expect(loop.turns(3)).toEqual([[0], [1], [2]]);
  },
);

test("later work on the same subject is charged once in a slice", () => {
  const loop = new Loop();
  expect(loop.turn(() => loop.requests(100, { ms: 0, laterMs: 1, subject: {} }))).toHaveLength(100);
});

test("slices are long only while that is allowed", () => {
  const loop = new Loop();
  loop.allowsLongSlice = true;
  expect(loop.turn(() => loop.requests(100))).toHaveLength(SLICE_MS.long);
  expect(loop.turn()).toHaveLength(SLICE_MS.long);
  loop.allowsLongSlice = false;
  expect(loop.turn()).toHaveLength(SLICE_MS.short);
});

test.each([true, false])("a client may go on beyond the end of a slice only if that is long: %s", (isLong) => {
  const loop = new Loop();
  loop.allowsLongSlice = isLong;
  const client = new Share(loop.queue);
  loop.request("first", { client });
  loop.requests(100);
  expect(loop.turn(() => loop.request("again", { client })).includes("again")).toBe(isLong);
  expect(loop.queue.admits(client)).toBe(false);
});

test("it is busy for a second after a slice has run out", () => {
  const loop = new Loop();
  loop.turn(() => loop.requests(SLICE_MS.short));
  expect(loop.queue.isBusy).toBe(false);
  loop.turn(() => loop.requests(SLICE_MS.short + 1));
  expect(loop.queue.isBusy).toBe(true);
  loop.turn(() => (loop.nowMs += 1000));
  expect(loop.queue.isBusy).toBe(false);
});

test("waiters pause for a burst of connections, and go on when it ends", () => {
  const loop = new Loop();
  loop.turn(() => loop.requests(100));
  expect(loop.turns(GIVE_WAY_MS / 2, loop.accept).flat()).toEqual([]);
  expect(loop.turns(2).flat()).toHaveLength(SLICE_MS.short);
});

test("an endless flood of connections leaves the waiters their part of the time", () => {
  const loop = new Loop();
  loop.turn(() => loop.requests(1000));
  const servedMs = loop.turns(500, loop.accept).flat().length;
  expect(servedMs / loop.nowMs).toBeCloseTo(SLICE_MS.short / (SLICE_MS.short + GIVE_WAY_MS), 1);
});

test("the slice grows if other work makes the turns long", () => {
  const loop = new Loop();
  loop.turn(() => loop.requests(1000));
  expect(loop.turns(10, () => (loop.nowMs += 1000)).at(-1).length).toBeGreaterThanOrEqual(50);
});

test("a slice takes only one producer while batches wait for their validation", () => {
  const loop = new Loop();
  const { records } = loop.scheduler.queues();
  records.charge(WORK_KINDS.records.msPerTurn);
  records.wait(() => loop.served.push("batch"));
  loop.requests(3, { ms: 0 });
  expect(loop.turns(2)).toEqual([
    [0, "batch"],
    [1, 2],
  ]);
});

test.each([
  ["produce", false],
  ["login", true],
])("after one listener has used up %s, another has time: %s", (kind, hasTime) => {
  const loop = new Loop();
  const enter = (listener) => loop.scheduler.account(() => undefined, listener).enter(kind);
  enter("CLIENTS");
  loop.nowMs += SLICE_MS.short;
  expect([enter("CLIENTS"), enter("BROKERS")]).toEqual([false, hasTime]);
});

test("a turn resumes the long requests of four clients, and charges each its own time", () => {
  const loop = new Loop();
  const jobs = [1, 2, 3, 4, 5, 6].map((ms) => {
    const job = { ticket: 0, busyMs: 0 };
    loop.scheduler.queues().longRequest.pause(`${ms}`, job, () => (loop.served.push(ms), (loop.nowMs += ms)));
    return job;
  });
  expect(loop.turns(3, () => (loop.nowMs += 100))).toEqual([[1], [2, 3, 4, 5], [6]]);
  expect(jobs.map(({ busyMs }) => busyMs)).toEqual([1, 2, 3, 4, 5, 6]);
});
