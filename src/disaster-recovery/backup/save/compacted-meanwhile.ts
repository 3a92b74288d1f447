import { partitionName } from "../../../admin/partitions.ts";
import { groupByLeader, type LeaderGroup } from "../../../kafka/client/by-leader.ts";
import { isLeaderMoving, type KafkaClient } from "../../../kafka/client/kafka-client.ts";
import { segmentStarts } from "../../../kafka/client/segment-starts.ts";
import type { TopicPartition } from "../../../kafka/protocol/topic-partition.ts";
import { someOf } from "../../../lib/text/wording.ts";
import type { Transfer } from "../transfer.ts";
import { orFailure } from "./attempts.ts";
import { mayHaveTransactions, type Work } from "./copy-partition.ts";

/**
 * Why partitions that were copied with gaps may lack a part of a transaction, if they may. Compaction never looks at the
 * active segment. So a record behind the cut can have replaced a copied key only if a segment has begun since.
 */
export async function compactedMeanwhile(transfer: Transfer, withGaps: readonly Work[]): Promise<string | undefined> {
  const { client } = transfer.admin;
  const suspects = await longerThanCut(transfer, withGaps.filter(mayHaveTransactions));
  const starts = new Map<string, number | undefined>();
  const unknown = (): Work[] => suspects.filter((source) => !starts.has(partitionName(source)));
  await client.retry({ again: () => unknown().length > 0 }, async () => {
    await transfer.inLanes(groupByLeader(client, unknown()), async (group, channel) => {
      const failure = await orFailure(addActiveSegmentStarts(client, group, channel, starts));
      if (failure instanceof Error && !client.isRetriable(failure))
        for (const source of group.items) starts.set(partitionName(source), undefined);
    });
    const moved = new Set(unknown().map(({ topic }) => topic));
    if (moved.size > 0) await orFailure(client.metadata([...moved]));
  });
  const names = suspects.filter((one) => (starts.get(partitionName(one)) ?? Infinity) > one.end).map(partitionName);
  if (names.length === 0) return undefined;
  return `compaction may have removed records of ${someOf(names.toSorted())} before they were copied`;
}

/** Kafka 4 does not list segments, but shows this. */
async function longerThanCut({ admin }: Transfer, sources: readonly Work[]): Promise<readonly Work[]> {
  if (sources.length === 0) return [];
  const ends = await orFailure(admin.cluster.offsets(sources, "latest", { retryTimeoutMs: 0 }));
  return ends instanceof Error ? sources : sources.filter(({ end }, index) => ends[index]?.offset !== end);
}

async function addActiveSegmentStarts(
  client: KafkaClient,
  group: LeaderGroup<TopicPartition>,
  channel: string,
  starts: Map<string, number | undefined>,
): Promise<void> {
  for (const one of await segmentStarts(client, group, 2, { channel }))
    if (!isLeaderMoving(one.code)) starts.set(partitionName(one), one.offsets.at(-1));
}
