import type { Decoded, Input } from "../../../codec/schema.ts";
import { WAITING_ITEMS_MAX, type Pace } from "../../../host/scheduler/pace.ts";
import { OperationalError } from "../../../lib/error.ts";
import type { GroupCoordinator } from "../../coordinators/group/group-coordinator.ts";
import type { FetchedOffset } from "../../coordinators/group/types.ts";
import { isAuthorized, onGroup, onTopic, permits } from "../../network/authorizer.ts";
import { route, type RequestContext, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { offsetFetch, type offsetFetchResponse } from "../../protocol/messages/offset-fetch.ts";
import { readConsumerOffset } from "../../znodes/operations.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";
import type { TopicIds } from "../metadata/topic-ids.ts";
import { byTopicInSteps } from "../by-topic.ts";

export interface OffsetFetchServices {
  readonly groups: Pick<GroupCoordinator, "fetchOffsets">;
  readonly metadata: MetadataCache;
  readonly topicIds: Pick<TopicIds, "learn" | "nameOf" | "idOf">;
  readonly zookeeper: Pick<ZooKeeperSession, "run">;
}

type Topic = Input<typeof offsetFetchResponse>["topics"][number];
type RequestedGroup = Decoded<typeof offsetFetch.request>["groups"][number];
type FetchedGroup = Input<typeof offsetFetchResponse>["groups"][number];
type Wanted = readonly { readonly topic: string; readonly partitions: readonly number[] }[];

/** From this version on a group error has a top-level field. Earlier versions repeat it in each partition. */
const GROUP_ERROR_FROM = 2;
/** KIP-709 */
const GROUPS_FROM = 8;
const TOPIC_IDS_FROM = 10;

/**
 * OffsetFetch, versions 0 to 10; the last names topics by id.
 * From version 2, null topics mean all offsets of the group; from version 8, a request
 * can name several groups. Version 0 reads from ZooKeeper on any broker, without a coordinator.
 * Source: KafkaApis.handleOffsetFetchRequest (2.7.1 and 3.8.0), KafkaZkClient.getConsumerOffset.
 */
export function offsetFetchRoute(services: OffsetFetchServices): Route {
  return route(offsetFetch, "byHandler", async (request, context) => {
    const { apiVersion, pace } = context;
    const mayDescribe = (groupId: string): boolean => permits(context, offsetFetch, onGroup("Describe", groupId));
    const fetchOffsets = async (
      groupId: string,
      wanted: Wanted | null,
      member?: Parameters<GroupCoordinator["fetchOffsets"]>[3],
    ): Promise<ReturnType<GroupCoordinator["fetchOffsets"]>> => {
      if (!mayDescribe(groupId)) return { error: ErrorCode.GROUP_AUTHORIZATION_FAILED, offsets: [] };
      if (wanted === null) {
        const { error, offsets } = services.groups.fetchOffsets(groupId, null, request.requireStable, member);
        return {
          error,
          offsets: await pace.filter(offsets, ({ topic }) => isAuthorized(context, onTopic("Describe", topic))),
        };
      }
      const { allowed, refused } = await authorized(wanted, context);
      const { error, offsets } = services.groups.fetchOffsets(groupId, allowed, request.requireStable, member);
      return { error, offsets: offsets.concat(refused) };
    };
    const fetchByIds = async ({ groupId, topics, memberId, memberEpoch }: RequestedGroup): Promise<FetchedGroup> => {
      const { topicIds, metadata } = services;
      await topicIds.learn(topics ?? [], metadata);
      const named = await pace.map(topics ?? [], (each) => ({ ...each, name: topicIds.nameOf(each.topicId) ?? "" }));
      const wanted = wantedOf(topics && named.filter(({ name }) => name !== ""));
      const { error, offsets } = await fetchOffsets(groupId, wanted, { memberId, memberEpoch });
      if (error !== ErrorCode.NONE) return { groupId, topics: [], errorCode: error };
      const results: FetchedGroup["topics"][number][] = [];
      for (const { name, partitions } of await topicsOf(pace, offsets)) {
        const topicId = await topicIds.idOf(name);
        // Leaving out a topic that exists would make its offsets look as if they were never committed.
        if (topicId === undefined && metadata.hasTopic(name))
          return { groupId, topics: [], errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS };
        if (topicId !== undefined) results.push({ name, topicId, partitions });
        if (pace.spend(1)) await pace.pause();
      }
      for (const unknown of named.filter(({ name }) => name === "")) {
        const [topic] = await topicsOf(pace, await failed(pace, wantedOf([unknown]) ?? [], ErrorCode.UNKNOWN_TOPIC_ID));
        results.push({ name: "", topicId: unknown.topicId, partitions: topic?.partitions ?? [] });
      }
      return { groupId, topics: results };
    };
    if (apiVersion >= TOPIC_IDS_FROM) return { topics: [], groups: await pace.map(request.groups, fetchByIds, 1) };
    if (apiVersion >= GROUPS_FROM) {
      const groups = await pace.map(
        request.groups,
        async ({ groupId, topics, memberId, memberEpoch }) => {
          const { error, offsets } = await fetchOffsets(groupId, wantedOf(topics), { memberId, memberEpoch });
          return { groupId, topics: error === ErrorCode.NONE ? await topicsOf(pace, offsets) : [], errorCode: error };
        },
        1,
      );
      return { topics: [], groups };
    }
    const wanted = wantedOf(request.topics);
    const allFailed = async (error: ErrorCode) => ({
      topics: await topicsOf(pace, await failed(pace, wanted ?? [], error)),
      groups: [],
    });
    if (apiVersion === 0) {
      if (!mayDescribe(request.groupId)) return allFailed(ErrorCode.GROUP_AUTHORIZATION_FAILED);
      const { allowed, refused } = await authorized(wanted ?? [], context);
      return {
        topics: await topicsOf(pace, (await stored(pace, request.groupId, allowed)).concat(refused)),
        groups: [],
      };
    }
    const { error, offsets } = await fetchOffsets(request.groupId, wanted);
    if (error === ErrorCode.NONE) return { topics: await topicsOf(pace, offsets), groups: [] };
    return apiVersion >= GROUP_ERROR_FROM ? { topics: [], errorCode: error, groups: [] } : allFailed(error);
  });

  async function stored(pace: Pace, group: string, wanted: Wanted): Promise<FetchedOffset[]> {
    const read = async (unknown: FetchedOffset): Promise<FetchedOffset> => {
      const { topic, partition } = unknown;
      if (services.metadata.partition(topic, partition) === undefined) return unknown;
      try {
        const offset = await services.zookeeper.run(readConsumerOffset(group, topic, partition));
        return offset === undefined ? unknown : { ...nothing(topic, partition, ErrorCode.NONE), offset };
      } catch (error) {
        if (error instanceof OperationalError) return nothing(topic, partition, ErrorCode.UNKNOWN_SERVER_ERROR);
        throw error;
      }
    };
    return pace.map(await failed(pace, wanted, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION), read, WAITING_ITEMS_MAX);
  }
}

function wantedOf(
  topics: readonly { readonly name: string; readonly partitionIndexes: readonly number[] }[] | null,
): Wanted | null {
  return topics?.map(({ name, partitionIndexes }) => ({ topic: name, partitions: partitionIndexes })) ?? null;
}

async function authorized(
  wanted: Wanted,
  context: RequestContext,
): Promise<{ allowed: Wanted; refused: FetchedOffset[] }> {
  const { pace } = context;
  const allowed: Wanted[number][] = [];
  const denied: Wanted[number][] = [];
  await pace.map(wanted, (one) =>
    (permits(context, offsetFetch, onTopic("Describe", one.topic)) ? allowed : denied).push(one),
  );
  return { allowed, refused: await failed(pace, denied, ErrorCode.TOPIC_AUTHORIZATION_FAILED) };
}

function failed(pace: Pace, wanted: Wanted, error: ErrorCode): Promise<FetchedOffset[]> {
  return pace.flatMap(wanted, ({ topic, partitions }) =>
    partitions.map((partition) => nothing(topic, partition, error)),
  );
}

function nothing(topic: string, partition: number, error: ErrorCode): FetchedOffset {
  return { topic, partition, offset: -1, leaderEpoch: -1, metadata: "", error };
}

function topicsOf(pace: Pace, offsets: readonly FetchedOffset[]): Promise<Topic[]> {
  return pace.run(
    byTopicInSteps(offsets, ({ partition, offset, leaderEpoch, metadata, error }) => ({
      partitionIndex: partition,
      committedOffset: offset,
      committedLeaderEpoch: leaderEpoch,
      metadata,
      errorCode: error,
    })),
  );
}
