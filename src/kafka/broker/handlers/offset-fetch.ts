import type { Input } from "../../../codec/schema.ts";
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
import { byTopic } from "../by-topic.ts";

export interface OffsetFetchServices {
  readonly groups: Pick<GroupCoordinator, "fetchOffsets">;
  readonly metadata: MetadataCache;
  readonly zookeeper: Pick<ZooKeeperSession, "run">;
}

type Topic = Input<typeof offsetFetchResponse>["topics"][number];
type Wanted = readonly { readonly topic: string; readonly partitions: readonly number[] }[];

/** From this version on a group error has a top-level field. Earlier versions repeat it in each partition. */
const GROUP_ERROR_FROM = 2;
/** KIP-709 */
const GROUPS_FROM = 8;

/**
 * OffsetFetch, versions 0 to 9. From version 2, null topics mean all offsets of the group; from version 8, a request
 * can name several groups. Version 0 reads from ZooKeeper on any broker, without a coordinator.
 * Source: KafkaApis.handleOffsetFetchRequest (2.7.1 and 3.8.0), KafkaZkClient.getConsumerOffset.
 */
export function offsetFetchRoute(services: OffsetFetchServices): Route {
  return route(offsetFetch, "byHandler", async (request, context) => {
    const { apiVersion } = context;
    const mayDescribe = (groupId: string): boolean => permits(context, offsetFetch, onGroup("Describe", groupId));
    const fetchOffsets = (groupId: string, wanted: Wanted | null): ReturnType<GroupCoordinator["fetchOffsets"]> => {
      if (!mayDescribe(groupId)) return { error: ErrorCode.GROUP_AUTHORIZATION_FAILED, offsets: [] };
      if (wanted === null) {
        const { error, offsets } = services.groups.fetchOffsets(groupId, null, request.requireStable);
        return { error, offsets: offsets.filter(({ topic }) => isAuthorized(context, onTopic("Describe", topic))) };
      }
      const { allowed, refused } = authorized(wanted, context);
      const { error, offsets } = services.groups.fetchOffsets(groupId, allowed, request.requireStable);
      return { error, offsets: [...offsets, ...refused] };
    };
    if (apiVersion >= GROUPS_FROM) {
      const groups = request.groups.map(({ groupId, topics }) => {
        const { error, offsets } = fetchOffsets(groupId, wantedOf(topics));
        return { groupId, topics: error === ErrorCode.NONE ? topicsOf(offsets) : [], errorCode: error };
      });
      return { topics: [], groups };
    }
    const wanted = wantedOf(request.topics);
    if (apiVersion === 0) {
      if (!mayDescribe(request.groupId))
        return { topics: topicsOf(failed(wanted ?? [], ErrorCode.GROUP_AUTHORIZATION_FAILED)), groups: [] };
      const { allowed, refused } = authorized(wanted ?? [], context);
      return { topics: topicsOf([...(await stored(request.groupId, allowed)), ...refused]), groups: [] };
    }
    const { error, offsets } = fetchOffsets(request.groupId, wanted);
    if (error === ErrorCode.NONE) return { topics: topicsOf(offsets), groups: [] };
    if (apiVersion >= GROUP_ERROR_FROM) return { topics: [], errorCode: error, groups: [] };
    return { topics: topicsOf(failed(wanted ?? [], error)), groups: [] };
  });

  function stored(group: string, wanted: Wanted): Promise<FetchedOffset[]> {
    return Promise.all(
      wanted.flatMap(({ topic, partitions }) =>
        partitions.map(async (partition) => {
          if (services.metadata.partition(topic, partition) === undefined)
            return nothing(topic, partition, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
          try {
            const offset = await services.zookeeper.run(readConsumerOffset(group, topic, partition));
            return offset === undefined
              ? nothing(topic, partition, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
              : { ...nothing(topic, partition, ErrorCode.NONE), offset };
          } catch (error) {
            if (error instanceof OperationalError) return nothing(topic, partition, ErrorCode.UNKNOWN_SERVER_ERROR);
            throw error;
          }
        }),
      ),
    );
  }
}

function wantedOf(
  topics: readonly { readonly name: string; readonly partitionIndexes: readonly number[] }[] | null,
): Wanted | null {
  return topics?.map(({ name, partitionIndexes }) => ({ topic: name, partitions: partitionIndexes })) ?? null;
}

function authorized(wanted: Wanted, context: RequestContext): { allowed: Wanted; refused: FetchedOffset[] } {
  const denied = new Set(wanted.filter(({ topic }) => !permits(context, offsetFetch, onTopic("Describe", topic))));
  return {
    allowed: wanted.filter((one) => !denied.has(one)),
    refused: failed([...denied], ErrorCode.TOPIC_AUTHORIZATION_FAILED),
  };
}

function failed(wanted: Wanted, error: ErrorCode): FetchedOffset[] {
  return wanted.flatMap(({ topic, partitions }) => partitions.map((partition) => nothing(topic, partition, error)));
}

function nothing(topic: string, partition: number, error: ErrorCode): FetchedOffset {
  return { topic, partition, offset: -1, leaderEpoch: -1, metadata: "", error };
}

function topicsOf(offsets: readonly FetchedOffset[]): Topic[] {
  return byTopic(offsets, ({ partition, offset, leaderEpoch, metadata, error }) => ({
    partitionIndex: partition,
    committedOffset: offset,
    committedLeaderEpoch: leaderEpoch,
    metadata,
    errorCode: error,
  }));
}
