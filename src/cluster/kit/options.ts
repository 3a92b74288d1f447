import type { NewTopic } from "../../kafka/client/cluster-admin.ts";
import { brokerKeys } from "../../kafka/config/broker-keys.ts";
import { ownKeys } from "../../kafka/config/keys/own.ts";
import { parseListenerKey } from "../../kafka/config/listener-keys.ts";
import { isTopicKey, topicKeys } from "../../kafka/config/topic-config.ts";
import { isProviderKey } from "../../lib/config/providers.ts";
import { UsageError } from "../../lib/error.ts";
import { repeated } from "../../lib/repeated.ts";
import type { LocalClusterOptions, TopicOptions } from "../local-cluster.ts";
import { checkName, checkObject, checkOptions, checkWhole, meantName, shown, unknownName } from "./checks.ts";

/** Broker configs of later Kafka versions, alone or by prefix. A broker ignores them with a warning. */
const LATER_KEYS = `
  process.roles node.id controller.listener.names controller.quorum. broker.heartbeat.interval.ms
  broker.session.timeout.ms initial.broker.registration.timeout.ms metadata.log. metadata.max. early.start.listeners
  zookeeper.metadata.migration. remote. log.local.retention. group.consumer. group.coordinator. group.share.
  group.streams. share. producer.id.expiration. transaction.partition.verification.enable
  log.message.timestamp.before.max.ms log.message.timestamp.after.max.ms log.dir.failure.timeout.ms
  log.initial.task.delay.ms compression.gzip.level compression.lz4.level compression.zstd.level sasl.oauthbearer.
  sasl.login.connect.timeout.ms sasl.login.read.timeout.ms sasl.login.retry. sasl.mechanism.controller.protocol
  sasl.server.max.receive.size ssl.allow. socket.listen.backlog.size delegation.token.secret.key
  auto.include.jmx.reporter telemetry.max.bytes max.request.partition.size.limit eligible.leader.replicas.enable
  unstable.api.versions.enable unstable.feature.versions.enable
`
  .trim()
  .split(/\s+/);

/** Read by Kafka's authorizer, or set only at run time, so that the broker's own table may lack them. */
const OTHER_KEYS = [
  "super.users",
  "allow.everyone.if.no.acl.found",
  "leader.replication.throttled.rate",
  "follower.replication.throttled.rate",
  "replica.alter.log.dirs.io.max.bytes.per.second",
];

const OPTIONS = ["nodes", "directory", "inProcess", "settings", "topics", "secure"];

/** Returns the topics to create. Throws ERR_USAGE, naming the option or setting. */
export function checkClusterOptions(options: LocalClusterOptions): NewTopic[] {
  checkObject("startCluster", options);
  // Release 0.1.0 ignored every other option, so only a misspelling is an error.
  const misspelt = Object.keys(options).find(
    (name) => !OPTIONS.includes(name) && meantName(name, OPTIONS) !== undefined,
  );
  if (misspelt !== undefined) throw unknownName("startCluster: unknown option", misspelt, OPTIONS);
  const { settings = {}, topics = [], secure = false } = options;
  if (typeof secure !== "boolean")
    throw new UsageError(`startCluster: secure: expected true or false, not ${shown(secure)}`);
  checkObject("startCluster: settings", settings);
  const keys = [...Object.keys(brokerKeys), ...Object.keys(ownKeys), ...OTHER_KEYS];
  for (const key of Object.keys(settings)) {
    if (keys.includes(key) || parseListenerKey(key) !== undefined || isProviderKey(key)) continue;
    if (LATER_KEYS.some((later) => (later.endsWith(".") ? key.startsWith(later) : key === later))) continue;
    if (isTopicKey(key))
      throw new UsageError(`startCluster: setting ${shown(key)} is a topic config: put it in the config of a topic`);
    throw unknownName("startCluster: unknown setting", key, keys, "see docs/config.md for the broker configs");
  }
  if (!Array.isArray(topics)) throw new UsageError(`startCluster: topics: expected an array, not ${shown(topics)}`);
  const wanted = topics.map((topic: string | TopicOptions) => newTopic("startCluster: topics", topic));
  const [twice] = repeated(wanted.map(({ name }) => name));
  if (twice !== undefined) throw new UsageError(`startCluster: topics: ${shown(twice)} is listed twice`);
  return wanted;
}

export function newTopic(where: string, topic: string | TopicOptions): NewTopic {
  const options = typeof topic === "string" ? { name: topic } : topic;
  checkOptions(where, options, ["name", "partitions", "replicationFactor", "config"]);
  const { name, partitions, replicationFactor, config = {} } = options;
  checkName(`${where}: name`, name);
  checkWhole(`${where}: partitions of ${name}`, partitions, 1);
  checkWhole(`${where}: replicationFactor of ${name}`, replicationFactor, 1, 254);
  checkObject(`${where}: config of ${name}`, config);
  const unknown = Object.keys(config).find((key) => !isTopicKey(key));
  if (unknown !== undefined)
    throw unknownName(
      `${where}: ${name} has the unknown config`,
      unknown,
      Object.keys(topicKeys),
      "see docs/config.md",
    );
  const configs = new Map(Object.entries(config).map(([key, value]) => [key, String(value)]));
  return { name, partitions, replicationFactor, configs };
}
