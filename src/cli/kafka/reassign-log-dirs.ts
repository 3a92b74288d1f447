import { comparePartitions, partitionName } from "../../admin/partitions.ts";
import { brokerError, type KafkaClient } from "../../kafka/client/kafka-client.ts";
import { moveToLogDirs, replicasOn, type ReplicaDirectory } from "../../kafka/client/admin/log-dirs.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import type { Assignment } from "./partitions-file.ts";

/** The part of kafka-reassign-partitions.sh that moves replicas between a broker's log directories. */

export interface DirectoryMove extends ReplicaDirectory {
  readonly broker: number;
}

export interface DirectoryState {
  readonly text: string;
  readonly isDone: boolean;
  /** For a move in progress, the move that cancels it. */
  readonly undo?: DirectoryMove;
}

const RETRY_MS = 100;

/** Sorted by broker, then by partition. */
export function directoryMoves(targets: readonly Assignment[]): DirectoryMove[] {
  return targets
    .flatMap(({ topic, partition, replicas, logDirs }) =>
      replicas.map((broker, index) => ({ topic, partition, broker, directory: logDirs[index] ?? "any" })),
    )
    .filter(({ directory }) => directory !== "any")
    .toSorted((a, b) => a.broker - b.broker || comparePartitions(a, b));
}

/** Retries for replicas that their broker does not have yet. Returns false after `timeoutMs`. */
export async function startDirectoryMoves(
  client: KafkaClient,
  moves: readonly DirectoryMove[],
  timeoutMs: number,
  out: AdminIo["out"],
): Promise<boolean> {
  const untilMs = client.host.clock.monotonicMs() + timeoutMs;
  const report = (before: string, after: string, some: readonly DirectoryMove[]): void =>
    out(`${before} log directory move${some.length === 1 ? "" : "s"} ${after}: ${some.map(replicaName).join(",")}`);
  for (let pending = moves; pending.length > 0;) {
    const accepted = new Set<string>();
    for (const [broker, own] of perBroker(pending)) {
      for (const { code, ...at } of await moveToLogDirs(client, broker, own)) {
        const name = replicaName({ ...at, broker });
        if (code === ErrorCode.NONE) accepted.add(name);
        else if (code !== ErrorCode.REPLICA_NOT_AVAILABLE) throw brokerError(`Failed to alter dir for ${name}`, code);
      }
    }
    const started = pending.filter((move) => accepted.has(replicaName(move)));
    if (started.length > 0) report("Successfully started", "for", started);
    pending = pending.filter((move) => !accepted.has(replicaName(move)));
    if (pending.length === 0) break;
    if (client.host.clock.monotonicMs() >= untilMs) {
      report("Timed out before", "could be started for", pending);
      return false;
    }
    await client.pause(RETRY_MS);
  }
  return true;
}

export async function directoryStates(client: KafkaClient, moves: readonly DirectoryMove[]): Promise<DirectoryState[]> {
  const states: DirectoryState[] = [];
  for (const [broker, own] of perBroker(moves)) {
    const [current, future] = [new Map<string, string>(), new Map<string, string>()];
    for (const replica of await replicasOn(client, broker))
      (replica.isFuture ? future : current).set(partitionName(replica), replica.directory);
    for (const move of own)
      states.push(stateOf(move, current.get(partitionName(move)), future.get(partitionName(move))));
  }
  return states;
}

function stateOf(move: DirectoryMove, current: string | undefined, future: string | undefined): DirectoryState {
  const { broker, directory } = move;
  const partition = `Partition ${partitionName(move)}`;
  const reassignment = `Reassignment of replica ${replicaName(move)}`;
  if (current === undefined)
    return {
      text: `${partition} is not found in any live log dir on broker ${broker}. There is likely an offline log directory on the broker.`,
      isDone: false,
    };
  if (future === undefined)
    return {
      text:
        current === directory
          ? `${reassignment} completed successfully.`
          : `${partition} on broker ${broker} is not being moved from log dir ${current} to ${directory}.`,
      isDone: true,
    };
  return {
    text:
      future === directory
        ? `${reassignment} is still in progress.`
        : `${partition} on broker ${broker} is being moved to log dir ${future} instead of ${directory}.`,
    isDone: false,
    undo: { ...move, directory: current },
  };
}

function perBroker(moves: readonly DirectoryMove[]): (readonly [number, DirectoryMove[]])[] {
  return [...new Set(moves.map(({ broker }) => broker))].map((id) => [id, moves.filter(({ broker }) => broker === id)]);
}

function replicaName(replica: Omit<DirectoryMove, "directory">): string {
  return `${partitionName(replica)}-${replica.broker}`;
}
