import type { KafkaClient } from "../../kafka/client/kafka-client.ts";
import { replicasOn } from "../../kafka/client/admin/log-dirs.ts";
import { listReassignments, type Reassignment } from "../../kafka/client/admin/reassignments.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { someOf } from "../../lib/text/wording.ts";
import { sharedMachines } from "../health/machines.ts";
import { comparePartitions, partitionName } from "../partitions.ts";
import type { ClusterLayout, PlacedPartition } from "./layout.ts";
import { afterMoves, impossible, planMoves, type Goal, type Move, type Plan } from "./plan.ts";

export interface LivePartition extends PlacedPartition {
  /** -1 if there is none. */
  readonly leader: number;
  readonly isr: readonly number[];
}

export interface LiveLayout extends ClusterLayout {
  readonly partitions: readonly LivePartition[];
}

export interface LayoutWithMoves extends LiveLayout {
  /** Reassignments in progress, whoever started them. */
  readonly moving: readonly Move[];
}

/** Metadata lists a moving partition's old and new replicas together, and does so until the controller's update. */
const METADATA_DELAY_MS = 250;

/** The brokers and partitions, with all sizes 0. */
export async function readLayout(client: KafkaClient): Promise<LiveLayout> {
  const { brokers, topics } = await client.metadata(null);
  const machines = sharedMachines(brokers.map(({ nodeId: id, host }) => ({ id, host })));
  return {
    brokers: brokers.map(({ nodeId: id, rack }) => {
      const machine = machines.get(id);
      return { id, rack, ...(machine !== undefined && { machine }) };
    }),
    partitions: topics.flatMap(({ name, partitions }) =>
      partitions.map(({ partitionIndex: partition, replicaNodes: replicas, leaderId: leader, isrNodes: isr }) => ({
        topic: name ?? "",
        partition,
        replicas,
        leader,
        isr,
        bytes: 0,
      })),
    ),
  };
}

export async function surveyCluster(client: KafkaClient, timeoutMs: number): Promise<LayoutWithMoves> {
  const earlier = await listReassignments(client, timeoutMs);
  await client.pause(METADATA_DELAY_MS);
  const { brokers, partitions } = await readLayout(client);
  const later = await listReassignments(client, timeoutMs);
  const sizes = new Map<string, number>();
  for (const replica of (await Promise.all(brokers.map(({ id }) => replicasOn(client, id)))).flat())
    sizes.set(partitionName(replica), Math.max(replica.bytes, sizes.get(partitionName(replica)) ?? 0));
  const moving = new Map([...earlier, ...later].map((one) => [partitionName(one), one]));
  return {
    brokers,
    partitions: partitions.map((one) => ({ ...one, bytes: sizes.get(partitionName(one)) ?? 0 })),
    moving: [...moving].map(([name, one]) => moveOf(one, sizes.get(name) ?? 0)).toSorted(comparePartitions),
  };
}

/** Metadata leaves out the topics that this user may not describe, so only a broker's disks show that it is empty. */
export async function requireNoHiddenReplicas(client: KafkaClient, drained: readonly number[]): Promise<void> {
  for (const id of drained) {
    const hidden = await hiddenTopicsOn(client, id);
    if (hidden.length > 0)
      throw impossible(
        `broker ${id} still holds replicas of ${someOf(hidden)}: drain it as a user who may describe every topic`,
      );
  }
}

async function hiddenTopicsOn(client: KafkaClient, broker: number): Promise<string[]> {
  const { brokers, topics } = await client.retry({ again: () => false }, () => client.metadata(null));
  if (!brokers.some(({ nodeId }) => nodeId === broker)) return [];
  const unlisted = new Set((await replicasOn(client, broker)).map(({ topic }) => topic));
  for (const { name } of topics) unlisted.delete(name ?? "");
  if (unlisted.size === 0) return [];
  return (await client.metadata([...unlisted])).topics
    .filter(({ errorCode }) => errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    .map(({ name }) => name ?? "");
}

export function moveOf({ topic, partition, replicas, adding, removing }: Reassignment, bytes = 0): Move {
  const without = (ids: readonly number[]): number[] => replicas.filter((id) => !ids.includes(id));
  return { topic, partition, from: without(adding), to: without(removing), bytes };
}

/** Plans what remains to be done after the moves in progress. Throws ERR_PLAN. */
export function planFor(survey: LayoutWithMoves, goal: Goal, { ignoreRacks }: { readonly ignoreRacks: boolean }): Plan {
  const brokers = ignoreRacks ? survey.brokers.map((broker) => ({ ...broker, rack: null })) : survey.brokers;
  const plan = planMoves(afterMoves({ brokers, partitions: survey.partitions }, survey.moving), goal);
  const offline = new Set(survey.partitions.filter(({ leader }) => leader < 0).map(partitionName));
  const stranded = plan.moves.filter((move) => offline.has(partitionName(move)));
  if (stranded.length > 0)
    throw impossible(
      `there is no leader to copy ${someOf(stranded.map(partitionName))} from: start a broker that has an in-sync ` +
        "replica, or delete the topic",
    );
  return plan;
}
