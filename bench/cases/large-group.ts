import { setTimeout as sleep } from "node:timers/promises";
import { apis } from "../../src/kafka/protocol/apis.ts";
import { ErrorCode, errorName } from "../../src/kafka/protocol/error-codes.ts";
import { must } from "../../src/lib/assert.ts";
import { eventually } from "../../test/support/harness/processes.ts";
import { milliseconds, type Case, type Measured, type Meter } from "../case.ts";
import type { Contestant } from "../contestants/contestant.ts";
import { scaled } from "../scale.ts";
import { quantile } from "../statistics.ts";
import { connectTo } from "../topics.ts";

const [MEMBERS, PARTITIONS, JOINS] = [1000, 10_000, 9];
const HEARTBEAT_MS = 1000;
const SETUP_MS_MAX = 180_000;
/** A KRaft controller refuses a request that writes more than 10,000 records. */
const PARTITIONS_PER_REQUEST = 5000;
const SETTINGS = {
  "offsets.topic.num.partitions": 1,
  "group.consumer.heartbeat.interval.ms": HEARTBEAT_MS,
  "group.consumer.min.heartbeat.interval.ms": HEARTBEAT_MS,
  "group.consumer.session.timeout.ms": 60_000,
};
const RETRIED: ReadonlySet<number> = new Set([
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.NOT_COORDINATOR,
]);

class Member {
  epoch = 0;
  owned: readonly number[] = [];

  async run(bootstrap: string, memberId: string, signal: AbortSignal): Promise<void> {
    const connection = await connectTo(bootstrap);
    let changes: object = {
      rebalanceTimeoutMs: 60_000,
      subscribedTopicNames: ["t"],
      topicPartitions: [],
    };
    try {
      while (!signal.aborted) {
        const request = { groupId: "g", memberId, memberEpoch: this.epoch, ...changes };
        const { errorCode, memberEpoch, assignment } = await connection.send(apis.consumerGroupHeartbeat, 1, request);
        if (errorCode === ErrorCode.NONE) {
          this.epoch = memberEpoch;
          changes = assignment ?? {};
          this.owned = assignment?.topicPartitions.flatMap(({ partitions }) => partitions) ?? this.owned;
          // As clients do, it acknowledges a new assignment at once.
          if (assignment !== null) continue;
        } else if (!RETRIED.has(errorCode)) throw new Error(`${memberId}: ${errorName(errorCode)}`);
        await sleep(HEARTBEAT_MS);
      }
    } finally {
      connection.close();
    }
  }
}

async function createTopic({ bootstrap }: Contestant): Promise<void> {
  const wanted = scaled(PARTITIONS);
  const admin = await connectTo(bootstrap);
  const check = ([result]: readonly { errorCode: number; errorMessage: string | null }[]): void => {
    const { errorCode, errorMessage } = must(result, "a result");
    if (errorCode !== ErrorCode.NONE)
      throw new Error(`Failed to create partitions: ${errorName(errorCode)}: ${errorMessage}`);
  };
  const common = { timeoutMs: SETUP_MS_MAX, validateOnly: false };
  let count = Math.min(wanted, PARTITIONS_PER_REQUEST);
  const topic = { name: "t", numPartitions: count, replicationFactor: 1, assignments: [], configs: [] };
  await admin.send(apis.findCoordinator, 3, { key: "g", coordinatorKeys: [] });
  check((await admin.send(apis.createTopics, 7, { topics: [topic], ...common })).topics);
  while (count < wanted) {
    count = Math.min(wanted, count + PARTITIONS_PER_REQUEST);
    const topics = [{ name: "t", count, assignments: null }];
    check((await admin.send(apis.createPartitions, 3, { topics, ...common })).results);
  }
  const logs = async (): Promise<number> =>
    (await admin.send(apis.describeLogDirs, 2, { topics: null })).results[0]?.topics.find(({ name }) => name === "t")
      ?.partitions.length ?? 0;
  await eventually("the logs exist", async () => sleep(1000, (await logs()) === wanted), SETUP_MS_MAX);
  admin.close();
}

async function measure({ bootstrap }: Contestant, meter: Meter): Promise<Measured> {
  const stop = new AbortController();
  const members: Member[] = [];
  const runs: Promise<void>[] = [];
  const add = (): void => {
    const member = new Member();
    runs.push(
      member.run(bootstrap, `member-${members.push(member)}`, stop.signal).catch((error: unknown) => stop.abort(error)),
    );
  };
  const isBalanced = (): boolean => {
    stop.signal.throwIfAborted();
    const least = Math.floor(scaled(PARTITIONS) / members.length);
    const total = members.reduce((sum, { owned }) => sum + owned.length, 0);
    return (
      total === scaled(PARTITIONS) && members.every(({ owned }) => owned.length >= least && owned.length <= least + 1)
    );
  };
  const settle = (): Promise<boolean> =>
    eventually(
      "the group is stable",
      () => isBalanced() && members.every(({ epoch }) => epoch === members[0]?.epoch),
      SETUP_MS_MAX,
    );
  try {
    // Spread over one interval, as the heartbeats of real members are.
    for (let count = 0; count < scaled(MEMBERS); count++) await sleep(HEARTBEAT_MS / scaled(MEMBERS), add());
    await settle();
    return await meter(async () => {
      const times: number[] = [];
      for (let count = 0; count < JOINS; count++) {
        // Both wait this long between two assignments.
        await sleep(1500);
        const startMs = performance.now();
        add();
        await eventually("the new member has its partitions", isBalanced, SETUP_MS_MAX);
        times.push(performance.now() - startMs);
        await settle();
      }
      return { medianMs: quantile(times, 0.5), slowestMs: Math.max(...times) };
    });
  } finally {
    stop.abort();
    await Promise.all(runs);
  }
}

/** The members only send heartbeats, each on its own connection, and give up and take partitions at once. */
export const largeGroupCase: Case = {
  id: "group",
  title: "A join into 1,000 members and 10,000 partitions",
  topology: "one",
  cluster: { settings: () => SETTINGS },
  peers: ["kraft"],
  once: true,
  stepSecondsMax: 600,
  figures: [milliseconds("medianMs", "median"), milliseconds("slowestMs", "slowest")],
  prepare: createTopic,
  run: measure,
};
