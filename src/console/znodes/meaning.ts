import { partitionName } from "../../admin/partitions.ts";
import { decodeBrokerRegistration } from "../../kafka/znodes/broker.ts";
import {
  decodeClusterId,
  decodeController,
  decodeControllerEpoch,
  decodeProducerIdBlock,
} from "../../kafka/znodes/cluster.ts";
import { decodeConfig, decodeConfigChange } from "../../kafka/znodes/config.ts";
import {
  decodeIsrChange,
  decodeLogDirEvent,
  decodePreferredElection,
  decodeReassignments,
} from "../../kafka/znodes/notifications.ts";
import { decodePartitionState, decodeTopic, isBeingReassigned } from "../../kafka/znodes/topic.ts";
import { formatAddress } from "../../lib/network/address.ts";
import { errorCode } from "../../lib/error.ts";
import { someOf } from "../../lib/text/wording.ts";

/** What Kafka's znodes are for. Source: core/src/main/scala/kafka/zk/ZkData.scala. */

/** The first pattern that fits names the kind. A `:name` stands for one path element, and `*` for one or more. */
const PATTERNS = [
  ["root", "/"],
  ["admin", "/admin"],
  ["deletions", "/admin/delete_topics"],
  ["deletion", "/admin/delete_topics/:topic"],
  ["preferred-election", "/admin/preferred_replica_election"],
  ["reassignment", "/admin/reassign_partitions"],
  ["brokers", "/brokers"],
  ["broker-ids", "/brokers/ids"],
  ["broker", "/brokers/ids/:broker"],
  ["broker-health", "/brokers/health-:broker-:name"],
  ["broker-moves", "/brokers/moves-:broker-:name"],
  ["broker-probe", "/brokers/probe-:broker-:name"],
  ["broker-generations", "/brokers/generations"],
  ["broker-generations", "/brokers/generations/:broker"],
  ["broker-generations", "/brokers/generations/:broker/missing"],
  ["broker-holders", "/brokers/holders"],
  ["broker-holders", "/brokers/holders/:broker"],
  ["broker-holders", "/brokers/holders/:broker/served"],
  ["replaced-servers", "/replaced-servers"],
  ["replaced-servers", "/replaced-servers/:name"],
  ["backup", "/brokers/backup"],
  ["broker-sequence", "/brokers/seqid"],
  ["topics", "/brokers/topics"],
  ["topic", "/brokers/topics/:topic"],
  ["partitions", "/brokers/topics/:topic/partitions"],
  ["partition", "/brokers/topics/:topic/partitions/:partition"],
  ["partition-state", "/brokers/topics/:topic/partitions/:partition/state"],
  ["epoch-counter", "/brokers/topics/:topic/epoch-counter"],
  ["partition-loss", "/brokers/topics/:topic/partitions/:partition/loss"],
  ["fastest-rate", "/brokers/fastest-rate"],
  ["deletion-orders", "/brokers/deletions"],
  ["deletion-orders", "/brokers/deletions/:broker"],
  ["deletion-orders", "/brokers/deletions/:broker/:name"],
  ["deleted-topics", "/brokers/deleted-topics"],
  ["deleted-topics", "/brokers/deleted-topics/:name"],
  ["cluster", "/cluster"],
  ["cluster-id", "/cluster/id"],
  ["configs", "/config"],
  ["config-changes", "/config/changes"],
  ["config-change", "/config/changes/:name"],
  ["topic-config", "/config/topics/:topic"],
  ["broker-config", "/config/brokers/:broker"],
  ["default-broker-config", "/config/brokers/<default>"],
  ["user-config", "/config/users/*"],
  ["client-config", "/config/clients/:name"],
  ["group-config", "/config/groups/:name"],
  ["config-type", "/config/:name"],
  ["consumers", "/consumers"],
  ["consumer", "/consumers/*"],
  ["controller", "/controller"],
  ["controller-epoch", "/controller_epoch"],
  ["tokens", "/delegation_token"],
  ["tokens", "/delegation_token/*"],
  ["features", "/feature"],
  ["isr-changes", "/isr_change_notification"],
  ["isr-change", "/isr_change_notification/:name"],
  ["acl-changes", "/kafka-acl-changes"],
  ["acl-changes", "/kafka-acl-changes/*"],
  ["acl-changes", "/kafka-acl-extended-changes"],
  ["acl-changes", "/kafka-acl-extended-changes/*"],
  ["acls", "/kafka-acl"],
  ["acls", "/kafka-acl/*"],
  ["acls", "/kafka-acl-extended"],
  ["acls", "/kafka-acl-extended/*"],
  ["producer-ids", "/latest_producer_id_block"],
  ["log-dir-events", "/log_dir_event_notification"],
  ["log-dir-event", "/log_dir_event_notification/:name"],
  ["zookeeper", "/zookeeper"],
  ["ensemble", "/zookeeper/config"],
  ["quotas", "/zookeeper/quota"],
  ["quotas", "/zookeeper/quota/*"],
] as const;

export type ZnodeKind = (typeof PATTERNS)[number][0];

const EXPRESSIONS = PATTERNS.map(([kind, pattern]) => {
  const source = pattern
    .replace("*", ".+")
    .replaceAll(/:(\w+)/g, (_all, name: string) =>
      name === "broker" || name === "partition" ? String.raw`(?<${name}>\d{1,10})` : `(?<${name}>[^/]+)`,
    );
  return { kind, expression: new RegExp(`^${source}$`, "s") };
});

export interface Meaning {
  readonly kind: ZnodeKind;
  /** What the path names. */
  readonly topic: string | null;
  readonly partition: number | null;
  readonly broker: number | null;
}

/** Null for a znode that neither Kafka nor ZooKeeper uses. `path` is relative to Kafka's chroot. */
export function meaningOf(path: string): Meaning | null {
  for (const { kind, expression } of EXPRESSIONS) {
    const match = expression.exec(path);
    if (match === null) continue;
    const { topic = null, partition, broker } = match.groups ?? {};
    return {
      kind,
      topic,
      partition: partition === undefined ? null : Number(partition),
      broker: broker === undefined ? null : Number(broker),
    };
  }
  return null;
}

type FactName =
  | "controller"
  | "controllerEpoch"
  | "clusterId"
  | "listener"
  | "rack"
  | "partitions"
  | "replicasOn"
  | "reassigning"
  | "leader"
  | "leaderEpoch"
  | "isr"
  | "setting"
  | "changed"
  | "topic"
  | "broker"
  | "producerIds"
  | "server";

/** One thing that a znode's data says: a text, a topic's name, or brokers. */
export interface Fact {
  readonly name: FactName;
  readonly value: string | readonly number[];
}

const FACTS_MAX = 100;

/** Null if the data is not what Kafka writes there. Secrets must have been removed from `data`. */
export function factsOf(path: string, meaning: Meaning, data: Buffer | null): Fact[] | null {
  if (data === null || data.length === 0) return [];
  try {
    return read(path, meaning, data)
      .slice(0, FACTS_MAX)
      .map(([name, value]) => ({ name, value: typeof value === "number" ? String(value) : value }));
  } catch (error) {
    if (errorCode(error) === "ERR_ZNODE") return null;
    throw error;
  }
}

type Pair = readonly [Fact["name"], Fact["value"] | number];

function read(path: string, { kind, topic, broker }: Meaning, data: Buffer): Pair[] {
  if (kind === "controller") return [["controller", [decodeController(data)]]];
  if (kind === "controller-epoch") return [["controllerEpoch", decodeControllerEpoch(data)]];
  if (kind === "cluster-id") return [["clusterId", decodeClusterId(data)]];
  if (kind === "log-dir-event") return [["broker", [decodeLogDirEvent(path, data)]]];
  if (kind === "isr-change") return [["partitions", someOf(decodeIsrChange(path, data).map(partitionName))]];
  if (kind === "preferred-election") return [["partitions", someOf(decodePreferredElection(data).map(partitionName))]];
  if (kind === "reassignment") return [["reassigning", someOf(decodeReassignments(data).map(partitionName))]];
  if (kind === "ensemble") return (data.toString().match(/^server\..*$/gm) ?? []).map((line) => ["server", line]);
  if (kind.endsWith("-config"))
    return Array.from(decodeConfig(path, data), ([key, value]) => ["setting", `${key}=${value}`]);
  if (kind === "config-change") {
    const { type, name } = decodeConfigChange(path, data);
    if (type === "topics") return [["topic", name]];
    return [type === "brokers" && /^\d+$/.test(name) ? ["broker", [Number(name)]] : ["changed", `${type}/${name}`]];
  }
  if (kind === "producer-ids") {
    const { brokerId, first, last } = decodeProducerIdBlock(data);
    return [
      ["producerIds", `${first} – ${last}`],
      ["broker", [brokerId]],
    ];
  }
  if (kind === "broker") {
    const { endpoints, rack } = decodeBrokerRegistration(broker ?? -1, data);
    const listeners = endpoints.map((at): Pair => ["listener", `${at.listenerName}://${formatAddress(at)}`]);
    return rack === null ? listeners : [...listeners, ["rack", rack]];
  }
  if (kind === "topic") {
    const partitions = [...decodeTopic(topic ?? "", data).partitions.values()];
    const moving = partitions.filter(isBeingReassigned).length;
    return [
      ["partitions", partitions.length],
      ["replicasOn", [...new Set(partitions.flatMap(({ replicas }) => replicas))].toSorted((a, b) => a - b)],
      ...(moving === 0 ? [] : [["reassigning", moving] as const]),
    ];
  }
  if (kind !== "partition-state") return [];
  const { leader, isr, leaderEpoch, controllerEpoch } = decodePartitionState(path, data, 0);
  return [
    ["leader", leader < 0 ? [] : [leader]],
    ["isr", isr],
    ["leaderEpoch", leaderEpoch],
    ["controllerEpoch", controllerEpoch],
  ];
}
