import { groupByLeader, type LeaderGroup } from "../../kafka/client/by-leader.ts";
import type { PartitionFetchResult } from "../../kafka/client/fetch/fetch-partition.ts";
import { buildFetch, byTopicId, readFetch, type FetchWanted } from "../../kafka/client/fetch/fetch-request.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { fetch } from "../../kafka/protocol/messages/fetch.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { wholeBatchSize } from "../../kafka/records/batch.ts";
import { must } from "../../lib/assert.ts";
import { Slots } from "../../lib/async/slots.ts";
import { batchesOf } from "../../lib/collections/lists.ts";
import { ignoreOperational } from "../../lib/error.ts";
import { LANES, type Transfer } from "./transfer.ts";

export interface SharedFetch<T> {
  readonly readCommitted: boolean;
  readonly offsetOf: (item: T) => number;
  /** An estimate, by which the partitions are spread over requests. Default: so little that it does not matter. */
  readonly bytesOf?: (item: T) => number;
  /** Asks for no more than the estimate, unless the first batch turns out to be larger. */
  readonly stopsAtEstimate?: boolean;
  /** Gets at least one whole batch, unless the offset is out of range. The bytes are valid until it has finished. */
  readonly visit: (item: T, fetched: PartitionFetchResult) => Promise<void> | void;
}

type Wanted<T> = FetchWanted & { readonly item: T };

const VISITS_AT_ONCE = 4;
/** How a partition's limit grows after a response without its first batch. */
const GROWTH_FACTOR = 8;

/**
 * Fetches once from each partition, in requests that a leader's partitions share. Each lane holds one response at a time.
 * A partition is not visited if it has an error, has nothing to read, or would have a request to itself. The caller reads
 * those with `fetchPartition`, which follows leaders and reports errors.
 */
export async function fetchShared<T extends Pick<FetchWanted, "topic" | "partition" | "topicId">>(
  transfer: Transfer,
  items: readonly T[],
  shared: SharedFetch<T>,
): Promise<void> {
  const { offsetOf, bytesOf = () => 0, stopsAtEstimate = false } = shared;
  const { admin, requestBytes } = transfer;
  const groups = groupByLeader(admin.client, items, { bytesOf, bytesMax: requestBytes });
  const unreachable = new Set([-1]);
  const worthSharing = groups.filter((group) => group.items.length > 1);
  const fetchFrom = async (leader: number, wanted: Wanted<T>[], channel: string): Promise<Wanted<T>[]> => {
    if (unreachable.has(leader)) return [];
    const rest = await fetchAndVisit(transfer, { leader, items: wanted }, shared, channel);
    if (rest === undefined) unreachable.add(leader);
    return rest ?? [];
  };
  const underestimated: LeaderGroup<Wanted<T>>[] = [];
  await transfer.inLanes(worthSharing, async ({ leader, items: led }, channel) => {
    const wanted = led.map((item): Wanted<T> => {
      const bytesMax = stopsAtEstimate ? bytesOf(item) : requestBytes;
      const { topic, partition, topicId } = item;
      return { item, topic, partition, topicId, offset: offsetOf(item), bytesMax };
    });
    const rest = await fetchFrom(leader, wanted, channel);
    if (rest.length > 0) underestimated.push({ leader, items: rest });
  });
  await transfer.inLanes(spreadOverLanes(underestimated), async ({ leader, items: rest }, channel) => {
    for (let wanted = rest; wanted.length > 0;) wanted = await fetchFrom(leader, wanted, channel);
  });
}

function spreadOverLanes<T>(groups: readonly LeaderGroup<T>[]): LeaderGroup<T>[] {
  const lanesEach = Math.max(1, Math.floor(LANES / groups.length));
  return groups.flatMap(({ leader, items }) =>
    Array.from(batchesOf(items, Math.ceil(items.length / lanesEach)), (part) => ({ leader, items: part })),
  );
}

/** Returns the partitions that found no room in the response, or undefined if the request failed. */
async function fetchAndVisit<T>(
  { admin: { client }, requestBytes }: Transfer,
  { leader, items: wanted }: LeaderGroup<Wanted<T>>,
  { readCommitted, visit }: SharedFetch<T>,
  channel: string,
): Promise<Wanted<T>[] | undefined> {
  const epochOf = (at: TopicPartition): number => client.partition(at)?.leaderEpoch ?? -1;
  const { topicIds, versions } = byTopicId(wanted);
  const query = { wanted, topicIds, readCommitted, responseBytesMax: requestBytes };
  const [request, epochs] = [buildFetch(query, epochOf), wanted.map(epochOf)];
  const sending = client.send(leader, fetch, () => request, { channel, versions });
  const response = (await sending.catch(ignoreOperational))?.response;
  if (response?.errorCode !== ErrorCode.NONE) return undefined;
  const results = readFetch(query, response);
  const frame = results.find((result) => result !== undefined && result.bytes.length > 0)?.bytes;

  const rest: Wanted<T>[] = [];
  const visits: Promise<void>[] = [];
  const slots = new Slots(VISITS_AT_ONCE);
  for (const [index, one] of wanted.entries()) {
    const result = results[index];
    if (result === undefined) continue;
    const { errorCode: code, bytes, aborted = [], lastStableOffset } = result;
    const hasBatch = code === ErrorCode.NONE && wholeBatchSize(bytes, 0, bytes.length) > 0;
    if (hasBatch || code === ErrorCode.OFFSET_OUT_OF_RANGE) {
      const leaderEpoch = must(epochs[index], "the leader's epoch");
      const fetched = { bytes: hasBatch ? bytes : undefined, aborted, lastStableOffset, leaderEpoch };
      visits.push(slots.run(async () => visit(one.item, fetched)));
    } else if (code === ErrorCode.NONE)
      rest.push({ ...one, bytesMax: Math.min(requestBytes, GROWTH_FACTOR * one.bytesMax) });
  }
  // After a failure, no visit may still be writing when the caller gives up the directory's lock.
  await Promise.allSettled(visits);
  await Promise.all(visits);
  if (frame !== undefined) client.host.buffers.release(frame);
  // Under a quota, Apache 2.7.1 empties a large response every time, so the partitions are then read one by one.
  return visits.length > 0 ? rest : [];
}
