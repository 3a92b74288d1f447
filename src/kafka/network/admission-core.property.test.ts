import * as fc from "fast-check";
import { expect, test } from "vitest";
import { realLogger } from "../../host/real/log.ts";
import { RequestBudget } from "../../host/request-budget.ts";
import { SLICE_ITEMS } from "../../host/scheduler/pace.ts";
import { Scheduler } from "../../host/scheduler/scheduler.ts";
import { encodeFrame } from "../protocol/frame.ts";
import { requestHeader, requestHeaderVersion } from "../protocol/header.ts";
import { fetch } from "../protocol/messages/fetch.ts";
import { produce } from "../protocol/messages/produce.ts";
import { UNSENT_BYTES_MAX } from "./admission-core.ts";
import { RequestQueueLimit } from "./request-queue-limit.ts";
import { closeConnection, noResponse, route } from "./request.ts";
import { Server } from "./server.ts";

const RETRY_WINDOW = 2;
const log = realLogger({ level: "silent" });

const mostly = (usual, weight, ...rare) =>
  fc.oneof({ arbitrary: fc.constantFrom(...usual), weight }, { arbitrary: fc.constantFrom(...rare), weight: 1 });

const anyRequest = fc.record({
  kind: mostly(["pipelined", "pipelined", "idempotent", "idempotent", "oneWay", "oldOneWay", "fetch"], 50, "invalid"),
  // A large request needs memory from the budget, and a long one is decoded over several turns.
  size: mostly(["small"], 8, "large", "large", "long"),
  outcome: mostly(["responds"], 15, "throws", "throws", "closes"),
  waits: mostly([true], 3, false),
  busyMs: mostly([0], 4, 4, 11),
  throttleMs: mostly([0], 6, 20, 70),
});

const anyEvent = fc.tuple(
  mostly(
    ["start", "input", "input", "finish", "finish", "turn", "time", "fill", "drain"],
    20,
    "close",
    "close",
    "stop",
  ),
  fc.nat(1000),
);

const isPipelined = ({ kind }) => ["pipelined", "idempotent", "oneWay"].includes(kind);
const isOneWay = ({ kind }) => kind === "oneWay" || kind === "oldOneWay";
const idsOf = (requests) => requests.map(({ id }) => id);

function frameOf(request) {
  const { id, kind, size } = request;
  const [api, version] = [kind === "fetch" ? fetch : produce, isPipelined(request) ? 3 : 2];
  const names = {
    small: () => [],
    large: () => ["a", "b", "c", "d", "e"].map((letter) => letter.repeat(14_000)),
    long: () => Array.from({ length: SLICE_ITEMS + 1 }, (_, at) => `${at}`),
  }[size]();
  const value =
    api === fetch
      ? { maxWaitMs: id, minBytes: 0, topics: names.map((topic) => ({ topic, partitions: [] })) }
      : { timeoutMs: id, acks: 1, topicData: names.map((name) => ({ name, partitionData: [] })) };
  const requestApiKey = kind === "invalid" ? 999 : api.key;
  const header = { requestApiKey, requestApiVersion: version, correlationId: id, clientId: null };
  return Buffer.concat(
    encodeFrame(
      { schema: requestHeader, version: requestHeaderVersion(api, version), value: header },
      { schema: api.request, version, value },
    ),
  );
}

/** The core with its real driver. The events decide all that the socket, the clock and the handlers do. */
class Run {
  nowMs = 0;
  soon = [];
  timers = new Set();
  /** Each finishes a handler that waits. */
  running = [];
  /** The callbacks of the writes that the kernel has not taken. */
  untaken = [];
  throttledUntilMs = 0;
  deliveredBytes = 0;
  /** What each request was read into. */
  buffers = [];
  handled = [];
  responseIds = [];
  failures = [];
  queueLimit = new RequestQueueLimit(6);

  socket = {
    bufferedBytes: 0,
    closed: false,
    start: (handlers) => (this.handlers = handlers),
    pause: () => (this.isPaused = true),
    resume: () => (this.isPaused = false),
    end: () => (this.isEnded = true),
    write: (bytes, taken) => {
      if (this.socket.closed || this.isEnded) return;
      if (!this.unwrittenBytes) this.responseIds.push(bytes.readInt32BE(4));
      this.unwrittenBytes = (this.unwrittenBytes || 4 + bytes.readInt32BE(0)) - bytes.length;
      this.untaken.push(taken);
    },
  };

  host = {
    memory: { heapBytes: 2 ** 30 },
    log,
    fail: (error) => this.failures.push(error),
    clock: { monotonicMs: () => this.nowMs },
    timers: {
      soon: (callback) => this.soon.push(callback),
      after: (ms, callback) => {
        const timer = { atMs: this.nowMs + ms, callback, cancel: () => this.timers.delete(timer) };
        this.timers.add(timer);
        return timer;
      },
    },
    net: { listen: (_address, accept) => Promise.resolve(accept(this.socket)) },
    buffers: {
      take: (bytes) => (this.buffers.push(Buffer.alloc(bytes, 0xee)), this.buffers.at(-1)),
      release: (frame) => this.requests[frame.readInt32BE(4)].frameReleases++,
    },
  };

  constructor(requests) {
    this.requests = requests.map((request, id) => ({ ...request, id, frameReleases: 0, responseReleases: 0 }));
    this.frames = this.requests.map(frameOf);
    this.stream = Buffer.concat(this.frames);
    const of = (body) => this.requests[body.timeoutMs ?? body.maxWaitMs];
    const handle = (body) => this.handle(of(body));
    const releaseResponse = ({ request }) => request.responseReleases++;
    const routes = [
      route(fetch, "none", handle, { bulkKind: "fetch", releaseResponse }),
      route(produce, "none", handle, {
        bulkKind: "produce",
        pipelinedFrom: 3,
        retryWindowOf: (body) => (of(body).kind === "idempotent" ? RETRY_WINDOW : Infinity),
        isOneWay: (body) => isOneWay(of(body)),
        releasesFrame: true,
        releaseResponse,
      }),
    ];
    const meterOf = (_api, body) => ({ handled: () => 0, completed: () => this.throttle(of(body)), encoded: () => 0 });
    this.host.scheduler = new Scheduler(this.host.clock, this.host.timers);
    this.budget = new RequestBudget(this.host, { bytesMax: 100_000, stallMsMax: Infinity });
    const limits = { requestBytesMax: 1e6, idleMsMax: 0, budget: this.budget, queueLimit: this.queueLimit };
    this.server = new Server(this.host, { listenerName: "L", meters: { meterOf }, ...limits }, routes);
  }

  throttle({ throttleMs }) {
    this.throttledUntilMs = Math.max(this.throttledUntilMs, this.nowMs + throttleMs);
    return throttleMs;
  }

  inFlight() {
    const oldest = this.handled.findIndex(({ isFinished }) => !isFinished);
    return oldest < 0 ? [] : this.handled.slice(oldest);
  }

  handle(request) {
    const earlier = this.inFlight();
    // Other requests are admitted some time before they reach their handler.
    const isJustAdmitted = request.size === "small";
    const faults = {
      notServing: !this.isStarted || this.isEnded,
      overlaps: earlier.length > 0 && ![...earlier, request].every(isPipelined),
      beyondRetryWindow: earlier.length >= RETRY_WINDOW && earlier.some(({ kind }) => kind === "idempotent"),
      throttled: isJustAdmitted && this.nowMs < this.throttledUntilMs,
      socketFull: isJustAdmitted && this.socket.bufferedBytes > 0,
    };
    for (const [fault, holds] of Object.entries(faults)) if (holds) this.failures.push(`${request.id}: ${fault}`);
    this.handled.push(request);
    this.nowMs += request.busyMs;
    const finish = () => {
      request.isFinished = true;
      if (request.frameReleases > 0) this.failures.push(`${request.id}: released early`);
      if (request.outcome === "throws") throw new Error("failed");
      if (request.outcome === "closes") return closeConnection;
      return isOneWay(request) ? noResponse : { responses: [], request };
    };
    return request.waits ? new Promise((resolve) => this.running.push(resolve)).then(finish) : finish();
  }

  events = {
    start: () => ((this.isStarted = true), this.server.process()),
    stop: () => ((this.isStopped = true), this.server.closeConnections()),
    input: (n) => {
      if (this.isPaused || this.socket.closed) return;
      const chunk = this.stream.subarray(this.deliveredBytes).subarray(0, n % 2 === 0 ? 100 * n : n % 100);
      this.deliveredBytes += chunk.length;
      if (chunk.length > 0) this.handlers.data(chunk);
    },
    finish: (n) => this.running.splice(n % this.running.length, 1)[0]?.(),
    turn: async () => {
      for (const callback of this.soon.splice(0)) await settled(callback());
    },
    time: (n) => {
      this.nowMs += n / 10;
      for (const timer of this.timers) if (timer.atMs <= this.nowMs && timer.cancel()) timer.callback();
    },
    fill: () => (this.socket.bufferedBytes = this.socket.closed ? 0 : UNSENT_BYTES_MAX + 1),
    drain: () => {
      for (const taken of this.untaken.splice(0)) taken?.();
      if (this.socket.bufferedBytes === 0) return;
      this.socket.bufferedBytes = 0;
      this.handlers.drain();
    },
    close: () => {
      if (this.socket.closed) return;
      this.atClose = { handled: [...this.handled], inFlight: this.inFlight() };
      Object.assign(this.socket, { closed: true, bufferedBytes: 0 });
      this.handlers.close();
    },
  };

  /** After the events, every wait ends. Nothing else prompts the connection, so a lost wake-up leaves a request behind. */
  async play(events) {
    await this.server.bind();
    for (const [name, n] of events) await settled(this.events[name](n));
    if (!this.isStarted) await settled(this.events.start());
    const hasInput = () => this.deliveredBytes < this.stream.length && !this.isPaused && !this.socket.closed;
    do for (const name of ["input", "finish", "turn", "time", "drain"]) await settled(this.events[name](1000));
    while (hasInput() || this.running.length + this.soon.length > 0 || this.nowMs < this.throttledUntilMs);
  }

  /** The requests that must be handled, unless the server ends the connection at once. */
  due() {
    const due = [...(this.atClose?.handled ?? [])];
    let mayHaveResent = this.atClose?.inFlight.some(({ kind }) => kind === "idempotent");
    const isRead = ({ id }) => this.buffers[id]?.equals(this.frames[id].subarray(4));
    const received = this.atClose ? this.requests.filter(isRead) : this.requests;
    for (const request of received.slice(due.length)) {
      if (request.kind === "invalid") break;
      if (!mayHaveResent || isOneWay(request)) due.push(request);
      if (this.atClose && (!isPipelined(request) || request.kind === "idempotent")) mayHaveResent = true;
    }
    return due;
  }
}

/** Resolves after all promise jobs. */
async function settled(work) {
  await work;
  await new Promise((resolve) => process.nextTick(resolve));
}

test("in any order of events, responses keep their order, no due request is dropped, and each buffer is released once", async () => {
  const requests = fc.array(anyRequest, { maxLength: 16, size: "max" });
  const events = fc.array(anyEvent, { maxLength: 60, size: "max" });
  const property = fc.property(requests, events, async (sent, happenings) => {
    const run = new Run(sent);
    await run.play(happenings);
    const { handled, responseIds } = run;
    expect(run.failures).toEqual([]);

    const closing = handled.find(({ outcome }) => outcome === "closes");
    const isAborted = run.isStopped || closing !== undefined;
    expect(idsOf(handled)).toEqual(idsOf(run.due()).slice(0, isAborted ? handled.length : Infinity));
    const owed = handled.filter(
      (one) => one.id < (closing?.id ?? Infinity) && (!isOneWay(one) || one.outcome === "throws"),
    );
    expect(responseIds).toEqual(idsOf(owed).slice(0, run.isStopped || run.atClose ? responseIds.length : Infinity));
    const mustEnd = isAborted || sent.some(({ kind }) => kind === "invalid");
    if (!run.atClose) expect(run.isEnded === true).toBe(mustEnd);

    run.events.close();
    expect([run.server.connectionCount, run.queueLimit.queued, run.budget.usedBytes]).toEqual([0, 0, 0]);
    expect(handled.map((one) => [one.frameReleases, one.responseReleases])).toEqual(
      handled.map((one) => [
        Number(one.kind !== "fetch" && one.outcome !== "throws"),
        Number(one.outcome === "responds" && !isOneWay(one)),
      ]),
    );
  });
  await fc.assert(property, { numRuns: 300 });
});

test("bulk requests give way to a new connection, and then pause after each burst", async () => {
  const run = new Run([6, 6, 6, 6].map((busyMs) => ({ kind: "pipelined", size: "small", busyMs, throttleMs: 0 })));
  await run.server.bind();
  run.events.start();
  run.events.input(1000);
  const counts = new Set([run.handled.length]);
  for (; run.soon.length > 0; counts.add(run.handled.length)) await run.events.turn();
  expect([...counts]).toEqual([0, 2, 4]);
});
