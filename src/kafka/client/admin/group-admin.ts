import type { Decoded } from "../../../codec/schema.ts";
import { Pace } from "../../../host/scheduler/pace.ts";
import { must } from "../../../lib/assert.ts";
import { errorCode as codeOf } from "../../../lib/error.ts";
import { encodeAssignment } from "../../protocol/consumer-protocol.ts";
import { offsetRetentionMsOf } from "../../protocol/dead-letters.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { consumerGroupDescribe } from "../../protocol/messages/consumer-group-describe.ts";
import { deleteGroups } from "../../protocol/messages/delete-groups.ts";
import { describeGroups } from "../../protocol/messages/describe-groups.ts";
import { leaveGroup } from "../../protocol/messages/leave-group.ts";
import { listGroups } from "../../protocol/messages/list-groups.ts";
import { offsetDelete } from "../../protocol/messages/offset-delete.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import { commitOffsets, fetchOffsets, perTopic, type OffsetToCommit, type PartitionOffset } from "../group-offsets.ts";
import { brokerError, isCoordinatorMoving, retryCause, type KafkaClient, type RetryOptions } from "../kafka-client.ts";

export interface ListedGroup {
  readonly groupId: string;
  readonly protocolType: string;
  /** "" if the broker is too old to report it. */
  readonly state: string;
  /** classic, consumer or share, or on Kafka 4 also streams. */
  readonly type: string;
  readonly coordinator: number;
}

type ClassicGroup = Decoded<typeof describeGroups.response>["groups"][number];
type ConsumerGroup = Decoded<typeof consumerGroupDescribe.response>["groups"][number];

/** A group of either protocol, in the form of a classic one. Only the consumer protocol has epochs and targets. */
export interface DescribedGroup extends Pick<
  ClassicGroup,
  "errorCode" | "groupId" | "groupState" | "protocolType" | "protocolData"
> {
  readonly epochs?: { readonly group: number; readonly assignment: number };
  readonly members: readonly DescribedMember[];
}

export type DescribedMember = ClassicGroup["members"][number] & {
  readonly epoch?: number;
  /** The partitions that the member is to own. */
  readonly target?: readonly TopicPartition[];
};

/** The first LeaveGroup version that accepts static members. */
const INSTANCE_IDS = 3;
/** Later versions of DescribeGroups return an error for an unknown group. */
const UNKNOWN_IS_DEAD_UP_TO = 5;
const NO_CONSUMER_GROUP: ReadonlySet<number> = new Set([
  ErrorCode.GROUP_ID_NOT_FOUND,
  ErrorCode.INVALID_GROUP_ID,
  ErrorCode.UNSUPPORTED_VERSION,
]);

/**
 * Admin operations on groups. Requests go to the group's coordinator, except `list`, which queries every broker for the
 * groups it coordinates. Per-group and per-partition error codes are returned as values. Methods reject on an
 * operational failure, or with the name of a top-level error code.
 */
export class GroupAdmin {
  readonly #client: KafkaClient;

  constructor(client: KafkaClient) {
    this.#client = client;
  }

  /** Lists the groups of all brokers in the metadata. Rejects if any broker does not respond. */
  async list(): Promise<ListedGroup[]> {
    const client = this.#client;
    await client.metadata([]);
    const perBroker = await Promise.all(client.brokerIds.map((id) => this.listOn(id)));
    return perBroker.flat().toSorted((a, b) => (a.groupId < b.groupId ? -1 : 1));
  }

  /** The groups that one broker coordinates. */
  async listOn(id: number): Promise<ListedGroup[]> {
    const client = this.#client;
    const what = `failed to list the groups of broker ${id}`;
    const { response } = await client.retry(
      { again: (reply) => retryCause(what, [reply.response.errorCode], isCoordinatorMoving) },
      () => client.send(id, listGroups, () => ({ statesFilter: [], typesFilter: [] })),
    );
    if (response.errorCode !== ErrorCode.NONE) throw brokerError(what, response.errorCode);
    return response.groups.map(({ groupId, protocolType, groupState: state, groupType }): ListedGroup => ({
      groupId,
      protocolType,
      state,
      type: groupType.toLowerCase() || "classic",
      coordinator: id,
    }));
  }

  /** The broker that coordinates the group. */
  async coordinator(groupId: string): Promise<{ readonly id: number; readonly host: string; readonly port: number }> {
    const id = await this.#client.retry({ again: () => false }, () => this.#client.coordinatorOf(groupId));
    const { host, port } = must(this.#client.endpointOf(id), `the address of broker ${id}`);
    return { id, host, port };
  }

  /** Returns results in the order of `groupIds`. An unknown group is reported as Dead, with no members. */
  describe(groupIds: readonly string[]): Promise<DescribedGroup[]> {
    return askForEach(groupIds, async (groupId, options): Promise<DescribedGroup> => {
      const described = await this.#describeConsumerGroup(groupId, options);
      if (described !== undefined) return asClassic(described);
      const { response } = await this.#client.sendToCoordinator(
        groupId,
        describeGroups,
        () => ({ groups: [groupId], includeAuthorizedOperations: false }),
        ({ groups }) => groups[0]?.errorCode ?? ErrorCode.NONE,
        { ...options, versions: { last: UNKNOWN_IS_DEAD_UP_TO } },
      );
      return must(response.groups[0], `the description of group ${groupId}`);
    });
  }

  /** Undefined if the group does not use the consumer protocol, or its coordinator lacks that. */
  async #describeConsumerGroup(groupId: string, options: RetryOptions): Promise<ConsumerGroup | undefined> {
    try {
      const { response } = await this.#client.sendToCoordinator(
        groupId,
        consumerGroupDescribe,
        () => ({ groupIds: [groupId], includeAuthorizedOperations: false }),
        ({ groups }) => groups[0]?.errorCode ?? ErrorCode.NONE,
        options,
      );
      const group = must(response.groups[0], `the description of group ${groupId}`);
      return NO_CONSUMER_GROUP.has(group.errorCode) ? undefined : group;
    } catch (error) {
      if (codeOf(error) !== "ERR_UNSUPPORTED_VERSION") throw error;
      return undefined;
    }
  }

  /** Error codes in the order of `groupIds`. */
  async delete(groupIds: readonly string[]): Promise<number[]> {
    const deleted = await askForEach(groupIds, async (groupId, options) => {
      const { response } = await this.#client.sendToCoordinator(
        groupId,
        deleteGroups,
        () => ({ groupsNames: [groupId] }),
        ({ results }) => results[0]?.errorCode ?? ErrorCode.NONE,
        options,
      );
      return must(response.results[0], `the result for group ${groupId}`);
    });
    return deleted.map(({ errorCode }) => errorCode);
  }

  /** All of the group's committed offsets. */
  offsets(groupId: string): Promise<PartitionOffset[]> {
    return fetchOffsets(this.#client, groupId, null);
  }

  /** Overwrites the offsets of a group that has no members. Returns error codes in the order of `offsets`. */
  resetOffsets(groupId: string, offsets: readonly OffsetToCommit[]): Promise<number[]> {
    const options = { retentionMs: offsetRetentionMsOf(groupId) };
    return commitOffsets(this.#client, groupId, offsets, { memberId: "", generation: -1 }, options);
  }

  /**
   * Returns error codes in the order of `partitions`. Rejects on a group-level error (NON_EMPTY_GROUP,
   * GROUP_ID_NOT_FOUND, …).
   */
  async deleteOffsets(groupId: string, partitions: readonly TopicPartition[]): Promise<number[]> {
    const topics = perTopic(partitions, ({ partition: partitionIndex }) => ({ partitionIndex }));
    const { response } = await this.#client.sendToCoordinator(
      groupId,
      offsetDelete,
      () => ({ groupId, topics }),
      ({ errorCode }) => errorCode,
    );
    if (response.errorCode !== ErrorCode.NONE)
      throw brokerError(`failed to delete offsets of group ${groupId}`, response.errorCode);
    const codes = new Map(
      response.topics.flatMap(({ name, partitions: results }) =>
        results.map(({ partitionIndex, errorCode }) => [`${name}-${partitionIndex}`, errorCode] as const),
      ),
    );
    return partitions.map(({ topic, partition }) =>
      must(codes.get(`${topic}-${partition}`), `the result for ${topic}-${partition}`),
    );
  }

  /** Removes static members from a group. Returns error codes in the order of `instanceIds`. */
  async removeMembers(groupId: string, instanceIds: readonly string[]): Promise<number[]> {
    const members = instanceIds.map((groupInstanceId) => ({
      memberId: "",
      groupInstanceId,
      reason: "removed by an administrator",
    }));
    const { response } = await this.#client.sendToCoordinator(
      groupId,
      leaveGroup,
      () => ({ groupId, memberId: "", members }),
      ({ errorCode }) => errorCode,
      { versions: { first: INSTANCE_IDS } },
    );
    if (response.errorCode !== ErrorCode.NONE)
      throw brokerError(`failed to remove members of group ${groupId}`, response.errorCode);
    return response.members.map(({ errorCode }) => errorCode);
  }
}

function asClassic(group: ConsumerGroup): DescribedGroup {
  return {
    errorCode: group.errorCode,
    groupId: group.groupId,
    groupState: group.groupState,
    protocolType: "consumer",
    protocolData: group.assignorName,
    epochs: { group: group.groupEpoch, assignment: group.assignmentEpoch },
    members: group.members.map(({ assignment, targetAssignment, ...member }) => {
      const assignedPartitions = assignment.topicPartitions.map(({ topicName: topic, partitions }) => ({
        topic,
        partitions,
      }));
      return {
        memberId: member.memberId,
        groupInstanceId: member.instanceId,
        clientId: member.clientId,
        clientHost: member.clientHost,
        memberMetadata: Buffer.alloc(0),
        memberAssignment: encodeAssignment({ assignedPartitions, userData: null }, 0),
        epoch: member.memberEpoch,
        target: targetAssignment.topicPartitions.flatMap(({ topicName: topic, partitions }) =>
          partitions.map((partition) => ({ topic, partition })),
        ),
      };
    }),
  };
}

/** Once a group has used up the time for retries, the later ones get one attempt, so that the waits do not add up. */
export function askForEach<R extends { readonly errorCode: number }>(
  groupIds: readonly string[],
  ask: (groupId: string, options: RetryOptions) => Promise<R>,
): Promise<R[]> {
  let options: RetryOptions = {};
  return mapGroups(groupIds, async (groupId) => {
    const result = await ask(groupId, options);
    if (isCoordinatorMoving(result.errorCode)) options = { retryTimeoutMs: 0 };
    return result;
  });
}

/** With all of a cluster's groups at once, the last requests would time out behind the others. */
const GROUPS_AT_ONCE = 200;

/** Runs `task` for each group, and resolves with the results in order. */
export function mapGroups<T, R>(groups: readonly T[], task: (group: T) => Promise<R>): Promise<R[]> {
  return new Pace().map(groups, task, GROUPS_AT_ONCE);
}
