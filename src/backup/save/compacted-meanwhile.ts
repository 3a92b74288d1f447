import type { KafkaClient } from "../../kafka/client/kafka-client.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { listOffsets } from "../../kafka/protocol/messages/list-offsets.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { someOf } from "../../lib/text/wording.ts";
import type { Transfer } from "../transfer.ts";
import { orFailure } from "./attempts.ts";
import type { Work } from "./copy-partition.ts";

const LATEST = -1;

/**
 * Why partitions that were copied with gaps may lack a part of a transaction, if they may. Compaction never looks at the
 * active segment. So a record behind the cut can have replaced a copied key only if a segment has begun since.
 */
export async function compactedMeanwhile(transfer: Transfer, withGaps: readonly Work[]): Promise<string | undefined> {
  const names: string[] = [];
  await transfer.inLanes(withGaps, async (source, channel) => {
    const start = await orFailure(activeSegmentStart(transfer.admin.client, source, channel));
    if (typeof start !== "number" || start > source.end) names.push(`${source.topic}-${source.partition}`);
  });
  if (names.length === 0) return undefined;
  return `compaction may have removed records of ${someOf(names.toSorted())} before they were copied`;
}

/** Version 0 lists the log's end, and then the segments from the newest. */
async function activeSegmentStart(
  client: KafkaClient,
  at: TopicPartition,
  channel: string,
): Promise<number | undefined> {
  const partitions = [{ partitionIndex: at.partition, timestamp: LATEST, maxNumOffsets: 2 }];
  const { response } = await client.sendToLeader(
    at,
    listOffsets,
    () => ({ replicaId: -1, isolationLevel: 0, topics: [{ name: at.topic, partitions }] }),
    ({ topics }) => topics[0]?.partitions[0]?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR,
    { channel, versions: { last: 0 } },
  );
  return response.topics[0]?.partitions[0]?.oldStyleOffsets.at(-1);
}
