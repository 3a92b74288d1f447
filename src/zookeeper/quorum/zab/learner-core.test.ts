import { describe, expect, test } from "vitest";
import { must } from "../../../lib/assert.ts";
import { formatEnsemble, parseEnsemble, type Ensemble } from "../../config/ensemble.ts";
import { makeZxid, NO_SESSION, sessionId, type Zxid } from "../../protocol/ids.ts";
import { OpCode } from "../../protocol/op-codes.ts";
import { encodeTransaction, type Transaction } from "../../protocol/transactions.ts";
import { LearnerCore, type LearnerEffect, type LearnerInput, type LearnerOptions } from "./learner-core.ts";
import type { LeaderPacket } from "./packets.ts";

const z = makeZxid;
const LAST = z(2, 7);

function transaction(zxid: Zxid): Transaction {
  return encodeTransaction(
    { clientId: NO_SESSION, cxid: 0, zxid, time: 0 },
    { type: OpCode.error, record: { err: -101 } },
  );
}

const proposal = (zxid: Zxid): LeaderPacket => ({ kind: "proposal", transaction: transaction(zxid) });
const append = (zxid: Zxid): LearnerEffect => ({ kind: "append", transaction: transaction(zxid) });
const commit = (zxid: Zxid): LearnerEffect => ({ kind: "commit", transaction: transaction(zxid) });
const ack = (zxid: Zxid): LearnerEffect => ({ kind: "send", packet: { kind: "ack", zxid } });
const failure = (what: string): unknown => expect.objectContaining({ kind: "fail", failure: what });

class Scene {
  readonly core: LearnerCore;
  now = 0;

  constructor(options: Partial<LearnerOptions> = {}) {
    this.core = new LearnerCore({
      id: 2,
      observer: false,
      tickMs: 100,
      initLimit: 10,
      syncLimit: 5,
      acceptedEpoch: 2,
      currentEpoch: 2,
      lastZxid: LAST,
      configVersion: 0,
      wantsSnapshot: false,
      leaderEpoch: 2,
      ...options,
    });
  }

  step(input: LearnerInput): readonly LearnerEffect[] {
    return this.core.step(input, this.now).filter((effect) => effect.kind !== "setTimer");
  }

  receive(packet: LeaderPacket): readonly LearnerEffect[] {
    return this.step({ kind: "received", packet });
  }

  durable(zxid: Zxid): readonly LearnerEffect[] {
    return this.step({ kind: "durable", zxid });
  }

  /** Advances the learner until it has acknowledged epoch 3. */
  discovered(): this {
    this.step({ kind: "connected" });
    this.receive({ kind: "leaderInfo", epoch: 3 });
    this.step({ kind: "acceptedEpochPersisted" });
    return this;
  }

  synced(head: LeaderPacket = { kind: "diff", zxid: LAST }): this {
    this.discovered().receive(head);
    return this;
  }

  newLeader(): readonly LearnerEffect[] {
    return this.receive({ kind: "newLeader", epoch: 3, config: "text" });
  }

  /** Advances the learner to serving, with an empty sync. */
  serving(): this {
    this.synced().newLeader();
    this.step({ kind: "currentEpochPersisted" });
    this.receive({ kind: "upToDate" });
    return this;
  }
}

describe("a learner in discovery", () => {
  test("persists a new epoch before acknowledging it", () => {
    const scene = new Scene();
    expect(scene.step({ kind: "connected" })).toEqual([
      { kind: "send", packet: { kind: "info", observer: false, acceptedEpoch: 2, serverId: 2, configVersion: 0 } },
    ]);
    expect(scene.receive({ kind: "leaderInfo", epoch: 3 })).toEqual([{ kind: "persistAcceptedEpoch", epoch: 3 }]);
    expect(scene.step({ kind: "acceptedEpochPersisted" })).toEqual([
      { kind: "send", packet: { kind: "ackEpoch", lastZxid: LAST, currentEpoch: 2 } },
    ]);
  });

  test("acknowledges an already accepted epoch without counting towards the quorum", () => {
    const scene = new Scene({ acceptedEpoch: 3 });
    scene.step({ kind: "connected" });
    expect(scene.receive({ kind: "leaderInfo", epoch: 3 })).toEqual([
      { kind: "send", packet: { kind: "ackEpoch", lastZxid: LAST, currentEpoch: undefined } },
    ]);
  });

  test("rejects a leader with a stale epoch", () => {
    const scene = new Scene({ acceptedEpoch: 4 });
    scene.step({ kind: "connected" });
    expect(scene.receive({ kind: "leaderInfo", epoch: 3 })).toEqual([failure("refused")]);
    expect(scene.receive({ kind: "leaderInfo", epoch: 5 })).toEqual([]);
  });
});

describe("a learner's sync", () => {
  test("persists the history, then the epoch, then acknowledges NEWLEADER", () => {
    const scene = new Scene().synced({ kind: "diff", zxid: z(2, 9) });
    expect(scene.receive(proposal(z(2, 8)))).toEqual([append(z(2, 8))]);
    expect(scene.receive({ kind: "commit", zxid: z(2, 8) })).toEqual([]);
    scene.receive(proposal(z(2, 9)));
    scene.receive({ kind: "commit", zxid: z(2, 9) });
    expect(scene.newLeader()).toEqual([]);
    expect(scene.durable(z(2, 8))).toEqual([commit(z(2, 8))]);
    expect(scene.durable(z(2, 9))).toEqual([commit(z(2, 9)), { kind: "persistCurrentEpoch", epoch: 3 }]);
    expect(scene.step({ kind: "currentEpochPersisted" })).toEqual([ack(z(3, 0))]);
    expect(scene.receive({ kind: "upToDate" })).toEqual([ack(z(3, 0)), { kind: "upToDate", epoch: 3 }]);
  });

  test("acknowledges outstanding proposals after NEWLEADER, each once it is durable", () => {
    const scene = new Scene().synced();
    expect(scene.newLeader()).toEqual([{ kind: "persistCurrentEpoch", epoch: 3 }]);
    scene.receive(proposal(z(3, 1)));
    scene.receive(proposal(z(3, 2)));
    expect(scene.durable(z(3, 1))).toEqual([]);
    expect(scene.step({ kind: "currentEpochPersisted" })).toEqual([ack(z(3, 0)), ack(z(3, 1))]);
    expect(scene.durable(z(3, 2))).toEqual([ack(z(3, 2))]);
  });

  test("accepts outstanding proposals before NEWLEADER, as Apache leaders send them", () => {
    const scene = new Scene().synced();
    scene.receive(proposal(z(3, 1)));
    expect(scene.newLeader()).toEqual([]);
    expect(scene.durable(z(3, 1))).toEqual([{ kind: "persistCurrentEpoch", epoch: 3 }]);
    expect(scene.step({ kind: "currentEpochPersisted" })).toEqual([ack(z(3, 0)), ack(z(3, 1))]);
  });

  test("applies early commits before serving", () => {
    const scene = new Scene().synced();
    scene.newLeader();
    scene.receive(proposal(z(3, 1)));
    scene.receive({ kind: "commit", zxid: z(3, 1) });
    scene.step({ kind: "currentEpochPersisted" });
    expect(scene.core.uncommitted).toEqual([transaction(z(3, 1))]);
    expect(scene.receive({ kind: "upToDate" })).toEqual([
      ack(z(3, 0)),
      commit(z(3, 1)),
      { kind: "upToDate", epoch: 3 },
    ]);
    expect(scene.durable(z(3, 1))).toEqual([ack(z(3, 1))]);
  });

  test("TRUNC: packets wait until the truncation is done", () => {
    const scene = new Scene().discovered();
    expect(scene.receive({ kind: "trunc", zxid: z(2, 5) })).toEqual([{ kind: "truncate", zxid: z(2, 5) }]);
    expect(scene.core.busy).toBe(true);
    expect(() => scene.newLeader()).toThrow(/wait/);
    scene.step({ kind: "truncated" });
    expect(scene.receive(proposal(z(2, 6)))).toEqual([append(z(2, 6))]);
  });

  test("SNAP: the snapshot comes first, and its transactions may be sent again", () => {
    const scene = new Scene().discovered();
    expect(scene.receive({ kind: "snap", zxid: z(2, 20) })).toEqual([{ kind: "installSnapshot", zxid: z(2, 20) }]);
    expect(scene.core.busy).toBe(true);
    scene.step({ kind: "snapshotInstalled" });
    for (const counter of [19, 20])
      expect([
        ...scene.receive(proposal(z(2, counter))),
        ...scene.receive({ kind: "commit", zxid: z(2, counter) }),
      ]).toEqual([]);
    expect(scene.receive(proposal(z(2, 21)))).toEqual([append(z(2, 21))]);
  });

  test("SNAP: a proposal already in the snapshot is still acknowledged, because the leader waits for it", () => {
    const scene = new Scene().discovered();
    scene.receive({ kind: "snap", zxid: z(3, 6) });
    scene.step({ kind: "snapshotInstalled" });
    expect(scene.receive(proposal(z(3, 6)))).toEqual([]);
    scene.receive({ kind: "commit", zxid: z(3, 6) });
    scene.newLeader();
    expect(scene.step({ kind: "currentEpochPersisted" })).toEqual([ack(z(3, 0)), ack(z(3, 6))]);
  });

  test("after diverging, requests a snapshot and rejects any other sync", () => {
    const scene = new Scene({ wantsSnapshot: true });
    scene.step({ kind: "connected" });
    scene.receive({ kind: "leaderInfo", epoch: 3 });
    expect(scene.step({ kind: "acceptedEpochPersisted" })).toEqual([
      { kind: "send", packet: { kind: "ackEpoch", lastZxid: z(4, 0), currentEpoch: undefined } },
    ]);
    expect(scene.receive({ kind: "trunc", zxid: z(2, 5) })).toEqual([failure("diverged")]);
  });

  test("when requesting a snapshot, counts towards the quorum of a leader from a later epoch", () => {
    const scene = new Scene({ wantsSnapshot: true, currentEpoch: 1 });
    scene.step({ kind: "connected" });
    scene.receive({ kind: "leaderInfo", epoch: 3 });
    expect(scene.step({ kind: "acceptedEpochPersisted" })).toEqual([
      { kind: "send", packet: { kind: "ackEpoch", lastZxid: z(4, 0), currentEpoch: 1 } },
    ]);
  });

  test("accepts an Apache leader's snapshot whose zxid is the start of an epoch", () => {
    const scene = new Scene().discovered();
    scene.receive({ kind: "snap", zxid: z(3, 0) });
    scene.step({ kind: "snapshotInstalled" });
    expect(scene.newLeader()).toEqual([{ kind: "persistCurrentEpoch", epoch: 3 }]);
    expect(scene.receive(proposal(z(3, 1)))).toEqual([append(z(3, 1))]);
  });

  test.each<[string, LeaderPacket[], string]>([
    ["a gap in an epoch", [proposal(z(2, 9))], "diverged"],
    ["an epoch that does not begin with its first transaction", [proposal(z(3, 2))], "diverged"],
    ["a commit without a proposal", [{ kind: "commit", zxid: z(2, 8) }], "diverged"],
    ["a commit out of order", [proposal(z(2, 8)), proposal(z(2, 9)), { kind: "commit", zxid: z(2, 9) }], "diverged"],
    ["NEWLEADER with a different epoch", [{ kind: "newLeader", epoch: 4, config: undefined }], "refused"],
    ["UPTODATE too early", [{ kind: "upToDate" }], "refused"],
    ["a second synchronization", [{ kind: "diff", zxid: LAST }], "refused"],
  ])("fails on %s", (_what, packets, expected) => {
    const scene = new Scene().synced();
    expect(packets.flatMap((packet) => scene.receive(packet)).at(-1)).toEqual(failure(expected));
    expect(scene.receive({ kind: "upToDate" })).toEqual([]);
  });

  test("fails if the sync ends before the leader's history does", () => {
    expect(new Scene().synced({ kind: "diff", zxid: z(2, 9) }).newLeader()).toEqual([failure("diverged")]);
  });

  test("rejects transactions before the sync has begun", () => {
    expect(new Scene().discovered().receive(proposal(z(2, 8)))).toEqual([failure("refused")]);
    expect(new Scene().discovered().newLeader()).toEqual([failure("refused")]);
  });
});

describe("a serving learner", () => {
  test("acknowledges a transaction when durable and applies it when committed, in either order", () => {
    const scene = new Scene().serving();
    scene.receive(proposal(z(3, 1)));
    scene.receive(proposal(z(3, 2)));
    expect(scene.receive({ kind: "commit", zxid: z(3, 1) })).toEqual([commit(z(3, 1))]);
    expect(scene.durable(z(3, 2))).toEqual([ack(z(3, 1)), ack(z(3, 2))]);
    expect(scene.receive({ kind: "commit", zxid: z(3, 2) })).toEqual([commit(z(3, 2))]);
  });

  test("fails on a commit that is out of order", () => {
    const scene = new Scene().serving();
    scene.receive(proposal(z(3, 1)));
    scene.receive(proposal(z(3, 2)));
    expect(scene.receive({ kind: "commit", zxid: z(3, 2) })).toEqual([failure("diverged")]);
  });

  test("as an observer logs and applies INFORM without acknowledging it", () => {
    const scene = new Scene({ observer: true }).serving();
    expect(scene.receive({ kind: "inform", transaction: transaction(z(3, 1)) })).toEqual([
      append(z(3, 1)),
      commit(z(3, 1)),
    ]);
    expect(scene.durable(z(3, 1))).toEqual([]);
  });

  test("responds to pings with the sessions touched since the last one", () => {
    const scene = new Scene().serving();
    const touched = { sessionId: sessionId(5n), timeOut: 4000 };
    scene.step({ kind: "touch", ...touched });
    scene.step({ kind: "touch", ...touched });
    expect(scene.receive({ kind: "ping", zxid: z(3, 0) })).toEqual([
      { kind: "send", packet: { kind: "ping", zxid: z(3, 0), touched: [touched] } },
    ]);
    expect(scene.receive({ kind: "ping", zxid: z(3, 0) })).toEqual([
      { kind: "send", packet: { kind: "ping", zxid: z(3, 0), touched: [] } },
    ]);
  });

  test("ignores pings before UPTODATE, because Apache leaders expect an ACK first", () => {
    expect(new Scene().synced().receive({ kind: "ping", zxid: z(3, 0) })).toEqual([]);
  });

  test("forwards requests, revalidations and syncs to the leader and reports the results", () => {
    const scene = new Scene().serving();
    const request = { sessionId: sessionId(5n), cxid: 1, type: OpCode.sync, body: Buffer.alloc(0), ids: null };
    expect(scene.step({ kind: "request", request })).toEqual([{ kind: "send", packet: { kind: "request", request } }]);
    expect(scene.step({ kind: "revalidate", sessionId: sessionId(5n), timeOut: 1 })).toEqual([
      { kind: "send", packet: { kind: "revalidate", sessionId: sessionId(5n), timeOut: 1 } },
    ]);
    expect(scene.receive({ kind: "sync" })).toEqual([{ kind: "synced" }]);
    expect(scene.receive({ kind: "revalidated", zxid: z(3, 4), sessionId: sessionId(5n), alive: false })).toEqual([
      { kind: "revalidated", sessionId: sessionId(5n), alive: false },
    ]);
    expect(scene.core.lastProposed).toBe(z(3, 4));
  });

  test("commits a reconfiguration and then fails, if reconfig is disabled", () => {
    const scene = new Scene().serving();
    scene.receive(proposal(z(3, 1)));
    expect(scene.receive({ kind: "commitAndActivate", zxid: z(3, 1), leader: 1n })).toEqual([
      commit(z(3, 1)),
      failure("reconfigured"),
    ]);
  });

  test("times out after initLimit before serving and after syncLimit while serving", () => {
    const waiting = new Scene();
    expect(waiting.core.step({ kind: "connected" }, 0)[0]).toEqual({ kind: "setTimer", at: 1000 });
    waiting.now = 999;
    expect(waiting.core.step({ kind: "timer" }, 999)).toEqual([{ kind: "setTimer", at: 1000 }]);
    expect(waiting.core.step({ kind: "timer" }, 1000)).toEqual([failure("lost")]);
    const scene = new Scene().serving();
    scene.now = 300;
    scene.receive({ kind: "ping", zxid: z(3, 0) });
    expect(scene.core.step({ kind: "timer" }, 500)).toEqual([{ kind: "setTimer", at: 800 }]);
    expect(scene.core.step({ kind: "timer" }, 800)).toEqual([failure("lost")]);
  });

  test("does not time out during a truncation or snapshot install", () => {
    const scene = new Scene().discovered();
    scene.receive({ kind: "trunc", zxid: z(2, 5) });
    expect(scene.core.step({ kind: "timer" }, 5000)).toEqual([{ kind: "setTimer", at: 6000 }]);
  });
});

describe("a learner with reconfig enabled", () => {
  const config = (version: number, ...ids: readonly number[]): Ensemble =>
    must(
      parseEnsemble(`${ids.map((id) => `server.${id}=h${id}:1:2\n`).join("")}version=${version.toString(16)}`),
      "config",
    );
  const reconfig = (ensemble: Ensemble): LeaderPacket => ({
    kind: "proposal",
    transaction: encodeTransaction(
      { clientId: NO_SESSION, cxid: 0, zxid: ensemble.version as Zxid, time: 0 },
      { type: OpCode.reconfig, record: { path: "/c", data: Buffer.from(formatEnsemble(ensemble)), version: -1 } },
    ),
  });
  const kinds = (effects: readonly LearnerEffect[]): string[] => effects.map(({ kind }) => kind);
  const synced = (): Scene => new Scene({ reconfig: { ensemble: config(z(1, 0), 1, 2, 3), leader: 1 } }).synced();
  const announce = (scene: Scene, ensemble: Ensemble): void => {
    scene.receive({ kind: "newLeader", epoch: 3, config: formatEnsemble(ensemble) });
  };

  test("stores a proposed config before logging it, and activates it only at its commit, even if NEWLEADER has it", () => {
    const [scene, next] = [synced(), config(z(3, 1), 2, 3, 4)];
    expect(kinds(scene.receive(reconfig(next)))).toEqual(["proposeConfig", "append"]);
    announce(scene, next);
    scene.durable(z(3, 1));
    expect(scene.step({ kind: "currentEpochPersisted" })).toEqual([ack(z(3, 0)), ack(z(3, 1))]);
    expect(kinds(scene.receive({ kind: "upToDate" }))).toEqual(["send", "upToDate"]);
    expect(scene.receive({ kind: "commitAndActivate", zxid: z(3, 1), leader: 4n })).toMatchObject([
      { kind: "activateConfig", ensemble: next },
      { kind: "commit" },
      { kind: "fail", failure: "superseded", successor: 4 },
    ]);
  });

  test("acknowledges no proposal until it has activated the config of NEWLEADER", () => {
    const [scene, next] = [synced(), config(z(2, 5), 1, 2, 4)];
    announce(scene, next);
    scene.step({ kind: "currentEpochPersisted" });
    scene.receive(proposal(z(3, 1)));
    expect(scene.durable(z(3, 1))).toEqual([]);
    expect(scene.receive({ kind: "upToDate" })).toEqual([
      { kind: "activateConfig", ensemble: next },
      ack(z(3, 0)),
      ack(z(3, 1)),
      { kind: "upToDate", epoch: 3 },
    ]);
  });

  test("activates a config when the leader proposes the one after it", () => {
    const [scene, first, second] = [synced(), config(z(3, 1), 1, 2, 4), config(z(3, 2), 1, 2, 5)];
    scene.receive(reconfig(first));
    scene.receive({ kind: "commit", zxid: z(3, 1) });
    expect(scene.receive(reconfig(second))).toMatchObject([
      { kind: "activateConfig", ensemble: first },
      { kind: "proposeConfig", ensemble: second },
      { kind: "append" },
    ]);
  });

  test("leaves a leader whose config it cannot read", () => {
    expect(synced().newLeader()).toEqual([failure("refused")]);
  });
});
