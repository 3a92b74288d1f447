import { describe, expect, test } from "vitest";
import { ErrorCode, errorName } from "../../protocol/error-codes.ts";
import { HOLD_MS_MAX, TransactionCore } from "./transaction-core.ts";
import type { ProducerIdAndEpoch, StoredTransaction, TransactionRequest, TransactionState } from "./types.ts";

const PRODUCER = { producerId: 7, producerEpoch: 3 };
const T0 = { topic: "t", partition: 0 };
const T1 = { topic: "t", partition: 1 };

/** A core that has loaded id x in the given state. Each method feeds it one input and returns the effects as text. */
class Script {
  readonly core = new TransactionCore({ rules: { timeoutMsMax: 10_000, idExpirationMs: 50_000 }, partitionCount: 1 });
  readonly onLoad: string[];
  #ms = 0;
  #ticket = 0;
  #appendToken = 0;
  #markerToken = 0;

  constructor(state?: TransactionState, producer: ProducerIdAndEpoch = PRODUCER) {
    const partitions = new Map(/Ongoing|Prepare/.test(state ?? "") ? [["t", new Set([0, 1])]] : []);
    const stored = new Map<string, StoredTransaction>();
    if (state !== undefined)
      stored.set("x", { ...producer, state, partitions, timeoutMs: 5000, startWallMs: 0, updateWallMs: 0 });
    this.core.loading(0, 9);
    this.core.loaded(0, stored);
    this.onLoad = this.effects();
  }

  /** Like the constructor, with what the load wrote replicated. */
  static settled(state: TransactionState, producer?: ProducerIdAndEpoch): Script {
    const script = new Script(state, producer);
    script.appended();
    return script;
  }

  get now() {
    return { ms: this.#ms, wallMs: this.#ms };
  }

  submit(request: TransactionRequest): string[] {
    this.core.submit(request, ++this.#ticket, this.now);
    return this.effects();
  }

  init(current?: ProducerIdAndEpoch, unusedProducerId?: number): string[] {
    return this.submit({
      kind: "init",
      transactionalId: "x",
      timeoutMs: 5000,
      current,
      ...(unusedProducerId !== undefined && { unusedProducerId }),
    });
  }

  add(partition = T0): string[] {
    return this.submit({ kind: "add", transactionalId: "x", ...PRODUCER, partitions: [partition] });
  }

  end(committed: boolean): string[] {
    return this.submit({ kind: "end", transactionalId: "x", ...PRODUCER, committed });
  }

  pause(): string[] {
    this.core.beginPause(1, 0, this.now);
    return this.effects();
  }

  verify(): string[] {
    return this.core
      .verify({ transactionalId: "x", ...PRODUCER, partitions: [T0, { topic: "u", partition: 0 }] }, this.now)
      .map(errorName);
  }

  appended(error: ErrorCode = ErrorCode.NONE): string[] {
    this.core.appended(this.#appendToken, error, this.now);
    return this.effects();
  }

  markers(error: ErrorCode = ErrorCode.NONE, partitions = [T0, T1]): string[] {
    this.core.markersWritten(
      this.#markerToken,
      partitions.map((each) => ({ ...each, error })),
      this.now,
    );
    return this.effects();
  }

  pass(ms: number): string[] {
    this.#ms += ms;
    this.core.expire(this.now);
    this.core.abortTimedOut(0, this.now);
    this.core.expireIds(0, this.now);
    return this.effects();
  }

  effects(): string[] {
    return this.core.effects.splice(0).flatMap((effect) => {
      if (effect.kind === "log") return [];
      if (effect.kind === "paused") return effect.outcome;
      if (effect.kind === "respond") {
        const { ticket, result } = effect;
        if (typeof result === "object") return `#${ticket} ok ${result.producerId}/${result.producerEpoch}`;
        return `#${ticket} ${typeof result === "number" ? errorName(result) : result}`;
      }
      if (effect.kind === "append") {
        this.#appendToken = effect.token ?? this.#appendToken;
        return effect.records.map(({ value }) =>
          value === null ? "tombstone" : `append ${value.state} ${value.producerId}/${value.producerEpoch}`,
        );
      }
      this.#markerToken = effect.token;
      const { committed, producerEpoch, coordinatorEpoch } = effect.marker;
      const partitions = effect.partitions.map(({ partition }) => partition).join(",");
      return `${committed ? "commit" : "abort"} ${partitions} epoch ${producerEpoch} coordinator ${coordinatorEpoch}`;
    });
  }
}

test("responds and sends markers only after replication, and begins the next transaction without a retry", () => {
  const script = new Script("Empty");
  expect(script.add()).toEqual(["append Ongoing 7/3"]);
  expect(script.appended()).toEqual(["#1 ok 7/3"]);
  expect(script.add()).toEqual(["#2 ok 7/3"]);
  expect(script.end(true)).toEqual(["append PrepareCommit 7/3"]);
  expect(script.appended()).toEqual(["#3 ok 7/3", "commit 0 epoch 3 coordinator 9"]);
  expect(script.add(T1)).toEqual([]);
  expect(script.markers()).toEqual(["append CompleteCommit 7/3", "append Ongoing 7/3"]);
  expect(script.appended()).toEqual(["#4 ok 7/3"]);
  expect(script.core.describe("x")).toMatchObject({ partitions: new Map([["t", new Set([1])]]) });
});

describe("a pause", () => {
  test("does not use up the time for which a request may be held", () => {
    const script = Script.settled("PrepareCommit");
    expect([script.add(), script.pass(900), script.pause()].flat()).toEqual([]);
    script.markers();
    expect([script.pass(999), script.pass(1)]).toEqual([["quiet"], ["append Ongoing 7/3"]]);
  });

  test("lets neither a delayed commit time out nor a delayed id expire", () => {
    const committing = Script.settled("Ongoing");
    expect([committing.pass(4900), committing.pause(), committing.end(true), committing.pass(999)].flat()).toEqual([
      "quiet",
    ]);
    expect(committing.pass(1)).toEqual(["append PrepareCommit 7/3"]);
    const idle = new Script("Empty");
    expect([idle.pass(49_900), idle.pause(), idle.add(), idle.pass(999)].flat()).toEqual(["quiet"]);
  });

  test("ends early for a producer with a short timeout", () => {
    const script = new Script("Empty", { ...PRODUCER, producerEpoch: 2 });
    script.submit({ kind: "init", transactionalId: "x", timeoutMs: 1000, current: undefined });
    script.appended();
    expect([script.pause(), script.add(), script.pass(250)]).toEqual([["quiet"], [], ["append Ongoing 7/3"]]);
  });

  test("keeps an id's requests in order, and responds to them when the partition moves", () => {
    const script = new Script("Empty");
    expect([script.pause(), script.add(), script.end(false)].flat()).toEqual(["quiet"]);
    script.core.unloaded(0);
    expect(script.core.endPause(1, script.now)).toBe("moved");
    expect(script.effects()).toEqual(["#1 NOT_COORDINATOR", "#2 NOT_COORDINATOR"]);
  });
});

test("a held request gets CONCURRENT_TRANSACTIONS in the end", () => {
  const script = Script.settled("PrepareCommit");
  expect([script.add(), script.pass(HOLD_MS_MAX - 1), script.pass(1)]).toEqual([
    [],
    [],
    ["#1 CONCURRENT_TRANSACTIONS"],
  ]);
  expect(script.markers()).toEqual(["append CompleteCommit 7/3"]);
});

test.each([
  ["Empty", ["#1 INVALID_TXN_STATE"], ["#1 INVALID_TXN_STATE"]],
  ["PrepareCommit", [], ["#1 INVALID_TXN_STATE"]],
  ["PrepareAbort", ["#1 INVALID_TXN_STATE"], []],
  ["CompleteCommit", ["#1 ok 7/3"], ["#1 INVALID_TXN_STATE"]],
  ["CompleteAbort", ["#1 INVALID_TXN_STATE"], ["#1 ok 7/3"]],
] as const)("EndTxn in state %s", (state, onCommit, onAbort) => {
  expect([Script.settled(state).end(true), Script.settled(state).end(false)]).toEqual([onCommit, onAbort]);
});

describe("InitProducerId", () => {
  test("asks for a producer id only for a new id or an exhausted epoch", () => {
    const fresh = new Script();
    expect([fresh.init(), fresh.core.idCount]).toEqual([["#1 needs producer id"], 0]);
    expect([fresh.init(undefined, 8), fresh.appended()]).toEqual([["append Empty 8/0"], ["#2 ok 8/0"]]);
    const last = { producerId: 7, producerEpoch: 32_766 };
    const exhausted = Script.settled("Ongoing", last);
    expect(exhausted.init(last)).toEqual(["append PrepareAbort 7/32767"]);
    exhausted.appended();
    expect(exhausted.markers()).toEqual(["append CompleteAbort 7/32767", "#1 needs producer id"]);
    expect([exhausted.init(last, 8), exhausted.appended()]).toEqual([["append Empty 8/0"], ["#2 ok 8/0"]]);
    expect(exhausted.init(last)).toEqual(["#3 ok 8/0"]);
  });

  test("a producer's own bump can be retried until another producer starts", () => {
    const script = new Script("CompleteAbort");
    expect([script.init(PRODUCER), script.appended()]).toEqual([["append Empty 7/4"], ["#1 ok 7/4"]]);
    expect(script.init(PRODUCER)).toEqual(["#2 ok 7/4"]);
    expect([script.init(), script.appended()]).toEqual([["append Empty 7/5"], ["#3 ok 7/5"]]);
    expect(script.init(PRODUCER)).toEqual(["#4 PRODUCER_FENCED"]);
  });

  test("a fenced producer cannot abort its successor's transaction", () => {
    expect(Script.settled("Ongoing").init({ producerId: 7, producerEpoch: 2 })).toEqual(["#1 PRODUCER_FENCED"]);
  });

  test("refuses an id that the record format cannot hold", () => {
    const request = { kind: "init", transactionalId: "é".repeat(20_000), timeoutMs: 1, current: undefined } as const;
    expect(new Script().submit(request)).toEqual(["#1 INVALID_REQUEST"]);
  });
});

describe("failed appends", () => {
  test("a refused append changes nothing", () => {
    const script = Script.settled("Ongoing");
    script.end(true);
    expect(script.appended(ErrorCode.NOT_ENOUGH_REPLICAS)).toEqual(["#1 COORDINATOR_NOT_AVAILABLE"]);
    expect(script.end(false)).toEqual(["append PrepareAbort 7/3"]);
  });

  test("a commit that may be in the log is retried, and neither an abort nor the timeout overtakes it", () => {
    const script = Script.settled("Ongoing");
    script.end(true);
    expect(script.appended(ErrorCode.REQUEST_TIMED_OUT)).toEqual(["#1 COORDINATOR_NOT_AVAILABLE"]);
    expect(script.pass(6000)).toEqual(["append PrepareCommit 7/3"]);
    expect([script.appended(ErrorCode.NOT_ENOUGH_REPLICAS), script.end(false)]).toEqual([[], []]);
    expect(script.pass(500)).toEqual(["append PrepareCommit 7/3"]);
    expect(script.appended()).toEqual(["commit 0,1 epoch 3 coordinator 9", "#2 INVALID_TXN_STATE"]);
  });
});

test("retries only the failed markers, with the current coordinator epoch", () => {
  const script = Script.settled("PrepareAbort");
  expect([script.markers(ErrorCode.NONE, [T0]), script.markers(ErrorCode.NOT_LEADER_OR_FOLLOWER, [T1])]).toEqual([
    [],
    [],
  ]);
  expect(script.core.retrying("markers")).toBe(1);
  script.core.newEpoch(0, 10);
  expect(script.pass(500)).toEqual(["abort 1 epoch 3 coordinator 10"]);
  expect(script.markers(ErrorCode.NONE, [T1])).toEqual(["append CompleteAbort 7/3"]);
});

test.each([
  ["Empty", [], []],
  ["Ongoing", ["append Ongoing 7/3"], []],
  ["PrepareCommit", ["append PrepareCommit 7/3"], ["commit 0,1 epoch 3 coordinator 9"]],
  ["PrepareAbort", ["append PrepareAbort 7/3"], ["abort 0,1 epoch 3 coordinator 9"]],
  ["CompleteCommit", [], []],
  ["CompleteAbort", [], []],
] as const)("a new coordinator replicates an open transaction before it acts on it: %s", (state, onLoad, then) => {
  const script = new Script(state);
  expect([script.onLoad, script.appended()]).toEqual([onLoad, then]);
});

test("waiting requests get NOT_COORDINATOR when the partition is lost, and late outcomes are ignored", () => {
  const script = Script.settled("Ongoing");
  script.end(true);
  script.add();
  script.core.unloaded(0);
  expect(script.effects()).toEqual(["#1 NOT_COORDINATOR", "#2 NOT_COORDINATOR"]);
  expect([script.appended(), script.pass(HOLD_MS_MAX), script.add()]).toEqual([[], [], ["#3 NOT_COORDINATOR"]]);
  script.core.loading(0, 11);
  expect(script.add()).toEqual(["#4 COORDINATOR_LOAD_IN_PROGRESS"]);
});

test("verifies only the partitions of a replicated, ongoing transaction", () => {
  const script = new Script("Ongoing");
  expect(script.verify()).toEqual(["CONCURRENT_TRANSACTIONS", "CONCURRENT_TRANSACTIONS"]);
  script.appended();
  expect(script.verify()).toEqual(["NONE", "TRANSACTION_ABORTABLE"]);
  expect(Script.settled("PrepareCommit").verify()[0]).toBe("CONCURRENT_TRANSACTIONS");
  expect(new Script("CompleteCommit").verify()[0]).toBe("TRANSACTION_ABORTABLE");
});

test("aborts after the timeout, and expires only ids without an open transaction", () => {
  const script = Script.settled("Ongoing");
  expect([script.pass(5000), script.pass(1)]).toEqual([[], ["append PrepareAbort 7/4"]]);
  expect([script.appended(), script.pass(100_000)]).toEqual([["abort 0,1 epoch 4 coordinator 9"], []]);
  script.markers();
  expect([script.pass(49_999), script.pass(1), script.add()]).toEqual([
    [],
    ["tombstone"],
    ["#1 INVALID_PRODUCER_ID_MAPPING"],
  ]);
});

describe("begins", () => {
  function written(): Script {
    const script = Script.settled("Ongoing");
    const partitions = [{ ...T0, begin: { leaderEpoch: 1, offset: 10 } }];
    script.core.verify({ transactionalId: "x", ...PRODUCER, partitions }, script.now);
    return script;
  }

  test("are stored once after a second, and no request waits for that", () => {
    const script = written();
    expect([script.pass(999), script.pass(1), script.pass(2000)]).toEqual([[], ["append Ongoing 7/3"], []]);
    expect(script.end(true)).toEqual(["append PrepareCommit 7/3"]);
  });

  test("are not stored behind a decision, which that would undo", () => {
    const script = written();
    script.end(true);
    expect(script.pass(1000)).toEqual([]);
    script.appended();
    expect(script.pass(2000)).toEqual([]);
  });

  test("take no memory of open transactions after the end, and none at all after the id has expired", () => {
    const script = written();
    script.end(true);
    script.appended();
    script.markers();
    expect(script.core.bytes("open")).toBe(0);
    expect(script.pass(60_000).concat(script.pass(0))).toEqual(["tombstone"]);
    expect(script.core.bytes("ids")).toBe(0);
    expect(script.core.inquire({ ...T0, ...PRODUCER, isHeld: true }, script.now).answer.kind).toBe("unknown");
  });
});

test("a leader gets no answer about an ongoing transaction until the fence is replicated", () => {
  const script = Script.settled("Ongoing");
  const ask = (isHeld: boolean) => script.core.inquire({ ...T0, ...PRODUCER, isHeld }, script.now).answer.kind;
  expect([ask(false), script.effects()]).toEqual(["live", []]);
  expect([ask(true), ask(true), script.effects()]).toEqual(["busy", "busy", ["append PrepareAbort 7/4"]]);
  script.appended();
  expect(ask(true)).toBe("aborted");
});
