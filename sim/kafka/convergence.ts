import { must } from "../../src/lib/assert.ts";
import { errorCode } from "../../src/lib/error.ts";
import { CLEAN_SHUTDOWN_FILE, partitionName } from "../../src/kafka/log/files/names.ts";
import type { Partition } from "../../src/kafka/replication/partition.ts";
import { filesOfNode } from "../stored-files.ts";
import { Violation } from "../zookeeper/violation.ts";
import { checkIndexes } from "./check-indexes.ts";
import type { FinalLog } from "./check-records.ts";
import { orUndefined, type ClusterClient, type ClusterMetadata } from "./client.ts";
import type { ClusterWorld } from "./cluster-world.ts";
import {
  checkEqual,
  endOf,
  epochEndsOf,
  gapsOf,
  swapInProgress,
  isCompacted,
  partitionDirectories,
  recordsOf,
  storedLogs,
} from "./stored-logs.ts";
import { readZnodes, type ZnodeHistory } from "./znode-history.ts";

// Waits for a healed cluster to converge, and checks the result. Invariants:
// 1. All brokers agree on the controller, and every partition has a leader and a full ISR.
// 2. Every flipped bit that the scrubber should find is repaired.
// 3. Once writes stop, every replica has the leader's log end offset and high watermark.
// 4. Deleted topics leave nothing behind in metadata, in ZooKeeper or on disk.
// 5. Replicas of a partition that is not compacted are byte-identical.
// 6. A controlled shutdown leaves the clean shutdown file and valid indexes.

/** The time limit for each convergence step. */
const CONVERGE_MS_MAX = 120_000;

export interface RunningBroker {
  readonly id: number;
  readonly partitions: readonly Partition[];
}

export interface ConvergenceOptions {
  readonly cluster: ClusterWorld;
  readonly client: ClusterClient;
  /** The topics that must exist. Nothing may remain of any other. */
  readonly topics: readonly string[];
  readonly mayBeUnclean: (topic: string) => boolean;
}

export class Convergence {
  readonly #options: ConvergenceOptions;

  constructor(options: ConvergenceOptions) {
    this.#options = options;
  }

  /** The brokers that have finished starting. */
  get running(): RunningBroker[] {
    const { cluster } = this.#options;
    return cluster.brokerIds.flatMap((id) => {
      const broker = cluster.running(id);
      return broker === undefined ? [] : [{ id, partitions: broker.partitions }];
    });
  }

  /** Waits for `promise`. A timeout is a violation of `rule`, described by `waitsFor`. */
  async within(
    rule: string,
    promise: Promise<unknown>,
    waitsFor: () => string,
    withinMs = CONVERGE_MS_MAX,
  ): Promise<void> {
    try {
      await this.#options.cluster.world.settle(promise, withinMs);
    } catch (error) {
      if (errorCode(error) === "ETIMEDOUT")
        throw new Violation(rule, `not within ${withinMs} ms: ${waitsFor()}\n${(error as Error).message}`);
      throw error;
    }
  }

  /** Waits until `problem` returns undefined. */
  async until(rule: string, problem: () => string | undefined, withinMs = CONVERGE_MS_MAX): Promise<void> {
    const { client } = this.#options;
    const wait = async (): Promise<void> => {
      while (problem() !== undefined) await client.pause(50);
    };
    await this.within(rule, wait(), () => problem() ?? "the condition was met too late", withinMs);
  }

  /** Invariants 1 and 2. With `preferred`, the preferred replicas must also be the leaders. */
  async agreed({ preferred }: { readonly preferred: boolean }): Promise<void> {
    const { cluster } = this.#options;
    for (const flip of cluster.flips.splice(0)) await this.until("the scrubber finds damage", flip);
    await this.#untilMetadata(
      "the cluster converges",
      cluster.brokerIds,
      (response, id) => metadataProblem(response, id, cluster.brokers.length, preferred) ?? this.#stoppedReplica(),
    );
  }

  /** A damaged replica stays in the ISR until it has found a successor. */
  #stoppedReplica(): string | undefined {
    const replicas = this.running.flatMap(({ partitions }) => partitions);
    const stopped = replicas.find(({ topic, isRunning }) => !isRunning && this.#options.topics.includes(topic));
    return stopped && `a replica of ${stopped.log.name} is out of service`;
  }

  /**
   * Waits until a stopped broker's session has expired and every partition has a leader and an ISR without it. Returns
   * false if some partition cannot, because the broker is its last in-sync replica.
   */
  async failsOver(broker: number): Promise<boolean> {
    const { cluster, topics } = this.#options;
    let waitForIt: readonly string[] = [];
    const findProblem = (response: ClusterMetadata, id: number): string | undefined => {
      if (response.brokers.some(({ nodeId }) => nodeId === broker)) return `broker ${id} still knows broker ${broker}`;
      waitForIt = response.topics.flatMap(({ name, partitions }) =>
        partitions
          .filter(({ isrNodes }) => isrNodes.join() === String(broker))
          .map(({ partitionIndex }) => partitionName(name ?? "", partitionIndex)),
      );
      // Skip topics that are being deleted: they wait for the stopped broker, and have no leaders.
      const partitions = this.running.flatMap((one) => one.partitions).filter(({ topic }) => topics.includes(topic));
      const without = new Set(
        partitions
          .filter(({ isLeader, inSync }) => isLeader && !inSync.includes(broker))
          .map(({ topic, partition }) => partitionName(topic, partition)),
      );
      return partitions
        .map(({ topic, partition }) => partitionName(topic, partition))
        .find((name) => !without.has(name) && !waitForIt.includes(name));
    };
    await this.#untilMetadata(
      "the cluster fails over from a lost broker",
      cluster.brokerIds.filter((id) => id !== broker),
      findProblem,
    );
    return waitForIt.length === 0;
  }

  /** Polls Metadata for `topics` (null for all) until the brokers agree on the controller and no problem remains. */
  async #untilMetadata(
    rule: string,
    ids: readonly number[],
    findProblem: (response: ClusterMetadata, id: number) => string | undefined,
    topics: readonly string[] | null = this.#options.topics,
  ): Promise<void> {
    const { client } = this.#options;
    let waitsFor = "a response";
    const wait = async (): Promise<void> => {
      for (;;) {
        const responses = await Promise.all(
          ids.map(async (id) => ({ id, response: await orUndefined(client.describe(id, topics)) })),
        );
        const problems = responses.map(({ id, response }) =>
          response === undefined ? `broker ${id} does not respond` : findProblem(response, id),
        );
        const controllers = new Set(responses.map(({ response }) => response?.controllerId));
        const problem =
          problems.find((one) => one !== undefined) ??
          (controllers.size === 1 ? undefined : `the controller is ${[...controllers].join(" or ")}`);
        if (problem === undefined) return;
        waitsFor = problem;
        await client.pause(250);
      }
    };
    await this.within(rule, wait(), () => waitsFor);
  }

  /** Invariants 3 and 4. Call after all writers have stopped. */
  async quiet(): Promise<void> {
    const { cluster, topics } = this.#options;
    const deletedTopicIn = (response: ClusterMetadata, id: number): string | undefined => {
      const deleted = response.topics.find(({ name }) => !topics.includes(name ?? ""));
      return deleted && `broker ${id} still lists ${deleted.name}`;
    };
    await this.#untilMetadata("deleted topics leave the metadata", cluster.brokerIds, deletedTopicIn, null);
    await this.until("followers catch up and deleted logs are removed", () => this.#divergence());
  }

  leaderOf(topic: string, partition: number): Partition {
    for (const { partitions } of this.running) {
      for (const one of partitions) if (one.topic === topic && one.partition === partition && one.isLeader) return one;
    }
    throw new Violation("one leader", `${partitionName(topic, partition)} has no leader`);
  }

  #divergence(): string | undefined {
    const { cluster, topics } = this.#options;
    for (const { id, partitions } of this.running) {
      for (const { topic, partition, log } of partitions) {
        if (!topics.includes(topic)) return `broker ${id} still has ${partitionName(topic, partition)}`;
        const { log: leader, inSync } = this.leaderOf(topic, partition);
        if (!inSync.includes(id)) return `broker ${id} has ${log.name}, whose ISR is ${inSync.join()}`;
        const [ours, theirs] = [log, leader].map(
          ({ endOffset, highWatermark, writtenOffset }) => `${endOffset} ${highWatermark} ${writtenOffset}`,
        );
        if (ours !== theirs || log.highWatermark !== log.endOffset)
          return `broker ${id} has ${partitionName(topic, partition)} at ${ours}, and its leader at ${theirs}`;
      }
      const files = filesOfNode(cluster.node(id));
      const stray = partitionDirectories(files).find((name) => !partitions.some(({ log }) => log.name === name));
      if (stray !== undefined) return `broker ${id} still has the directory ${stray}`;
      const swapping = swapInProgress(files);
      if (swapping !== undefined) return `broker ${id} is swapping segments of ${swapping}`;
    }
    return undefined;
  }

  /** Replays and checks the topics' whole history in ZooKeeper. */
  znodes(): ZnodeHistory {
    const { cluster, topics, mayBeUnclean } = this.#options;
    const znodes = readZnodes(must(cluster.histories.all().get(1), "history"), {
      chroot: cluster.shape.chroot,
      mayBeUnclean,
    });
    for (const topic of znodes.topics.keys())
      if (!topics.includes(topic))
        throw new Violation("deleted topics leave ZooKeeper", `ZooKeeper still has ${topic}`);
    const [pending] = znodes.pendingOrders;
    if (pending !== undefined)
      throw new Violation("brokers carry out the deletions that they have missed", `ZooKeeper still has ${pending}`);
    return znodes;
  }

  /** Log start offsets, by broker and partition. */
  starts(): ReadonlyMap<string, number> {
    return new Map(
      this.running.flatMap(({ id, partitions }) =>
        partitions.map(
          ({ topic, partition, log }) => [`${id} ${partitionName(topic, partition)}`, log.startOffset] as const,
        ),
      ),
    );
  }

  /** Invariant 5. Returns each partition's records as its leader has them. */
  checkLogs(znodes: ZnodeHistory, starts: ReadonlyMap<string, number>): FinalLog[] {
    const { cluster } = this.#options;
    const stored = cluster.brokers.map((node) => storedLogs(filesOfNode(node)));
    const finals: FinalLog[] = [];
    for (const [topic, partitions] of znodes.topics) {
      for (const [partition, replicas] of partitions) {
        const name = partitionName(topic, partition);
        if (isCompacted(name)) continue;
        const state = znodes.states.get(name);
        if (state === undefined)
          throw new Violation("every partition gets a leader", `ZooKeeper has no state of ${name}`);
        const { leader, leaderEpoch } = state;
        const logOf = (id: number) => must(stored[id - 1]?.get(name), `${name} on broker ${id}`);
        // Retention starts 30 s after a broker does, and may have run since `starts` was read.
        const startOf = (id: number): number =>
          Math.max(must(starts.get(`${id} ${name}`), `start of ${name} on broker ${id}`), logOf(id).startOffset);
        checkEqual([leader, ...replicas.filter((id) => id !== leader)].map((id) => [logOf(id), startOf(id)]));
        const startOffset = startOf(leader);
        const records = recordsOf(logOf(leader));
        for (const offset of records.keys()) if (offset < startOffset) records.delete(offset);
        const epochEnds = epochEndsOf(logOf(leader)).set(leaderEpoch, Infinity);
        finals.push({
          topic,
          partition,
          name,
          startOffset,
          endOffset: Math.max(startOffset, endOf(logOf(leader))),
          records,
          gaps: gapsOf(logOf(leader)),
          epochEnds,
        });
      }
    }
    return finals;
  }

  /** Invariant 6. Stops all brokers at once. */
  async stopAll(): Promise<void> {
    const { cluster } = this.#options;
    await cluster.stopBrokers(CONVERGE_MS_MAX);
    for (const node of cluster.brokers) {
      for (const directory of cluster.logDirectories)
        if (node.disk.peek(`${directory}/${CLEAN_SHUTDOWN_FILE}`) === undefined)
          throw new Violation("shutdown is clean", `${node.name} has no ${directory}/${CLEAN_SHUTDOWN_FILE}`);
      checkIndexes(filesOfNode(node));
    }
  }
}

/** Describes how a Metadata response differs from a converged cluster's, if it does. */
export function metadataProblem(
  { topics, brokers }: ClusterMetadata,
  id: number,
  count: number,
  preferred: boolean,
): string | undefined {
  if (brokers.length !== count) return `broker ${id} knows ${brokers.length} brokers`;
  for (const { name, errorCode: error, partitions } of topics) {
    if (error !== 0) return `broker ${id} returns error ${error} for ${name}`;
    for (const { partitionIndex, leaderId, replicaNodes, isrNodes } of partitions) {
      if (leaderId < 0 || (preferred && leaderId !== replicaNodes[0]))
        return `broker ${id} says that ${leaderId} leads ${name}-${partitionIndex} on ${replicaNodes.join()}`;
      if (isrNodes.length !== replicaNodes.length)
        return `broker ${id} says that ${isrNodes.join()} of ${replicaNodes.join()} are in sync for ${name}-${partitionIndex}`;
    }
  }
  return undefined;
}
