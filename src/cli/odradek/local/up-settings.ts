import { appendFile } from "node:fs/promises";
import process from "node:process";
import { Option } from "commander";
import { openCluster } from "../../../run/local-cluster/cluster-directory.ts";
import type { Cluster } from "../../../run/local-cluster/cluster.ts";
import { checkSettingKey } from "../../../run/local-cluster/kit/options.ts";
import { USER_FILE_BYTES_MAX } from "../../../host/disk.ts";
import { realDisk } from "../../../host/real/disk.ts";
import { loadBrokerConfig } from "../../../kafka/config/load.ts";
import { brokerKeys } from "../../../kafka/config/broker-keys.ts";
import { ConfigReading } from "../../../lib/config/read.ts";
import { UsageError } from "../../../lib/error.ts";
import {
  decodeProperties,
  formatProperties,
  mergeProperties,
  type Properties,
  type Property,
} from "../../../lib/java/properties.ts";

const FLAG = "--set";
/** One value for all nodes would leave a cluster that cannot start. */
const KEY_OF_ONE_NODE =
  /^(?:(?:broker|node)\.id|(?:advertised\.)?(?:listeners|port)|log\.dirs?|odradek\.metrics\.port)$/;

export function settingOption(): Option {
  const help = "write a broker config into each node's server.properties; repeatable";
  return new Option(`${FLAG} <key=value>`, help).argParser((text, earlier: readonly string[] | undefined) => [
    ...(earlier ?? []),
    text,
  ]);
}

/** Throws ERR_USAGE or ERR_CONFIG. */
export function parseSettings(texts: readonly string[]): Properties {
  const settings = new Map(texts.map(parseSetting).map((setting) => [setting.key, setting]));
  // A wrong value is refused before a new cluster's files are written. That of a config provider is not known yet.
  const literal = new Map([...settings].filter(([, { value }]) => !value.includes("${")));
  const keys = Object.fromEntries(Object.entries(brokerKeys).filter(([key]) => literal.has(key)));
  new ConfigReading(keys, literal, { origin: FLAG, accepts: () => true }).throwIfInvalid();
  return settings;
}

function parseSetting(text: string): Property {
  const equals = text.indexOf("=");
  if (equals < 1) throw new UsageError(`${FLAG}: expected key=value, such as auto.create.topics.enable=false`);
  const key = text.slice(0, equals);
  checkSettingKey(FLAG, key);
  if (KEY_OF_ONE_NODE.test(key))
    throw new UsageError(`${FLAG}: ${key} differs between nodes: edit each node's server.properties instead`);
  if (key === "zookeeper.connect")
    throw new UsageError(`${FLAG}: ${key} names this cluster's own members, and its data belongs to them`);
  return { key, value: text.slice(equals + 1), origin: FLAG, line: undefined };
}

/** Appends the settings that a node's file lacks. If any broker would refuse them, it throws and changes nothing. */
export async function withSettings(cluster: Cluster, settings: Properties): Promise<Cluster> {
  if (settings.size === 0) return cluster;
  const paths = cluster.nodes.map(({ serverProperties }) => serverProperties);
  for (const path of paths)
    await loadBrokerConfig(realDisk, path, [], process.env, (stored) => mergeProperties(stored, settings));
  for (const path of paths) {
    const stored = decodeProperties(await realDisk.readFile(path, USER_FILE_BYTES_MAX), path);
    const changed = [...settings.values()].filter(({ key, value }) => stored.get(key)?.value !== value);
    if (changed.length > 0)
      await appendFile(path, `\n${formatProperties(changed.map(({ key, value }) => [key, value]))}`);
  }
  return openCluster(cluster.directory, {});
}
