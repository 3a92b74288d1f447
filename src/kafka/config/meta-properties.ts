import { OperationalError } from "../../lib/error.ts";
import { formatProperties, parseProperties } from "../../lib/java/properties.ts";
import { freshCommand } from "../../lib/text/fresh-command.ts";
import { shellWord } from "../../lib/text/shell-word.ts";

/**
 * The owner of a log directory, from its meta.properties. Source: core/src/main/scala/kafka/server/
 * BrokerMetadataCheckpoint.scala and KafkaServer.scala (getBrokerMetadataAndOfflineDirs, getOrGenerateBrokerId).
 */
export interface DirectoryOwner {
  readonly brokerId: number;
  /** Absent in files written by Kafka before 0.10.1. */
  readonly clusterId: string | undefined;
}

/** Throws ERR_META_PROPERTIES if the file is invalid; the caller must then treat the directory as failed. */
export function parseMetaProperties(text: string, path: string): DirectoryOwner {
  if (text.includes("\0") || text.trim() === "")
    throw new OperationalError(
      "ERR_META_PROPERTIES",
      `${path} is empty or contains zero bytes, as after a power failure or a disk fault. ` +
        "Set broker.id to the id that this broker had, and remove the file; the broker writes a new one",
    );
  const properties = parseProperties(text, path);
  const number = (key: string): number => {
    const value = properties.get(key)?.value.trim() ?? "";
    if (/^[0-9]{1,10}$/.test(value) && Number(value) <= 2_147_483_647) return Number(value);
    throw new OperationalError(
      "ERR_META_PROPERTIES",
      `${path}: ${key}=${value}: expected a whole number from 0 to 2147483647`,
    );
  };
  const version = number("version");
  if (version !== 0)
    throw new OperationalError("ERR_META_PROPERTIES", `${path}: version=${version}: only version 0 is supported`);
  return { brokerId: number("broker.id"), clusterId: properties.get("cluster.id")?.value };
}

export function formatMetaProperties(owner: DirectoryOwner): string {
  const clusterId: [string, string][] = owner.clusterId === undefined ? [] : [["cluster.id", owner.clusterId]];
  return formatProperties([["broker.id", String(owner.brokerId)], ["version", "0"], ...clusterId]);
}

/** `generate`: the id must be generated through ZooKeeper. */
export type BrokerIdentity = { readonly kind: "known"; readonly brokerId: number } | { readonly kind: "generate" };

/**
 * Determines the broker id from the log directories' owners (keyed by directory path) and the configuration. Throws
 * ERR_BROKER_ID if the directories disagree with each other, with ZooKeeper's `clusterId` (undefined if it has none) or
 * with broker.id.
 */
export function resolveBrokerId(
  owners: ReadonlyMap<string, DirectoryOwner>,
  clusterId: string | undefined,
  config: { readonly brokerId: number; readonly brokerIdGenerationEnable: boolean },
  hasProgram = false,
): BrokerIdentity {
  const [first] = owners.values();
  const found = [...owners]
    .map(
      ([path, owner]) =>
        `${path}/meta.properties belongs to broker ${owner.brokerId} of cluster ${owner.clusterId ?? "unknown"}`,
    )
    .join("; ");
  const fresh = freshStart([...owners.keys()], hasProgram);
  for (const owner of owners.values()) {
    if (owner.brokerId !== first?.brokerId || owner.clusterId !== first.clusterId) {
      throw new OperationalError(
        "ERR_BROKER_ID",
        `the log directories belong to different brokers: ${found}. Check log.dirs, and remove any directory ` +
          "copied from another broker",
      );
    }
  }
  if (first?.clusterId !== undefined && first.clusterId !== clusterId) {
    throw new OperationalError(
      "ERR_BROKER_ID",
      `${found}, but zookeeper.connect points to ` +
        `${clusterId === undefined ? "a ZooKeeper that has no cluster" : `cluster ${clusterId}`}. ` +
        "Either zookeeper.connect (with its chroot) is wrong: correct it. Or ZooKeeper has lost its data, as a dataDir " +
        "under /tmp does at a reboot: restore dataDir and dataLogDir, or run odradek recover, which rebuilds it from the " +
        "brokers' disks and keeps their records. Or, to delete all of this broker's records " +
        `and start it empty, run: find ${[...owners.keys()].map((path) => shellWord(`${path}/`)).join(" ")} -mindepth 1 -delete`,
    );
  }
  if (first !== undefined && config.brokerId >= 0 && config.brokerId !== first.brokerId) {
    throw new OperationalError(
      "ERR_BROKER_ID",
      `broker.id=${config.brokerId}, but ${found}. Correct broker.id; or, if the directory was copied from ` +
        `that broker to create a new one, ${fresh}`,
    );
  }
  if (first !== undefined) return { kind: "known", brokerId: first.brokerId };
  return config.brokerId >= 0 || !config.brokerIdGenerationEnable
    ? { kind: "known", brokerId: config.brokerId }
    : { kind: "generate" };
}

/** The node's directory, if its logs have the standard layout NODE/logs. */
export function nodeDirectoryOf(logDirectories: readonly string[]): string | undefined {
  const [only] = logDirectories;
  return logDirectories.length === 1 && only !== undefined ? /^(.+)\/logs\/?$/.exec(only)?.[1] : undefined;
}

/** Advice on reusing another broker's directories for a new broker. */
export function freshStart(logDirectories: readonly string[], hasProgram: boolean): string {
  const node = nodeDirectoryOf(logDirectories);
  return node === undefined
    ? "empty its log.dirs"
    : `empty its log.dirs. If the whole node was copied, stop its ZooKeeper member and run: ${freshCommand(node, hasProgram)}`;
}
