import { batchesOf } from "../../lib/collections/lists.ts";
import { ignoreOperational } from "../../lib/error.ts";
import type { TopicPartition } from "../protocol/topic-partition.ts";
import { ZNODES_AT_ONCE } from "./batches.ts";
import { readInBatches } from "./operations.ts";
import { paths } from "./paths.ts";
import { getData, listChildren, sendAll, sendOne, ZkCode, type Step, type ZkReply } from "./requests.ts";
import { decodePartitionState, decodeTopic } from "./topic.ts";

/** Which partitions a controller sends to the brokers. It skips the znodes that it can't read, and so do these steps. */

export function* listPartitions(): Step<TopicPartition[]> {
  const topics = yield* listChildren(paths.topics);
  const replies = yield* readInBatches(topics.map((topic) => getData(paths.topic(topic))));
  return topics.flatMap((topic, index) => {
    const znode = decoded(replies[index], (data) => decodeTopic(topic, data));
    return Array.from(znode?.partitions.keys() ?? [], (partition) => ({ topic, partition }));
  });
}

/** A partition is in the metadata from its first leader election until its topic is marked for deletion. */
export function* anyPartitionInMetadata(partitions: readonly TopicPartition[]): Step<boolean> {
  yield* sendOne({ op: "sync", path: paths.deleteTopics });
  // Read the deletion markers first, because a topic's own znodes are removed before its marker.
  const deleting = new Set(yield* listChildren(paths.deleteTopics));
  const kept = partitions.filter(({ topic }) => !deleting.has(topic));
  for (const batch of batchesOf(kept, ZNODES_AT_ONCE)) {
    const states = batch.map(({ topic, partition }) => paths.partitionState(topic, partition));
    const replies = yield* sendAll(states.map((path) => getData(path)));
    const hasState = (path: string, index: number): boolean =>
      decoded(replies[index], (data) => decodePartitionState(path, data, 0)) !== undefined;
    if (states.some(hasState)) return true;
  }
  return false;
}

function decoded<T>(reply: ZkReply | undefined, decode: (data: Buffer | null) => T): T | undefined {
  try {
    return reply?.code === ZkCode.OK ? decode(reply.data) : undefined;
  } catch (error) {
    return ignoreOperational(error);
  }
}
