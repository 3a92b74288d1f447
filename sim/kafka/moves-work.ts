import { partitionName } from "../../src/kafka/log/files/names.ts";
import { ErrorCode } from "../../src/kafka/protocol/error-codes.ts";
import { alterPartitionReassignments } from "../../src/kafka/protocol/messages/alter-partition-reassignments.ts";
import { listPartitionReassignments } from "../../src/kafka/protocol/messages/list-partition-reassignments.ts";
import { toError } from "../../src/lib/error.ts";
import { Violation } from "../zookeeper/violation.ts";
import { orUndefined, type ClusterClient } from "./client.ts";
import type { Harness } from "./harness.ts";

export const MOVE_AMBUSHES = ["Reassigning partition", "Completed partition reassignment"] as const;

const TIMEOUT_MS = 3000;
const POLL_MS = 300;
const PAUSE_MS_MAX = 2000;
const FACTORS = [1, 2, 2, 3, 3, 3, 3, 4];
/** A new replica's broker may be down, a cancellation may come too late or would drop the last in-sync replica. */
const EXPECTED = new Set<number>([
  ErrorCode.NONE,
  ErrorCode.INVALID_REPLICA_ASSIGNMENT,
  ErrorCode.NO_REASSIGNMENT_IN_PROGRESS,
]);

interface Move {
  readonly topic: string;
  readonly partition: number;
  readonly first: readonly number[];
  /** Requested soon after the first: another target, or null to cancel. */
  readonly second: readonly number[] | null | undefined;
}

/** Reassigns partitions of all permanent topics, changes replication factors, and cancels or redirects some moves. */
export class MovesWork {
  readonly #harness: Harness;
  readonly #client: ClusterClient;
  readonly #topics: readonly string[];
  #stopped = true;
  #running: Promise<void> = Promise.resolve();
  #waitsFor = "";

  constructor(harness: Harness, topics: readonly string[]) {
    this.#harness = harness;
    this.#client = harness.client(harness.clientNode(0));
    this.#topics = topics;
  }

  /** Call when no replica is damaged. */
  start(): void {
    this.#harness.cluster.damagedPartitions.clear();
    this.#stopped = false;
    this.#running = this.#run();
    this.#running.catch((error: unknown) => this.#client.host.fail(toError(error)));
  }

  /** Starts no more moves, and waits for those in progress. Call when the faults are over. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#harness.convergence.within("reassignments end", this.#running, () => this.#waitsFor);
    await this.#harness.world.settle(this.#client.close());
  }

  async #run(): Promise<void> {
    const client = this.#client;
    const { cluster } = this.#harness;
    for (;;) {
      await client.pause(client.draws.below(PAUSE_MS_MAX));
      if (this.#stopped) break;
      const ongoing = await this.#ongoing();
      if (ongoing === undefined) continue;
      for (const name of cluster.stableReplicas.keys())
        if (!ongoing.includes(name)) cluster.stableReplicas.delete(name);
      const moves = await this.#draw();
      await this.#request(moves.map((move) => ({ ...move, replicas: move.first })));
      await client.pause(client.draws.below(client.draws.pick([5, 50, 500])));
      await this.#request(
        moves.flatMap((move) => (move.second === undefined ? [] : { ...move, replicas: move.second })),
      );
    }
    for (let ongoing = await this.#ongoing(); ongoing?.length !== 0; ongoing = await this.#ongoing()) {
      this.#waitsFor = ongoing?.join() ?? "the controller";
      await client.pause(POLL_MS);
    }
    cluster.stableReplicas.clear();
  }

  /** Up to three partitions that are neither moving nor damaged: a move could delete the only intact copy. */
  async #draw(): Promise<Move[]> {
    const client = this.#client;
    const { draws } = client;
    const { cluster } = this.#harness;
    // Faults target a leader of the first topic.
    const topic = draws.pick(draws.chance(1, 4) ? this.#topics.slice(0, 1) : this.#topics);
    const described = await orUndefined(client.describe(client.controllerId, [topic]));
    const partitions = described?.topics[0]?.partitions ?? [];
    const moves: Move[] = [];
    for (let tries = partitions.length === 0 ? 0 : 3; tries > 0; tries--) {
      const { partitionIndex: partition, replicaNodes } = draws.pick(partitions);
      const name = partitionName(topic, partition);
      if (cluster.stableReplicas.has(name) || cluster.damagedPartitions.has(name)) continue;
      const first = this.#target();
      const second = draws.pick([undefined, undefined, null, this.#target()]);
      cluster.stableReplicas.set(
        name,
        replicaNodes.filter((id) => first.includes(id) && (second ?? first).includes(id)),
      );
      moves.push({ topic, partition, first, second });
    }
    return moves;
  }

  #target(): number[] {
    const { draws } = this.#client;
    const left = [...this.#harness.cluster.brokerIds];
    const factor = Math.min(draws.pick(FACTORS), left.length);
    return Array.from({ length: factor }, () => left.splice(draws.below(left.length), 1)).flat();
  }

  async #request(moves: readonly (Move & { readonly replicas: readonly number[] | null })[]): Promise<void> {
    if (moves.length === 0) return;
    const topics = moves.map(({ topic, partition, replicas }) => ({
      name: topic,
      partitions: [{ partitionIndex: partition, replicas }],
    }));
    const client = this.#client;
    const response = await orUndefined(
      client.send(client.controllerId, alterPartitionReassignments, 0, { timeoutMs: TIMEOUT_MS, topics }),
    );
    for (const { errorCode, errorMessage } of response?.responses.flatMap(({ partitions }) => partitions) ?? []) {
      if (!EXPECTED.has(errorCode))
        throw new Violation("reassignments", `a request failed with ${errorCode}: ${errorMessage}`);
    }
  }

  /** The names of the partitions that are moving; undefined if no controller answers. */
  async #ongoing(): Promise<string[] | undefined> {
    const client = this.#client;
    await orUndefined(client.describe(client.anyBroker(), []));
    const response = await orUndefined(
      client.send(client.controllerId, listPartitionReassignments, 0, { timeoutMs: TIMEOUT_MS, topics: null }),
    );
    if (response?.errorCode !== ErrorCode.NONE) return undefined;
    return response.topics.flatMap(({ name, partitions }) =>
      partitions.map(({ partitionIndex }) => partitionName(name, partitionIndex)),
    );
  }
}
