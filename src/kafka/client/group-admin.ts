import type { Decoded } from "../../codec/schema.ts";
import { must } from "../../lib/assert.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import { deleteGroups } from "../protocol/messages/delete-groups.ts";
import { describeGroups } from "../protocol/messages/describe-groups.ts";
import { leaveGroup } from "../protocol/messages/leave-group.ts";
import { listGroups } from "../protocol/messages/list-groups.ts";
import { offsetDelete } from "../protocol/messages/offset-delete.ts";
import type { TopicPartition } from "../protocol/topic-partition.ts";
import { commitOffsets, fetchOffsets, perTopic, type OffsetToCommit, type PartitionOffset } from "./group-offsets.ts";
import { brokerError, type KafkaClient } from "./kafka-client.ts";

export interface ListedGroup {
  readonly groupId: string;
  readonly protocolType: string;
  /** "" if the broker is too old to report it. */
  readonly state: string;
  readonly coordinator: number;
}

export type DescribedGroup = Decoded<typeof describeGroups.response>["groups"][number];

/** The first LeaveGroup version that accepts static members. */
const INSTANCE_IDS = 3;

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
    const perBroker = await Promise.all(
      client.brokerIds.map(async (id) => {
        const { response } = await client.retry(
          {
            again: (reply) =>
              reply.response.errorCode === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS ||
              reply.response.errorCode === ErrorCode.COORDINATOR_NOT_AVAILABLE,
          },
          () => client.send(id, listGroups, () => ({ statesFilter: [], typesFilter: [] })),
        );
        if (response.errorCode !== ErrorCode.NONE)
          throw brokerError(`failed to list the groups of broker ${id}`, response.errorCode);
        return response.groups.map(({ groupId, protocolType, groupState: state }): ListedGroup => ({
          groupId,
          protocolType,
          state,
          coordinator: id,
        }));
      }),
    );
    return perBroker.flat().toSorted((a, b) => (a.groupId < b.groupId ? -1 : 1));
  }

  /** The broker that coordinates the group. */
  async coordinator(groupId: string): Promise<{ readonly id: number; readonly host: string; readonly port: number }> {
    const id = await this.#client.retry({ again: () => false }, () => this.#client.coordinatorOf(groupId));
    const { host, port } = must(this.#client.endpointOf(id), `the address of broker ${id}`);
    return { id, host, port };
  }

  /** Returns results in the order of `groupIds`. An unknown group is reported as Dead, with no members. */
  describe(groupIds: readonly string[]): Promise<DescribedGroup[]> {
    return Promise.all(
      groupIds.map(async (groupId) => {
        const { response } = await this.#client.sendToCoordinator(
          groupId,
          describeGroups,
          () => ({ groups: [groupId], includeAuthorizedOperations: false }),
          ({ groups }) => groups[0]?.errorCode ?? ErrorCode.NONE,
        );
        return must(response.groups[0], `the description of group ${groupId}`);
      }),
    );
  }

  /** Error codes in the order of `groupIds`. */
  delete(groupIds: readonly string[]): Promise<number[]> {
    return Promise.all(
      groupIds.map(async (groupId) => {
        const { response } = await this.#client.sendToCoordinator(
          groupId,
          deleteGroups,
          () => ({ groupsNames: [groupId] }),
          ({ results }) => results[0]?.errorCode ?? ErrorCode.NONE,
        );
        return must(response.results[0], `the result for group ${groupId}`).errorCode;
      }),
    );
  }

  /** All of the group's committed offsets. */
  offsets(groupId: string): Promise<PartitionOffset[]> {
    return fetchOffsets(this.#client, groupId, null);
  }

  /** Overwrites the offsets of a group that has no members. Returns error codes in the order of `offsets`. */
  resetOffsets(groupId: string, offsets: readonly OffsetToCommit[]): Promise<number[]> {
    return commitOffsets(this.#client, groupId, offsets, { memberId: "", generation: -1 });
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
