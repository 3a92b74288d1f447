import { ClusterAdmin, outcomeText } from "../../kafka/client/cluster-admin.ts";
import { brokerError, type KafkaClient } from "../../kafka/client/kafka-client.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { must } from "../../lib/assert.ts";
import { OperationalError } from "../../lib/error.ts";

export interface TopicOptions {
  readonly topic: string;
  /** For a new topic. By default the number of live brokers, up to 3. */
  readonly replicationFactor?: number | undefined;
}

/** Room for the largest schema after JSON has escaped it. */
const BATCH_BYTES_MAX = 8 * 1024 * 1024;

/** Creates the topic unless it exists. Throws ERR_REGISTRY_TOPIC if it could lose or reorder schemas. */
export async function prepareTopic(client: KafkaClient, options: TopicOptions): Promise<void> {
  const { topic } = options;
  const admin = new ClusterAdmin(client);
  const { partitions, entries } = await client.retry({ again: () => false }, async () => {
    const metadata = await client.metadata([topic]);
    const described = must(metadata.topics[0], `the metadata of ${topic}`);
    if (described.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
      await create(admin, topic, options.replicationFactor ?? Math.min(3, metadata.brokers.length));
    if (described.errorCode !== ErrorCode.NONE) throw brokerError(`failed to find topic ${topic}`, described.errorCode);
    const [result] = await admin.describeConfigs([{ type: "topic", name: topic }], { synonyms: false });
    const config = must(result, `the config of ${topic}`);
    if (config.code !== ErrorCode.NONE) throw brokerError(`failed to read the config of ${topic}`, config.code);
    return { partitions: described.partitions.length, entries: config.entries };
  });
  if (partitions !== 1)
    throw new OperationalError(
      "ERR_REGISTRY_TOPIC",
      `topic ${topic} has ${partitions} partitions, and the registry needs exactly one: delete it if it holds no schemas`,
    );
  const policy = entries.find(({ name }) => name === "cleanup.policy")?.value;
  if (policy !== "compact")
    throw new OperationalError(
      "ERR_REGISTRY_TOPIC",
      `topic ${topic} has cleanup.policy=${policy}, which would delete schemas: set it to compact, or let a restore finish`,
    );
}

async function create(admin: ClusterAdmin, name: string, replicationFactor: number): Promise<void> {
  const configs = new Map([
    ["cleanup.policy", "compact"],
    ["min.insync.replicas", replicationFactor >= 3 ? "2" : "1"],
    ["unclean.leader.election.enable", "false"],
    ["max.message.bytes", String(BATCH_BYTES_MAX)],
  ]);
  const outcome = await admin.createTopic({ name, partitions: 1, replicationFactor, configs });
  if (outcome.code !== ErrorCode.NONE && outcome.code !== ErrorCode.TOPIC_ALREADY_EXISTS)
    throw brokerError(`failed to create topic ${name}`, outcome.code, outcomeText(outcome));
}
