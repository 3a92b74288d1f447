import { ClusterAdmin, outcomeText } from "../../kafka/client/admin/cluster-admin.ts";
import { brokerError, type KafkaClient } from "../../kafka/client/kafka-client.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { must } from "../../lib/assert.ts";
import { OperationalError } from "../../lib/error.ts";

export interface TopicOptions {
  readonly topic: string;
  /** For a new topic. By default the number of live brokers, up to 3. */
  readonly replicationFactor?: number | undefined;
  /** A missing topic is no sign of lost schemas, as in a cluster that is new or that tests reset. */
  readonly mayBeNew?: boolean | undefined;
}

/** Room for the largest schema after JSON has escaped it. */
const BATCH_BYTES_MAX = 8 * 1024 * 1024;

/** Creates the topic unless it exists, and waits until it passes `checkTopic`. */
export async function prepareTopic(client: KafkaClient, options: TopicOptions): Promise<void> {
  const { topic } = options;
  const described = await client.retry({ again: () => false }, async () => {
    const { topics, brokers } = await client.metadata([topic]);
    if (topics[0]?.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) await create(client, options, brokers.length);
    return describe(client, topic);
  });
  requireSafe(topic, described);
}

/** Resolves with the topic's ID, if the brokers report one. Throws ERR_REGISTRY_TOPIC if it could lose or reorder schemas. */
export async function checkTopic(client: KafkaClient, topic: string): Promise<string | undefined> {
  const described = await describe(client, topic);
  requireSafe(topic, described);
  return described.topicId;
}

interface Described {
  readonly topicId: string | undefined;
  readonly partitions: number;
  readonly policy: string | null | undefined;
}

async function describe(client: KafkaClient, topic: string): Promise<Described> {
  const { errorCode, topicId, partitions } = must(
    (await client.metadata([topic])).topics[0],
    `the metadata of ${topic}`,
  );
  if (errorCode !== ErrorCode.NONE) throw brokerError(`failed to find topic ${topic}`, errorCode);
  const [result] = await new ClusterAdmin(client).describeConfigs([{ type: "topic", name: topic }], {
    synonyms: false,
  });
  const { code, entries } = must(result, `the config of ${topic}`);
  if (code !== ErrorCode.NONE) throw brokerError(`failed to read the config of ${topic}`, code);
  return {
    topicId,
    partitions: partitions.length,
    policy: entries.find(({ name }) => name === "cleanup.policy")?.value,
  };
}

function requireSafe(topic: string, { partitions, policy }: Described): void {
  if (partitions !== 1)
    throw new OperationalError(
      "ERR_REGISTRY_TOPIC",
      `topic ${topic} has ${partitions} partitions, and the registry needs exactly one: delete it if it holds no schemas`,
    );
  if (policy !== "compact")
    throw new OperationalError(
      "ERR_REGISTRY_TOPIC",
      `topic ${topic} has cleanup.policy=${policy}, which would delete schemas: set it to compact, or let a restore finish`,
    );
}

async function create(client: KafkaClient, options: TopicOptions, brokers: number): Promise<void> {
  const { topic: name, replicationFactor = Math.min(3, brokers), mayBeNew = false } = options;
  const configs = new Map([
    ["cleanup.policy", "compact"],
    ["min.insync.replicas", replicationFactor >= 3 ? "2" : "1"],
    ["unclean.leader.election.enable", "false"],
    ["max.message.bytes", String(BATCH_BYTES_MAX)],
  ]);
  const outcome = await new ClusterAdmin(client).createTopic({ name, partitions: 1, replicationFactor, configs });
  if (outcome.code === ErrorCode.TOPIC_ALREADY_EXISTS) return;
  if (outcome.code !== ErrorCode.NONE)
    throw brokerError(`failed to create topic ${name}`, outcome.code, outcomeText(outcome));
  if (!mayBeNew)
    client.host.log.warn(
      "The registry has created its topic, so schema ids begin at 1. " +
        "If records use ids of an earlier topic, restore that before registering anything",
      { topic: name },
    );
}
