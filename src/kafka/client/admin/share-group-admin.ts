import type { Decoded, Input } from "../../../codec/schema.ts";
import { must } from "../../../lib/assert.ts";
import { errorCode as codeOf, OperationalError } from "../../../lib/error.ts";
import type { Api } from "../../protocol/api.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { apiVersions } from "../../protocol/messages/api-versions.ts";
import {
  alterShareGroupOffsets,
  deleteShareGroupOffsets,
  describeShareGroupOffsets,
  SAME_AS_START_OFFSET,
} from "../../protocol/messages/share-group-offsets.ts";
import { shareGroupDescribe } from "../../protocol/messages/share-groups.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import { outcomeOf, type AdminOutcome } from "./cluster-admin.ts";
import { askForEach, GroupAdmin, type ListedGroup } from "./group-admin.ts";
import { perTopic } from "../group-offsets.ts";
import { brokerError, isCoordinatorMoving, type KafkaClient, type RetryOptions } from "../kafka-client.ts";

export const SHARE_FEATURE = "share.version";
/** Level 1 has share groups without dead-letter topics. */
export const DEAD_LETTERS_LEVEL = 2;

export type DescribedShareGroup = Decoded<typeof shareGroupDescribe.response>["groups"][number];

export interface ShareStartOffset extends TopicPartition {
  /** Every record below it is finished. */
  readonly startOffset: number;
}

/** Each number is -1 if it is unknown. The start offset is unknown until the group first fetches from the partition. */
export interface SharePartitionOffset extends ShareStartOffset {
  /** It differs from `startOffset` if the topic or its log has changed since the group last fetched. */
  readonly storedStartOffset: number;
  readonly leaderEpoch: number;
  /** The records from the start offset on that are not finished. Kafka 4.1 does not report it. */
  readonly lag: number;
  /** The deliveries other than a record's first. Apache Kafka does not report them. */
  readonly redeliveries: number;
  /** The records that were rejected or reached the delivery limit. Apache Kafka reports neither this nor the next. */
  readonly dropped: number;
  /** Those of the dropped records that were written to a dead-letter topic. */
  readonly deadLetters: number;
  readonly errorCode: number;
}

/**
 * Admin operations on share groups. Methods reject with the name of a group's error code, and with
 * ERR_UNSUPPORTED_VERSION if the coordinator has no share groups. `GroupAdmin` deletes groups of every type, and
 * `ClusterAdmin` has their configs.
 */
export class ShareGroupAdmin {
  readonly #client: KafkaClient;

  constructor(client: KafkaClient) {
    this.#client = client;
  }

  /** Brokers without share groups list none. */
  async list(): Promise<ListedGroup[]> {
    const groups = await new GroupAdmin(this.#client).list();
    return groups.filter(({ type }) => type === "share");
  }

  /** The level of Apache Kafka's feature share.version. Undefined if the brokers have no such feature. */
  async featureLevel(): Promise<number | undefined> {
    const software = { clientSoftwareName: "odradek", clientSoftwareVersion: "unknown" };
    const { response } = await this.#client.send("any", apiVersions, () => software);
    const isShare = ({ name }: { readonly name: string }): boolean => name === SHARE_FEATURE;
    return (
      response.finalizedFeatures.find(isShare)?.maxVersionLevel ??
      (response.supportedFeatures.some(isShare) ? 0 : undefined)
    );
  }

  /** Returns results in the order of `groupIds`. A name that is not a share group's has the code GROUP_ID_NOT_FOUND. */
  describe(groupIds: readonly string[]): Promise<DescribedShareGroup[]> {
    return askForEach(groupIds, async (groupId, options) => {
      const response = await sendToShareCoordinator(
        this.#client,
        groupId,
        shareGroupDescribe,
        { groupIds: [groupId], includeAuthorizedOperations: false },
        ({ groups }) => groups[0]?.errorCode ?? ErrorCode.NONE,
        options,
      );
      return must(response.groups[0], `the description of group ${groupId}`);
    });
  }

  /** All of the group's partitions. Rejects if any has an error. */
  async offsets(groupId: string, options: RetryOptions = {}): Promise<SharePartitionOffset[]> {
    const offsets = await this.offsetsOrErrors(groupId, options);
    const failed = offsets.find(({ errorCode }) => errorCode !== ErrorCode.NONE);
    if (failed === undefined) return offsets;
    const what = `failed to fetch the offset of share group ${groupId} for ${failed.topic}-${failed.partition}`;
    throw brokerError(what, failed.errorCode);
  }

  /** Like `offsets`, but a partition's error is a value. */
  async offsetsOrErrors(groupId: string, options: RetryOptions = {}): Promise<SharePartitionOffset[]> {
    const response = await sendToShareCoordinator(
      this.#client,
      groupId,
      describeShareGroupOffsets,
      { groups: [{ groupId, topics: null }] },
      ({ groups: [group] }) => (group === undefined ? ErrorCode.NONE : coordinatorCode(group.errorCode, group.topics)),
      options,
    );
    const { errorCode, errorMessage, topics } = must(response.groups[0], `the offsets of group ${groupId}`);
    if (errorCode !== ErrorCode.NONE)
      throw brokerError(`failed to fetch the offsets of share group ${groupId}`, errorCode, errorMessage);
    return topics.flatMap(({ topicName, partitions }) =>
      partitions.map((result) => ({
        topic: topicName,
        partition: result.partitionIndex,
        startOffset: result.startOffset,
        storedStartOffset:
          result.storedStartOffset === SAME_AS_START_OFFSET ? result.startOffset : result.storedStartOffset,
        leaderEpoch: result.leaderEpoch,
        lag: result.lag,
        redeliveries: result.redeliveries,
        dropped: result.dropped,
        deadLetters: result.deadLetters,
        errorCode: result.errorCode,
      })),
    );
  }

  /**
   * Sets the start offsets of a group that has no members, and creates the group if needed. The partitions lose their
   * acknowledgements and delivery counts. Returns outcomes in the order of `offsets`.
   */
  async alterOffsets(groupId: string, offsets: readonly ShareStartOffset[]): Promise<AdminOutcome[]> {
    const topics = perTopic(offsets, ({ partition, startOffset }) => ({ partitionIndex: partition, startOffset }));
    const { errorCode, errorMessage, responses } = await sendToShareCoordinator(
      this.#client,
      groupId,
      alterShareGroupOffsets,
      { groupId, topics: topics.map(({ name, partitions }) => ({ topicName: name, partitions })) },
      (response) => coordinatorCode(response.errorCode, response.responses),
    );
    if (errorCode !== ErrorCode.NONE)
      throw brokerError(`failed to set the offsets of share group ${groupId}`, errorCode, errorMessage);
    const outcomes = new Map<string, AdminOutcome>();
    for (const { topicName, partitions } of responses)
      for (const result of partitions) outcomes.set(`${topicName}-${result.partitionIndex}`, outcomeOf(result));
    return offsets.map(({ topic, partition }) =>
      must(outcomes.get(`${topic}-${partition}`), `the result for ${topic}-${partition}`),
    );
  }

  /** Makes a group that has no members forget these topics. Returns outcomes in the order of `topics`. */
  async deleteOffsets(groupId: string, topics: readonly string[]): Promise<AdminOutcome[]> {
    const { errorCode, errorMessage, responses } = await sendToShareCoordinator(
      this.#client,
      groupId,
      deleteShareGroupOffsets,
      { groupId, topics: topics.map((topicName) => ({ topicName })) },
      (response) => response.errorCode,
    );
    if (errorCode !== ErrorCode.NONE)
      throw brokerError(`failed to delete offsets of share group ${groupId}`, errorCode, errorMessage);
    const outcomes = new Map(responses.map((result) => [result.topicName, outcomeOf(result)]));
    return topics.map((topic) => must(outcomes.get(topic), `the result for topic ${topic}`));
  }
}

/** Like `KafkaClient.sendToCoordinator`, with one error for a broker that lacks the API and one that has it turned off. */
export async function sendToShareCoordinator<A extends Api>(
  client: KafkaClient,
  groupId: string,
  api: A,
  request: Input<A["request"]>,
  groupCode: (response: Decoded<A["response"]>) => number,
  options: RetryOptions = {},
): Promise<Decoded<A["response"]>> {
  try {
    const { response } = await client.sendToCoordinator(groupId, api, () => request, groupCode, options);
    if (groupCode(response) !== ErrorCode.UNSUPPORTED_VERSION) return response;
  } catch (error) {
    if (codeOf(error) !== "ERR_UNSUPPORTED_VERSION") throw error;
  }
  throw new OperationalError(
    "ERR_UNSUPPORTED_VERSION",
    "this cluster does not serve share groups: every broker must run Odradek, " +
      "or Apache Kafka 4.1 or later with the feature share.version enabled",
  );
}

/** Apache Kafka keeps each partition's state at a second coordinator, and reports its moves for that partition. */
function coordinatorCode(
  groupCode: number,
  topics: readonly { readonly partitions: readonly { readonly errorCode: number }[] }[],
): number {
  if (groupCode !== ErrorCode.NONE) return groupCode;
  const codes = topics.flatMap(({ partitions }) => partitions.map(({ errorCode }) => errorCode));
  return codes.find(isCoordinatorMoving) ?? ErrorCode.NONE;
}
