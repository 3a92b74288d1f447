import type { Input } from "../../../codec/schema.ts";
import { WAITING_ITEMS_MAX } from "../../../host/scheduler/pace.ts";
import type { Long } from "../../../lib/bytes/long.ts";
import { isBlank } from "../../log/files/condition.ts";
import { partitionName } from "../../log/files/names.ts";
import { onTopic, orAsBroker } from "../../network/authorizer.ts";
import { eachItem, route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { BLANK_LOG_TIMESTAMP, isInService } from "../../protocol/extensions.ts";
import { listOffsets, type listOffsetsResponse } from "../../protocol/messages/list-offsets.ts";
import { seesGaps } from "../../protocol/tool-client-ids.ts";
import { witnessOf } from "../../replication/after-loss.ts";
import type { Partition } from "../../replication/partition.ts";
import { committedBound, hidesGaps, type ReadBound } from "../../replication/read-bound.ts";
import type { ReplicaManager } from "../../replication/replica-manager.ts";
import type { EndSampler } from "../histories/end-sampler.ts";
import { waitingRecord } from "../histories/waiting-record.ts";

const LATEST = -1;
const EARLIEST = -2;
const MAX_TIMESTAMP = -3;
const EARLIEST_LOCAL = -4;
const LATEST_TIERED = -5;
const EARLIEST_PENDING_UPLOAD = -6;

const CONSUMER = -1;
const DEBUGGING = -2;
const READ_COMMITTED = 1;
/** Older clients get LEADER_NOT_AVAILABLE instead of OFFSET_NOT_AVAILABLE. */
const OFFSET_NOT_AVAILABLE_FROM = 5;
const TAGGED_FROM = 6;
const SAMPLE_ITEMS = 0.25;

type PartitionResult = Input<typeof listOffsetsResponse>["topics"][number]["partitions"][number];

/**
 * ListOffsets, versions 0 to 11. Finds the earliest or latest offset, the offset for a timestamp, or (from version 7)
 * that of the largest timestamp. Without remote storage, the earliest local offset of version 8 is the earliest offset,
 * and there is neither a tiered offset (version 9) nor one that waits for its upload (version 11).
 * Source: KafkaApis.handleListOffsetRequest, Partition.fetchOffsetForTimestamp.
 */
export function listOffsetsRoute(replicas: ReplicaManager, ends: Pick<EndSampler, "samplesOf" | "waitedMs">): Route {
  return route(
    listOffsets,
    eachItem(listOffsets, {
      items: "topics",
      results: "topics",
      actionOf: ({ name }, { replicaId }) =>
        replicaId === CONSUMER ? onTopic("Describe", name) : orAsBroker(onTopic("Describe", name)),
    }),
    async (request, context) => {
      const fromConsumer = request.replicaId === CONSUMER;
      const view = { readsCommitted: request.isolationLevel === READ_COMMITTED, seesGaps: seesGaps(context.clientId) };
      const bound = fromConsumer ? committedBound(view) : "end";
      const leaderOnly = request.replicaId !== DEBUGGING;
      const { pace, repeated } = context;

      const resultOf = async (
        topic: string,
        requested: (typeof request.topics)[number]["partitions"][number],
      ): Promise<PartitionResult> => {
        const { partitionIndex, currentLeaderEpoch, timestamp, maxNumOffsets, waitingFrom } = requested;
        const failed = (errorCode: number): PartitionResult => ({
          partitionIndex,
          errorCode,
          oldStyleOffsets: [],
          timestamp: -1,
          offset: -1,
          leaderEpoch: -1,
        });
        if (repeated?.has(requested) === true && context.apiVersion > 0) return failed(ErrorCode.INVALID_REQUEST);
        const partition = replicas.find(topic, partitionIndex);
        // A repair that cannot tell its log's end yet may still wait for consent.
        const unread = (errorCode: number): PartitionResult => ({
          ...failed(errorCode),
          ...(!leaderOnly && consentFieldsOf(replicas, partitionName(topic, partitionIndex), context.apiVersion)),
        });
        if (typeof partition === "number") return unread(partition);
        // Damaged replicas are stopped, and still ask each other once they know what they have.
        // While a repair changes the files, the closed log still ends at its first corrupt batch.
        const knowsItsEnd = partition.log.isOpen && partition.log.damage?.isSalvaged !== false;
        // A sound replica that has had no role yet would be taken for a damaged one.
        const isAskedWhileStopped = !leaderOnly && !partition.isRunning && knowsItsEnd;
        const isStarting = !isInService(partition.leaderEpoch) && !replicas.repairs.has(partition.log.name);
        const error =
          isAskedWhileStopped && !isStarting ? ErrorCode.NONE : partition.check({ currentLeaderEpoch, leaderOnly });
        if (error !== ErrorCode.NONE) return unread(error);
        if (context.apiVersion === 0) {
          const offsets = await segmentStarts(partition, timestamp, maxNumOffsets, bound);
          return { ...failed(ErrorCode.NONE), oldStyleOffsets: offsets };
        }
        const found = await lookUp(partition, timestamp, bound, fromConsumer);
        if (partition.log.failure !== undefined) return failed(ErrorCode.KAFKA_STORAGE_ERROR);
        if (found === "not available")
          return failed(
            context.apiVersion >= OFFSET_NOT_AVAILABLE_FROM
              ? ErrorCode.OFFSET_NOT_AVAILABLE
              : ErrorCode.LEADER_NOT_AVAILABLE,
          );
        const result = { ...failed(ErrorCode.NONE), ...found };
        if (!leaderOnly && timestamp === LATEST)
          return { ...result, ...(await conditionOf(replicas, partition, context.apiVersion)) };
        const waiting = waitingFrom < 0 ? undefined : await waitingRecord(partition, waitingFrom, ends);
        if (waiting !== undefined) return { ...result, waitingOffset: waiting.offset, waitedMs: waiting.waitedMs };
        if (!request.wantsEndHistory) return result;
        const endHistory = ends.samplesOf(partition);
        pace.spend(endHistory.length * SAMPLE_ITEMS);
        return { ...result, endHistory };
      };

      const topics = await pace.map(
        request.topics,
        async (topic) => ({
          name: topic.name,
          partitions: await pace.map(
            topic.partitions,
            (requested) => resultOf(topic.name, requested),
            WAITING_ITEMS_MAX,
          ),
        }),
        WAITING_ITEMS_MAX,
      );
      return { topics };
    },
  );
}

/** What repairs and `recover` need to know of a replica, beside its end. */
async function conditionOf(
  replicas: ReplicaManager,
  { log }: Partition,
  apiVersion: number,
): Promise<Partial<PartitionResult>> {
  const timestamp = isBlank(log) ? BLANK_LOG_TIMESTAMP : -1;
  if (apiVersion < TAGGED_FROM) return { timestamp };
  const { timeMs: witnessedMs = -1 } = await witnessOf(log);
  return { timestamp, witnessedMs, ...consentFieldsOf(replicas, log.name, apiVersion) };
}

function consentFieldsOf({ repairs }: ReplicaManager, name: string, apiVersion: number): Partial<PartitionResult> {
  return apiVersion < TAGGED_FROM ? {} : { readsLosses: true, awaitsConsent: repairs.awaitsConsent(name) };
}

type Found = Pick<PartitionResult, "timestamp" | "offset" | "leaderEpoch">;

/**
 * Returns offset -1 if nothing matches, and "not available" while a new leader's high watermark is below the start of
 * its epoch.
 */
async function lookUp(
  partition: Partition,
  timestamp: Long,
  bound: ReadBound,
  fromConsumer: boolean,
): Promise<Found | "not available"> {
  const { log, epochStartOffset } = partition;
  const lagging = fromConsumer && epochStartOffset !== undefined && epochStartOffset > log.highWatermark;
  switch (timestamp) {
    case LATEST:
      return lagging
        ? "not available"
        : { timestamp: -1, offset: partition.boundOf(bound), leaderEpoch: partition.leaderEpoch };
    case EARLIEST:
    case EARLIEST_LOCAL:
      return { timestamp: -1, offset: log.startOffset, leaderEpoch: log.startEpoch ?? -1 };
    case LATEST_TIERED:
    case EARLIEST_PENDING_UPLOAD:
      return { timestamp: -1, offset: -1, leaderEpoch: -1 };
    default: {
      const view = hidesGaps(bound) ? "hidesGaps" : "showsGaps";
      const found = await (timestamp === MAX_TIMESTAMP
        ? log.offsetOfMaxTimestamp(view)
        : log.offsetForTimestamp(timestamp, view));
      if (found !== undefined && found.offset < partition.boundOf(bound))
        return { timestamp: found.timestamp, offset: found.offset, leaderEpoch: found.leaderEpoch ?? -1 };
      return lagging ? "not available" : { timestamp: -1, offset: -1, leaderEpoch: -1 };
    }
  }
}

async function segmentStarts(
  partition: Partition,
  timestamp: Long,
  countMax: number,
  bound: ReadBound,
): Promise<number[]> {
  const offsets = await partition.log.segmentOffsetsBefore(timestamp, countMax);
  const end = partition.boundOf(bound);
  return offsets.some((offset) => offset > end) ? [end, ...offsets.filter((offset) => offset < end)] : offsets;
}
