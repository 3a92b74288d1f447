import { apis } from "../../../src/kafka/protocol/apis.ts";
import { DeadLetterConfig } from "../../../src/kafka/protocol/dead-letters.ts";
import { AcknowledgeType } from "../../../src/kafka/protocol/messages/share-fetch.ts";
import { wholeBatchSize } from "../../../src/kafka/records/batch.ts";
import { RecordReader } from "../../../src/kafka/records/record-reader.ts";
import { sortedList, type Conversation, type Sequence } from "./conversation.ts";
import { Group } from "./group.ts";
import { openQueue } from "./session.ts";
import { Topic } from "./topic.ts";

const { accept, release, reject } = AcknowledgeType;
const { topicName, copyRecord, groupEnable } = DeadLetterConfig;
const ENABLED = { [groupEnable]: "true" };
const BYTES_MAX = 1_000_000;

export const SCRIPTED_DEAD_LETTERS: Readonly<Record<string, Sequence>> = {
  lettersWithHeaders: (talk) => dropTwo(talk, ENABLED),
  lettersWithCopies: (talk) => dropTwo(talk, ENABLED, { copies: true }),
  lettersNotEnabled: (talk) => dropTwo(talk, {}),
  lettersWithoutPrefix: (talk) => dropTwo(talk, ENABLED, { prefix: "other." }),
  lettersToCompactedTopic: (talk) => dropTwo(talk, { ...ENABLED, "cleanup.policy": "compact" }),
  lettersTooLarge: (talk) => dropTwo(talk, { ...ENABLED, "max.message.bytes": "100" }),
  lettersToMissingTopic: (talk) => dropTwo(talk, undefined),

  async everyFieldOfGroupConfigs(talk) {
    const group = await Group.prepare(talk);
    await noteConfigs(talk);
    const loose = {
      [copyRecord]: " TRUE",
      "share.delivery.count.limit": "04",
      "consumer.assignor.offload.enable": "false",
    };
    const configs = Object.entries(loose).map(([name, value]) => ({ name, value, configOperation: 0 }));
    const resources = [{ resourceType: 32, resourceName: group.id, configs }];
    await talk.send(apis.incrementalAlterConfigs, 1, { resources, validateOnly: false });
    for (const name of ["__x", "no topic", "dlq.x"]) talk.note(`name ${name}`, await group.set(topicName, name));
    await noteConfigs(talk);
  },
};

/** One record is rejected, and one reaches the delivery limit. Without `configs`, the topic is missing. */
async function dropTwo(
  talk: Conversation,
  configs: Record<string, string> | undefined,
  { copies = false, prefix = "dlq." } = {},
) {
  const name = prefix + talk.name;
  const settings = { "share.delivery.count.limit": 2, [topicName]: name, [copyRecord]: String(copies) };
  const { group, topic, a } = await openQueue(talk, settings);
  if (configs !== undefined) await Topic.create(talk, 1, name, configs);
  await topic.produce(3);
  talk.note("fetch", await a.fetch());
  talk.note("acknowledge", await a.acknowledge([[0, 2, reject, accept, release]]));
  talk.note("fetch again", await a.fetch());
  talk.note("release again", await a.acknowledge([[2, 2, release]]));
  const lag = await talk.poll(
    () => group.lag(topic),
    (jobs) => jobs === "0",
  );
  talk.note("unfinished jobs", lag);
  talk.note("letters", sortedList(await recordsOf(talk, name)));
}

async function recordsOf(talk: Conversation, topic: string): Promise<string[]> {
  const topics = [{ topic, partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: BYTES_MAX }] }];
  const { responses } = await talk.send(apis.fetch, 12, { maxWaitMs: 0, minBytes: 0, topics, forgottenTopicsData: [] });
  const bytes = Buffer.concat(responses[0]?.partitions[0]?.records ?? []);
  const reader = new RecordReader();
  const records = [];
  for (let at = 0; at < bytes.length;) {
    const size = wholeBatchSize(bytes, at, bytes.length);
    reader.open(bytes, at, size, BYTES_MAX);
    while (reader.next())
      records.push(
        [reader.key(), reader.value(), ...reader.headers().flatMap(({ key, value }) => [key, value])]
          .map(String)
          .join(" "),
      );
    at += size;
  }
  return records;
}

/** The wording of the documentation is our own. */
async function noteConfigs(talk: Conversation): Promise<void> {
  const resources = [{ resourceType: 32, resourceName: talk.name, configurationKeys: null }];
  const { results } = await talk.send(apis.describeConfigs, 4, {
    resources,
    includeSynonyms: true,
    includeDocumentation: true,
  });
  for (const { configs, ...result } of results) {
    talk.note("describe", JSON.stringify(result));
    for (const { name, documentation, ...fields } of configs.toSorted((a, b) => a.name.localeCompare(b.name)))
      talk.note(name, JSON.stringify({ ...fields, isDocumented: documentation !== null }));
  }
}
