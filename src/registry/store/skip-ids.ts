import type { KafkaClient } from "../../kafka/client/kafka-client.ts";
import { encodeRecord, type TextRecord } from "../core/records.ts";
import { RegistryPartition } from "./partition.ts";
import { highestIdChanges, TopicReplay } from "./replica.ts";

/** Reads the topic up to `end`. Returns the records that make each of its contexts leave out the next `count` ids. */
export async function recordsToSkipIds(
  client: KafkaClient,
  topic: string,
  end: number,
  count: number,
): Promise<TextRecord[]> {
  const partition = new RegistryPartition(client, topic);
  const replay = new TopicReplay();
  replay.skipTo(await partition.start());
  while (replay.next < end) replay.apply(await partition.read(replay.next), { onSeal: () => {}, onIgnored: () => {} });
  const { state } = replay;
  const maxIds = new Map(state.contexts().map((context) => [context, state.maxId(context) + count]));
  return highestIdChanges(maxIds, "skipped ids").map(encodeRecord);
}
