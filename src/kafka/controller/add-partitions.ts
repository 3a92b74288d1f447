import { ErrorCode } from "../protocol/error-codes.ts";
import { growthRefusal } from "../protocol/internal-topics.ts";
import { paths } from "../znodes/paths.ts";
import { sendOne, expectCode, getData, setData, ZkCode, type Step } from "../znodes/requests.ts";
import { must } from "../../lib/assert.ts";
import { assign, decodeTopic, encodeTopic, isBeingReassigned, type TopicZnode } from "../znodes/topic.ts";
import { addedPartitionsStart, type Candidate, type RackRule } from "./assignment.ts";
import { partitionsMax, placementErrors, tooLarge, topicBytesMax } from "./create-topics.ts";
import { placeInCluster, type ClusterBrokers } from "./default-replicas.ts";

/** One entry of CreatePartitions. */
export interface PartitionsToAdd {
  readonly name: string;
  /** The new total, including existing partitions. */
  readonly count: number;
  /** One per new partition, or null to assign replicas automatically. */
  readonly assignments: readonly { readonly brokerIds: readonly number[] }[] | null;
}

export type AddPartitionsResult =
  | { readonly kind: "refused"; readonly errorCode: ErrorCode; readonly message: string }
  | { readonly kind: "grown"; readonly znode: TopicZnode };

export const OVER_QUOTA = "the client's controller_mutation_rate is exceeded; retry after the throttle time";

interface AddOptions extends RackRule {
  readonly brokers: readonly Candidate[];
  /** They get the replicas for which no live broker is left. */
  readonly absent?: ClusterBrokers["absent"];
  readonly validateOnly: boolean;
  /** Whether the client's quota allows this many new partitions. Called at most once. */
  readonly admits?: (count: number) => boolean;
}

/**
 * Adds partitions to a topic's znode; the controller watches it and does the rest. `brokers` are the live brokers in
 * ascending id order. Source: AdminManager.createPartitions, AdminZkClient.createNewPartitionsAssignment.
 */
export function* addPartitions(
  requested: PartitionsToAdd,
  { brokers, absent = [], validateOnly, admits, onePerRack }: AddOptions,
): Step<AddPartitionsResult> {
  for (let written: Buffer | undefined; ;) {
    const read = getData(paths.topic(requested.name));
    const found = expectCode(read, yield* sendOne(read), ZkCode.NO_NODE);
    if (found.code === ZkCode.NO_NODE)
      return reject(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `there is no topic ${requested.name}`);
    const znode = decodeTopic(requested.name, found.data);
    // Our previous write succeeded, but its reply was lost.
    if (written !== undefined && found.data?.equals(written) === true) return { kind: "grown", znode };
    const growth = grow(znode, requested, { brokers, absent, onePerRack });
    if (growth.kind === "refused" || validateOnly) return growth;
    if (written === undefined && admits?.(requested.count - znode.partitions.size) === false)
      return reject(ErrorCode.THROTTLING_QUOTA_EXCEEDED, OVER_QUOTA);
    written = encodeTopic(growth.znode);
    const write = setData(paths.topic(requested.name), written, must(found.stat, "stat of the topic").version);
    if (expectCode(write, yield* sendOne(write), ZkCode.BAD_VERSION, ZkCode.NO_NODE).code === ZkCode.OK) return growth;
  }
}

function grow(
  znode: TopicZnode,
  { name, count, assignments }: PartitionsToAdd,
  cluster: ClusterBrokers,
): AddPartitionsResult {
  const { brokers } = cluster;
  const { partitions } = znode;
  if ([...partitions.values()].some(isBeingReassigned))
    return reject(ErrorCode.REASSIGNMENT_IN_PROGRESS, `partitions of ${name} are being reassigned`);
  if (partitions.size === 0) return reject(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `there is no topic ${name}`);
  if (count < partitions.size)
    return reject(
      ErrorCode.INVALID_PARTITIONS,
      `${name} has ${partitions.size} partitions, which cannot be reduced to ${count}`,
    );
  if (count === partitions.size) return reject(ErrorCode.INVALID_PARTITIONS, `${name} has ${count} partitions already`);
  const refusal = growthRefusal(name);
  if (refusal !== undefined) return reject(ErrorCode.INVALID_TOPIC_EXCEPTION, refusal);
  if (count > partitionsMax) return reject(ErrorCode.INVALID_PARTITIONS, tooLarge);
  const first = partitions.get(0)?.replicas ?? [];
  if (first[0] === undefined) return reject(ErrorCode.UNKNOWN_SERVER_ERROR, `partition 0 of ${name} has no replicas`);
  const added = count - partitions.size;
  const problem =
    assignments === null ? undefined : assignmentProblem(assignments, { added, replicas: first.length, brokers });
  if (problem !== undefined) return reject(ErrorCode.INVALID_REPLICA_ASSIGNMENT, problem);
  const placed =
    assignments === null
      ? placeInCluster(cluster, added, first.length, {
          start: addedPartitionsStart(brokers, first[0]),
          firstPartition: partitions.size,
        })
      : { replicas: assignments.map(({ brokerIds }) => brokerIds) };
  if ("failure" in placed) return reject(placementErrors[placed.failure.reason], placed.failure.message);
  const grown = {
    ...znode,
    partitions: new Map([
      ...partitions,
      ...placed.replicas.map((replicas, index) => [partitions.size + index, assign(replicas)] as const),
    ]),
  };
  return encodeTopic(grown).length > topicBytesMax
    ? reject(ErrorCode.INVALID_PARTITIONS, tooLarge)
    : { kind: "grown", znode: grown };
}

/** Unlike the assignment of a new topic, this one may name live brokers only. */
function assignmentProblem(
  assignments: readonly { readonly brokerIds: readonly number[] }[],
  { added, replicas, brokers }: { added: number; replicas: number; brokers: readonly Candidate[] },
): string | undefined {
  const lists = assignments.map(({ brokerIds }) => brokerIds);
  const unknown = [...new Set(lists.flat())].filter((id) => brokers.every((broker) => broker.id !== id));
  if (unknown.length > 0) return `there is no broker ${unknown.join(", ")}`;
  if (lists.length !== added) return `${added} partitions are being added, but ${lists.length} assignments were given`;
  if (lists.some((list) => new Set(list).size !== list.length))
    return "a partition's replicas must be different brokers";
  return lists.some((list) => list.length !== replicas)
    ? `every partition needs ${replicas} replicas, the same as partition 0`
    : undefined;
}

function reject(errorCode: ErrorCode, message: string): AddPartitionsResult {
  return { kind: "refused", errorCode, message };
}
