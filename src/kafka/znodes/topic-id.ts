import { createHash } from "node:crypto";
import { must } from "../../lib/assert.ts";
import { decodeClusterId } from "./cluster.ts";
import { paths } from "./paths.ts";
import { expectCode, getData, listChildren, sendAfterSync, sendAll, setData, ZkCode, type Step } from "./requests.ts";
import { decodeTopic, encodeTopic, type TopicZnode } from "./topic.ts";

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

/** Undefined if the topic does not exist. */
export function* readTopicId(topic: string): Step<string | undefined> {
  const [ofCluster, ofTopic] = [getData(paths.clusterId), getData(paths.topic(topic))];
  const replies = yield* sendAfterSync([ofCluster, ofTopic]);
  const clusterId = decodeClusterId(expectCode(ofCluster, must(replies[0], "reply")).data);
  const { data, stat } = expectCode(ofTopic, must(replies[1], "reply"), ZkCode.NO_NODE);
  return stat && topicId(clusterId, topic, stat.czxid, decodeTopic(topic, data).rest);
}

/**
 * Writes each derived id into its topic's znode, and returns how many that were. A controller of 2.8 or later would give
 * such a topic a random id. Source: KafkaController.processTopicIds at 2.8.2.
 */
export function* storeTopicIds(): Step<number> {
  const read = getData(paths.clusterId);
  const clusterId = decodeClusterId(expectCode(read, must((yield* sendAfterSync([read]))[0], "reply")).data);
  const topics = yield* listChildren(paths.topics);
  const found = yield* sendAll(topics.map((topic) => getData(paths.topic(topic))));
  const writes = topics.flatMap((topic, index) => {
    const path = paths.topic(topic);
    const { data, stat } = expectCode(getData(path), must(found[index], "reply"), ZkCode.NO_NODE);
    if (stat === undefined) return [];
    const { partitions, rest } = decodeTopic(topic, data);
    if (rest["topic_id"] !== undefined) return [];
    const id = topicId(clusterId, topic, stat.czxid, rest);
    return setData(path, encodeTopic({ partitions, rest: { ...rest, version: 3, topic_id: id } }), stat.version);
  });
  const replies = yield* sendAll(writes);
  for (const [index, write] of writes.entries()) expectCode(write, must(replies[index], "reply"));
  return writes.length;
}
