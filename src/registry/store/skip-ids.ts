import type { KafkaClient } from "../../kafka/client/kafka-client.ts";
import { encodeRecord, type TextRecord } from "../core/records.ts";
import { RegistryPartition } from "./partition.ts";
import { highestIdChanges, replayUpTo } from "./replica.ts";

/** Reads the topic up to `end`. Returns the records that make each of its contexts leave out the next `count` ids. */
export async function recordsToSkipIds(
  client: KafkaClient,
  topic: string,
  end: number,
  count: number,
): Promise<TextRecord[]> {
  const state = await replayUpTo(new RegistryPartition(client, topic), end);
  const maxIds = new Map(state.contexts().map((context) => [context, state.maxId(context) + count]));
  return highestIdChanges(maxIds, "skipped ids").map(encodeRecord);
}
