import { isLaterApiVersion } from "../../../kafka/config/api-version.ts";
import { isTopicKey, topicKeys } from "../../../kafka/config/topic-config.ts";
import { DeadLetterConfig } from "../../../kafka/protocol/dead-letters.ts";
import { refusalOf, type ConfigTable } from "../../../lib/config/key.ts";
import type { Property } from "../../../lib/java/properties.ts";
import type { Engine } from "../cluster-file/spec.ts";
import { BRIDGE, isOlderLine, lineOf } from "../kraft/versions.ts";
import { error, warning, type EngineProblem } from "./problem.ts";
import { PROTECTED_CONFIG } from "../../../kafka/protocol/extensions.ts";
import { saysProtected } from "../../../kafka/config/protection.ts";

/**
 * Apache starts with a config that is newer than its release, in a file or in a znode, and ignores it. But it checks all
 * of a topic's configs when one of them changes. Source: LogConfig.fromProps and LogConfig.validate of Kafka 2.7.1.
 */

/** For a setting that this version of Apache Kafka does not have yet. */
export function newerThanApache(table: ConfigTable, { key }: Property, version: string): EngineProblem | undefined {
  const since = Object.hasOwn(table, key) ? table[key]?.since : undefined;
  return since !== undefined && isOlderLine(version, since)
    ? warning(`Apache Kafka ${version} ignores this, because it is a config of ${since} and later`)
    : undefined;
}

/** Kafka 3.9 has no share groups, but checks these settings, and more strictly than Kafka 4. Source: the ConfigDef of 3.9.2. */
const BRIDGE_RANGES = new Map([
  ["group.share.record.lock.duration.ms", { min: 1000, max: 60_000 }],
  ["group.share.max.size", { min: 10, max: 1000 }],
]);

export function outOfBridgeRange({ key, value }: Property, version: string): EngineProblem | undefined {
  const range = BRIDGE_RANGES.get(key);
  if (range === undefined || lineOf(version) !== BRIDGE) return undefined;
  if (range.min <= Number(value) && Number(value) <= range.max) return undefined;
  return error(
    `Apache Kafka ${version} would not start, because it allows only ${range.min} to ${range.max}: ` +
      "remove this until the cluster runs Kafka 4",
  );
}

/** For a topic's own config, in a cluster that changes to this engine. */
export function laterTopicConfig(
  topic: string,
  property: Property,
  engine: Engine,
  version: string,
): EngineProblem | undefined {
  const { key, value } = property;
  if (engine === "odradek") {
    // Apache hides the value of a config that it does not know.
    const refusal = isTopicKey(key) && value !== "" ? refusalOf(topicKeys[key], value) : undefined;
    return refusal === undefined ? undefined : error(`Odradek refuses this: ${refusal}`);
  }
  if (key === PROTECTED_CONFIG && saysProtected(value))
    return warning("Apache Kafka does not protect the topic, and drops this when it changes the topic's configs");
  if (key === "message.format.version" && isLaterApiVersion(value) && isOlderLine(version, value))
    return error(`Apache Kafka ${version} would not start with this: odradek topics alter ${topic} --unset ${key}`);
  const ignored = newerThanApache(topicKeys, property, version);
  if (ignored !== undefined && key === DeadLetterConfig.groupEnable)
    return warning(
      `${ignored.message}. Keep it if the cluster is to move on to Kafka 4.4, which writes no dead letters without it. ` +
        "Until then, Apache refuses to change or throttle the topic",
    );
  return (
    ignored &&
    warning(
      `${ignored.message}. It also refuses to change or throttle the topic until this is removed: ` +
        `odradek topics alter ${topic} --unset ${key}`,
    )
  );
}
