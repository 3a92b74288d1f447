import type { NewTopic } from "../../../kafka/client/admin/cluster-admin.ts";
import { brokerKeys } from "../../../kafka/config/broker-keys.ts";
import { whyKeyIsIgnored } from "../../../kafka/config/keys/ignored.ts";
import { ownKeys } from "../../../kafka/config/keys/own.ts";
import { parseListenerKey } from "../../../kafka/config/listener-keys.ts";
import { isTopicKey, topicKeys } from "../../../kafka/config/topic-config.ts";
import { isProviderKey } from "../../../lib/config/providers.ts";
import { UsageError } from "../../../lib/error.ts";
import { repeated } from "../../../lib/repeated.ts";
import type { LocalClusterOptions, TopicOptions } from "../local-cluster.ts";
import { checkName, checkObject, checkOptions, checkWhole, shown, unknownName } from "./checks.ts";

/** Read by Kafka's authorizer, or set only at run time, so that the broker's own table may lack them. */
const OTHER_KEYS = [
  "super.users",
  "allow.everyone.if.no.acl.found",
  "leader.replication.throttled.rate",
  "follower.replication.throttled.rate",
  "replica.alter.log.dirs.io.max.bytes.per.second",
];

const OPTIONS = ["nodes", "directory", "inProcess", "settings", "topics", "apply", "secure", "registry"] as const;

/** Returns the topics to create. Throws ERR_USAGE, naming the option or setting. */
export function checkClusterOptions(options: LocalClusterOptions): NewTopic[] {
  checkOptions("startCluster", options, OPTIONS);
  const { settings = {}, topics = [], secure = false, registry = false } = options;
  for (const [name, value] of Object.entries({ secure, registry }))
    if (typeof value !== "boolean")
      throw new UsageError(`startCluster: ${name}: expected true or false, not ${shown(value)}`);
  if (options.apply !== undefined && typeof options.apply !== "string")
    throw new UsageError(`startCluster: apply: expected the path of a file, not ${shown(options.apply)}`);
  checkObject("startCluster: settings", settings);
  for (const key of Object.keys(settings)) checkSettingKey("startCluster", key);
  if (!Array.isArray(topics)) throw new UsageError(`startCluster: topics: expected an array, not ${shown(topics)}`);
  const wanted = topics.map((topic: string | TopicOptions) => newTopic("startCluster: topics", topic));
  const [twice] = repeated(wanted.map(({ name }) => name));
  if (twice !== undefined) throw new UsageError(`startCluster: topics: ${shown(twice)} is listed twice`);
  return wanted;
}

/** Throws ERR_USAGE unless `key` is a broker config. */
export function checkSettingKey(where: string, key: string): void {
  const keys = [...Object.keys(brokerKeys), ...Object.keys(ownKeys), ...OTHER_KEYS];
  if (keys.includes(key) || parseListenerKey(key) !== undefined || isProviderKey(key)) return;
  if (whyKeyIsIgnored(key) !== undefined || key.startsWith("sasl.oauthbearer.")) return;
  if (isTopicKey(key))
    throw new UsageError(`${where}: setting ${shown(key)} is a topic config: put it in the config of a topic`);
  throw unknownName(`${where}: unknown setting`, key, keys, "see docs/reference/config.md for the broker configs");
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
      "see docs/reference/config.md",
    );
  const configs = new Map(Object.entries(config).map(([key, value]) => [key, String(value)]));
  return { name, partitions, replicationFactor, configs };
}
