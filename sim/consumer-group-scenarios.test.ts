// @tier release
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { SEED_OFFSET } from "../test/support/harness/seed.ts";
import { idOf, nameOf } from "../src/kafka/coordinators/group/consumer/assignment.ts";
import type { ConsumerHeartbeatResult } from "../src/kafka/coordinators/group/consumer/types.ts";
import { GroupCore } from "../src/kafka/coordinators/group/group-core.ts";
import { GroupLoad } from "../src/kafka/coordinators/group/group-load.ts";
import { encodeRecord } from "../src/kafka/coordinators/group/group-records.ts";
import { testEnvironment } from "../src/kafka/coordinators/group/testing/consumer-environment.ts";
import type { GroupEffect, JoinResult, Now, SyncResult } from "../src/kafka/coordinators/group/types.ts";
import { decodeAssignment, encodeAssignment, encodeSubscription } from "../src/kafka/protocol/consumer-protocol.ts";
import { ErrorCode } from "../src/kafka/protocol/error-codes.ts";
import { buildBatch } from "../src/kafka/records/build.ts";
import { must } from "../src/lib/assert.ts";
import { runSteps } from "../src/lib/async/steps.ts";

// Runs the group core with its real records, under lost responses, failed appends and failovers that lose the log's end.

const TOPICS: Readonly<Record<string, number>> = { t: 5, u: 3 };
const RULES = {
  minSessionTimeoutMs: 1,
  maxSessionTimeoutMs: 1e6,
  initialRebalanceDelayMs: 0,
  maxSize: 100,
  offsetMetadataCharsMax: 9,
  offsetsRetentionMs: 1e9,
};

interface Client {
  readonly id: string;
  readonly topics: readonly string[];
  epoch: number;
  owned: ReadonlyMap<string, readonly number[]>;
  isWaiting: boolean;
}

class Coordinator {
  readonly core = new GroupCore({ rules: RULES, consumers: testEnvironment(TOPICS), partitionCount: 1 });
  now: Now = { ms: 0, wallMs: 1e6 };
  readonly #log: Buffer[] = [];
  #replicated = 0;
  readonly #appends: { token: number; end: number }[] = [];
  readonly #waiting = new Map<number, (effect: GroupEffect) => void>();
  #tickets = 0;

  constructor() {
    this.failOver(true);
  }

  submit(input: (ticket: number) => void, settle: (effect: GroupEffect) => void): void {
    this.#waiting.set(++this.#tickets, settle);
    input(this.#tickets);
    this.#drain();
  }

  /** An append that times out stays in the log. */
  complete(error: ErrorCode): void {
    const append = this.#appends.shift();
    if (append === undefined) return;
    if (error === ErrorCode.NONE) this.#replicated = append.end;
    this.core.appended(append.token, error, append.end, this.now);
    this.#drain();
  }

  settle(): void {
    while (this.#appends.length > 0) this.complete(ErrorCode.NONE);
  }

  pass(ms: number): void {
    this.now = { ms: this.now.ms + ms, wallMs: this.now.wallMs + ms };
    this.core.expire(this.now);
    this.#drain();
  }

  failOver(keepsEnd: boolean): void {
    this.core.unloaded(0, this.now);
    this.#drain();
    while (this.#appends.length > 0) this.complete(ErrorCode.NOT_LEADER_OR_FOLLOWER);
    if (!keepsEnd) this.#log.length = this.#replicated;
    const load = new GroupLoad();
    for (const batch of this.#log) load.batch(batch, 0, batch.length);
    expect(load.firstProblem).toBeUndefined();
    this.core.loading(0, 1);
    this.core.loaded(0, 1, load.finish(), this.now);
    this.#drain();
  }

  #drain(): void {
    for (const effect of this.core.effects.splice(0)) {
      if ("ticket" in effect) must(this.#waiting.get(effect.ticket), "request")(effect);
      if (effect.kind !== "append") continue;
      this.#log.push(
        buildBatch(effect.records.map((record) => ({ ...must(encodeRecord(record), "record"), timestamp: 1 }))),
      );
      if (effect.token !== 0) this.#appends.push({ token: effect.token, end: this.#log.length });
    }
  }

  beat(client: Client, { isLost = false, isLeaving = false } = {}): void {
    if (client.isWaiting) return;
    client.isWaiting = true;
    if (isLeaving) Object.assign(client, { epoch: 0, owned: new Map() });
    const request = {
      groupId: "g",
      memberId: client.id,
      memberEpoch: isLeaving ? -1 : client.epoch,
      instanceId: null,
      rackId: null,
      clientId: "c",
      clientHost: "h",
      rebalanceTimeoutMs: 60_000,
      topicNames: client.topics,
      pattern: null,
      assignor: null,
      match: undefined,
      owned: Array.from(client.owned, ([topic, partitions]) => ({ topicId: idOf(topic), partitions })),
    };
    this.submit(
      (ticket) => this.core.consumerHeartbeat(request, ticket, this.now),
      (effect) => {
        const { result } = effect as { result: ConsumerHeartbeatResult };
        client.isWaiting = false;
        if (isLost || isLeaving) return;
        if ("error" in result)
          expect([ErrorCode.NOT_COORDINATOR, ErrorCode.COORDINATOR_NOT_AVAILABLE]).toContain(result.error);
        else Object.assign(client, { epoch: result.memberEpoch, owned: result.assignment ?? client.owned });
      },
    );
  }

  commit(memberId: string, generation: number): unknown {
    const partitions = [
      { topic: "t", partition: 0, offset: 1, leaderEpoch: -1, metadata: "", commitWallMs: undefined },
    ];
    const request = { groupId: "g", memberId, instanceId: null, generation, retentionMs: undefined, partitions };
    let errors: unknown;
    this.submit(
      (ticket) => this.core.commit(request, ticket, this.now),
      (effect) => (errors = effect.kind === "committed" && effect.errors),
    );
    this.settle();
    return errors;
  }
}

function clientOf(id: string, ...topics: string[]): Client {
  return { id, topics, epoch: 0, owned: new Map(), isWaiting: false };
}

function partitionsOf({ owned }: Client): string[] {
  return [...owned].flatMap(([topic, partitions]) => partitions.map((partition) => `${nameOf(topic)}-${partition}`));
}

const STEPS = [
  "beat",
  "beat",
  "beat",
  "beat",
  "lose",
  "leave",
  "store",
  "store",
  "settle",
  "fail",
  "move",
  "crash",
] as const;

test("random histories give no partition two owners, fence no live member, converge, and refuse a removed member's commit", async () => {
  const history = fc.array(fc.tuple(fc.constantFrom(...STEPS), fc.nat(3)), { minLength: 80, maxLength: 120 });
  const property = fc.property(history, (steps) => {
    const coordinator = new Coordinator();
    const clients = [clientOf("a", "t", "u"), clientOf("b", "t", "u"), clientOf("c", "t"), clientOf("d", "u")];
    const checkOwners = (): string[] => {
      const owned = clients.flatMap(partitionsOf);
      if (new Set(owned).size < owned.length) throw new Error(`a partition has two owners: ${owned.join(" ")}`);
      return owned;
    };
    for (const [step, at] of steps) {
      if (step === "store" || step === "fail")
        coordinator.complete(step === "store" ? ErrorCode.NONE : ErrorCode.REQUEST_TIMED_OUT);
      else if (step === "settle") coordinator.settle();
      else if (step === "move" || step === "crash") coordinator.failOver(step === "move");
      else coordinator.beat(must(clients[at], "client"), { isLost: step === "lose", isLeaving: step === "leave" });
      checkOwners();
    }
    const converge = (live: readonly Client[]): void => {
      for (let round = 0; round < 12; round++) {
        for (const client of live) {
          coordinator.beat(client);
          coordinator.settle();
        }
        coordinator.pass(5000);
      }
      expect(coordinator.core.describeConsumerGroup("g")).toMatchObject({
        state: "Stable",
        members: { length: live.length },
      });
    };
    converge(clients);
    expect(checkOwners()).toHaveLength(8);
    const silent = must(clients.shift(), "client");
    converge(clients);
    expect(checkOwners()).toHaveLength(8);
    expect(coordinator.commit(silent.id, silent.epoch)).toEqual([ErrorCode.UNKNOWN_MEMBER_ID]);
  });
  await fc.assert(property, { seed: SEED_OFFSET + 1, numRuns: 150, endOnFailure: true });
});

test("a classic group converts when a member of the consumer protocol joins, and back when it leaves", () => {
  const coordinator = new Coordinator();
  const { core } = coordinator;
  const member = { groupId: "g", memberId: "", instanceId: null, generation: -1 };
  /** Joins and syncs as the only classic member, and returns its partitions. */
  const rebalance = (owned: number[]): unknown => {
    const metadata = encodeSubscription({ topics: ["t"], ownedPartitions: [{ topic: "t", partitions: owned }] }, 1);
    const join = {
      ...member,
      clientId: "c",
      clientHost: "h",
      rebalanceTimeoutMs: 60_000,
      sessionTimeoutMs: 30_000,
      protocolType: "consumer",
      protocols: [{ name: "sticky", metadata }],
      requireKnownMemberId: false,
      supportsSkipping: false,
      reason: null,
      memberSuffix: "1",
    };
    coordinator.submit(
      (ticket) => core.join(join, ticket, coordinator.now),
      (effect) => {
        const { memberId, generation } = (effect as { result: JoinResult }).result;
        Object.assign(member, { memberId, generation });
      },
    );
    coordinator.pass(1);
    coordinator.settle();
    let assigned: unknown;
    const assignments = [
      {
        memberId: member.memberId,
        assignment: encodeAssignment({ assignedPartitions: [{ topic: "t", partitions: [0, 1, 2, 3, 4] }] }, 1),
      },
    ];
    coordinator.submit(
      (ticket) =>
        core.sync({ ...member, protocolType: null, protocolName: null, assignments }, ticket, coordinator.now),
      (effect) => {
        assigned = decodeAssignment((effect as { result: SyncResult }).result.assignment)?.assignedPartitions[0]
          ?.partitions;
      },
    );
    coordinator.settle();
    return assigned;
  };
  const modern = clientOf("m", "t");
  const beat = (isLeaving = false): string[] => {
    coordinator.beat(modern, { isLeaving });
    coordinator.settle();
    return partitionsOf(modern);
  };
  expect(rebalance([])).toEqual([0, 1, 2, 3, 4]);
  expect(beat()).toEqual([]);
  expect(core.heartbeat(member, coordinator.now)).toBe(ErrorCode.REBALANCE_IN_PROGRESS);
  expect(rebalance([0, 1, 2, 3, 4])).toEqual([0, 1, 2]);
  expect(beat()).toEqual([]);
  expect(rebalance([0, 1, 2])).toEqual([0, 1, 2]);
  expect(beat()).toEqual(["t-3", "t-4"]);
  coordinator.failOver(false);
  expect(core.heartbeat(member, coordinator.now)).toBe(ErrorCode.NONE);
  expect(runSteps(core.list([], [])).groups).toMatchObject([{ type: "consumer", state: "Stable" }]);
  beat(true);
  expect(core.heartbeat(member, coordinator.now)).toBe(ErrorCode.REBALANCE_IN_PROGRESS);
  expect(rebalance([0, 1, 2])).toEqual([0, 1, 2, 3, 4]);
  coordinator.failOver(false);
  expect(runSteps(core.list([], [])).groups).toMatchObject([{ type: "classic", state: "Stable" }]);
});
