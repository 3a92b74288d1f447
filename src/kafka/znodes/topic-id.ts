import { createHash } from "node:crypto";
import type { TopicZnode } from "./topic.ts";

const reserved: readonly string[] = ["AAAAAAAAAAAAAAAAAAAAAA", "AAAAAAAAAAAAAAAAAAAAAQ"];

/**
 * The topic id that clients see, as 22 characters of URL-safe base64. A `topic_id` in the topic's znode (written by 2.8
 * and later) takes precedence. Otherwise every broker derives the same id from the cluster id, the topic name and the
 * znode's czxid, so a deleted and recreated topic gets a new id. Like the ids from Uuid.randomUuid, it has the form of
 * a version 4 UUID, is not reserved and does not start with a dash.
 */
export function topicId(clusterId: string, topic: string, topicCzxid: number, rest: TopicZnode["rest"]): string {
  const given = rest["topic_id"];
  if (typeof given === "string" && /^[A-Za-z0-9_-]{21}[AQgw]$/.test(given) && !reserved.includes(given)) return given;
  for (let attempt = 0; ; attempt++) {
    const bytes = createHash("sha256")
      .update(JSON.stringify([clusterId, topic, topicCzxid, attempt]))
      .digest()
      .subarray(0, 16);
    bytes[6] = ((bytes[6] ?? 0) & 0x0f) | 0x40;
    bytes[8] = ((bytes[8] ?? 0) & 0x3f) | 0x80;
    const id = bytes.toString("base64url");
    if (!id.startsWith("-")) return id;
  }
}
