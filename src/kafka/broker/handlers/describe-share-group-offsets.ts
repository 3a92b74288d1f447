import { ZERO_UUID } from "../../../codec/model.ts";
import type { Input } from "../../../codec/schema.ts";
import type { GroupCoordinator } from "../../coordinators/group/group-coordinator.ts";
import type { SharePosition } from "../../coordinators/group/share/types.ts";
import { isAuthorized, onGroup, onTopic, permits } from "../../network/authorizer.ts";
import { eachItem, route, type RequestContext, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { describeShareGroupOffsets } from "../../protocol/messages/share-group-offsets.ts";
import { UNRESOLVED_START_OFFSET } from "../../protocol/share-state.ts";
import { byTopicInSteps } from "../by-topic.ts";
import { partitionKey } from "../leader-queries.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";
import type { TopicIds } from "../metadata/topic-ids.ts";
import type { PartitionEnds } from "../partition-ends.ts";
import { findBacklogs, shareLag, type BacklogSources } from "../share-fetch/backlogs.ts";

interface Services extends BacklogSources {
  readonly groups: Pick<GroupCoordinator, "sharePositions">;
  readonly metadata: MetadataCache;
  readonly topicIds: TopicIds;
  readonly ends: Pick<PartitionEnds, "find">;
}

type WantedGroup = Input<typeof describeShareGroupOffsets.request>["groups"][number];
type WantedTopic = NonNullable<WantedGroup["topics"]>[number];
type GroupResult = Input<typeof describeShareGroupOffsets.response>["groups"][number];
type TopicResult = GroupResult["topics"][number];
type PartitionResult = TopicResult["partitions"][number];

const LAG_FROM = 1;
const UNKNOWN_LAG = -1;
/** As in Kafka, these mean only that the group has no offsets. */
const NO_SUCH_GROUP: readonly ErrorCode[] = [ErrorCode.GROUP_ID_NOT_FOUND, ErrorCode.INVALID_GROUP_ID];

/**
 * DescribeShareGroupOffsets, versions 0 to 1. A partition whose leader does not respond has its stored start offset and no lag,
 * whereas Kafka gives it an error. Source: KafkaApis.handleDescribeShareGroupOffsetsRequest at 4.4.0.
 */
export function describeShareGroupOffsetsRoute(services: Services): Route {
  const { groups, metadata, topicIds, ends } = services;
  const requires = eachItem(describeShareGroupOffsets, {
    items: "groups",
    results: "groups",
    actionOf: ({ groupId }) => onGroup("Describe", groupId),
  });
  return route(describeShareGroupOffsets, requires, async (request, context) => {
    // The lookup also reveals the states that belong to an earlier topic of the same name.
    await topicIds.prefetchAll(metadata);
    return { groups: await context.pace.map(request.groups, (wanted) => describeGroup(wanted, context), 1) };
  });

  async function describeGroup({ groupId, topics }: WantedGroup, context: RequestContext): Promise<GroupResult> {
    const { pace } = context;
    const found = groups.sharePositions(groupId);
    if ("error" in found && !NO_SUCH_GROUP.includes(found.error))
      return { groupId, errorCode: found.error, topics: [] };
    const isVisible = ({ topic }: SharePosition): boolean =>
      metadata.hasTopic(topic) && isAuthorized(context, onTopic("Describe", topic));
    const positions = "error" in found ? [] : await pace.filter(found, isVisible);
    const results = await resultsOf(positions, context);
    const describeTopic = async ({ topicName, partitions }: WantedTopic): Promise<TopicResult> => {
      const isAllowed = permits(context, describeShareGroupOffsets, onTopic("Describe", topicName));
      const errorCode = isAllowed ? ErrorCode.NONE : ErrorCode.TOPIC_AUTHORIZATION_FAILED;
      const resultOf = (partition: number): PartitionResult =>
        results.get(partitionKey({ topic: topicName, partition })) ?? withoutState(partition, errorCode);
      const topicId = isAllowed ? topicIds.cachedIdOf(topicName) : undefined;
      return { topicName, topicId: topicId ?? ZERO_UUID, partitions: await pace.map(partitions, resultOf) };
    };
    const wanted = topics ?? (await topicsOf(positions, context));
    return { groupId, errorCode: ErrorCode.NONE, topics: await pace.map(wanted, describeTopic, 1) };
  }

  /** By `partitionKey`. */
  async function resultsOf(
    positions: readonly SharePosition[],
    { pace, apiVersion }: RequestContext,
  ): Promise<Map<string, PartitionResult>> {
    const needLag = apiVersion < LAG_FROM ? [] : positions.filter(({ startOffset }) => startOffset >= 0);
    const partitions = needLag.flatMap(({ topic, partition }) => metadata.partition(topic, partition) ?? []);
    const [endOffsets, backlogs] = await Promise.all([ends.find(partitions), findBacklogs(services, positions)]);
    const results = new Map<string, PartitionResult>();
    await pace.map(positions, (position) => {
      const { partition, leaderEpoch, redeliveries, dropped, deadLetters } = position;
      const key = partitionKey(position);
      const backlog = backlogs.get(position);
      results.set(key, {
        partitionIndex: partition,
        startOffset: (backlog ?? position).startOffset,
        leaderEpoch: Math.max(0, leaderEpoch),
        lag: shareLag(backlog, endOffsets.get(key)) ?? UNKNOWN_LAG,
        redeliveries,
        dropped,
        deadLetters,
        storedStartOffset: position.isStored ? position.startOffset : UNRESOLVED_START_OFFSET,
        errorCode: ErrorCode.NONE,
      });
    });
    return results;
  }
}

async function topicsOf(positions: readonly SharePosition[], { pace }: RequestContext): Promise<WantedTopic[]> {
  const topics = await pace.run(byTopicInSteps(positions, ({ partition }) => partition));
  return topics.map(({ name, partitions }) => ({ topicName: name, partitions }));
}

function withoutState(partitionIndex: number, errorCode: ErrorCode): PartitionResult {
  return { partitionIndex, startOffset: UNRESOLVED_START_OFFSET, leaderEpoch: 0, errorCode };
}
