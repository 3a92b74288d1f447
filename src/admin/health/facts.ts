import type { MemoryPressure } from "../../host/memory-pressure.ts";
import type { Saturation } from "../../host/saturation.ts";
import type { CertificateFacts, Renewer } from "../../host/tls/expiry.ts";
import type { PartitionDescription } from "../../kafka/client/admin/cluster-admin.ts";
import type { HealthReport } from "../../kafka/znodes/health.ts";
import type { Address } from "../../lib/network/address.ts";
import type { ReplacementOrder } from "../../lib/network/replacement-order.ts";
import type { MemberState } from "../../zookeeper/client/four-letter-word.ts";
import type { BackupAges } from "./backup-age.ts";
import type { SurveyGap } from "./gaps.ts";
import { memberHealth, portHealth, type Health } from "./health.ts";
import { healthLevel } from "./predicates.ts";
import type { Quorum } from "./quorum.ts";
import type { BrokerLosses } from "./recent-losses.ts";
import type { StandbyLag } from "./standby-lag.ts";
import type { DeletionFacts } from "./survey-deletions.ts";

/** What a survey finds, as plain data. */
export interface ClusterFacts {
  readonly members: readonly MemberFacts[];
  /** These are not in `members`, and have no bearing on the cluster's health. */
  readonly uncheckedMembers?: readonly UncheckedMember[];
  /** The running ensemble's server lines, or else those of the node's file. */
  readonly ensemble: readonly PeerFacts[];
  /** Those of the target. */
  readonly memberRacks?: ReadonlyMap<string, string> | undefined;
  /** Kafka's znodes; undefined if there was no session. */
  readonly registry: { readonly clusterId: string | undefined } | undefined;
  /** What the brokers report in ZooKeeper about their disks and each other. */
  readonly reports?: readonly HealthReport[] | undefined;
  /** The servers that deploy has replaced, and ordered to stay out. */
  readonly orders?: readonly ReplacementOrder[] | undefined;
  readonly deletions?: DeletionFacts | undefined;
  /** Only if the cluster expects scheduled backups. It has no bearing on the cluster's health. */
  readonly backup?: BackupAges | undefined;
  readonly isBackupZnodeMalformed?: boolean | undefined;
  /** Only until the cluster has taken over. */
  readonly standbys?: readonly StandbyLag[] | undefined;
  /** The addresses that the survey began with. */
  readonly bootstrap: readonly PortFacts[];
  /** Those that are registered or hold a replica, by ascending id. */
  readonly brokers: readonly BrokerFacts[];
  readonly clusterId: string | undefined;
  /** Under KRaft, the id of the leading controller, which is no broker's. */
  readonly controllerId: number | undefined;
  /** Only if the brokers run without ZooKeeper. There is no quorum if its leader does not respond. */
  readonly kraft?: { readonly quorum: Quorum | undefined } | undefined;
  /** Undefined if no broker responds, or if they are among the gaps. */
  readonly topics: readonly TopicFacts[] | undefined;
  readonly security?: SecurityFacts | undefined;
  /** Only in a thorough survey. */
  readonly misplacedGroups?: MisplacedGroups | undefined;
  readonly gaps?: readonly SurveyGap[];
}

/** The groups with offsets in a partition of `__consumer_offsets` that is not theirs. */
export interface MisplacedGroups {
  /** Their own partition lacks some of those offsets. */
  readonly stranded: readonly string[];
  /** Their own partition has other offsets, or was not read to its end. */
  readonly doubtful: readonly string[];
  /** Whether the whole topic was read. */
  readonly isComplete: boolean;
}

export interface PortFacts {
  readonly address: Address;
  /** The code of the error that a connection ended with, such as ECONNREFUSED; undefined if the port is open. */
  readonly error: string | undefined;
  /** With ERR_NOT_A_BROKER: the connection stayed open without a response. */
  readonly isHung?: boolean | undefined;
  /** It responded only when it was asked again, with more time. */
  readonly isBusy?: boolean | undefined;
}

export const REPLICATION_KEYS = [
  "default.replication.factor",
  "min.insync.replicas",
  "offsets.topic.replication.factor",
  "transaction.state.log.replication.factor",
  "transaction.state.log.min.isr",
] as const;

export type ReplicationKey = (typeof REPLICATION_KEYS)[number];

export type ReplicationSettings = Readonly<Partial<Record<ReplicationKey, number>>>;

/** A `server.N` line. */
export interface ServerLine {
  readonly id: number;
  readonly host: string;
  readonly quorumPort: number;
  readonly electionPort: number;
  readonly clientPort: number | undefined;
  /** Undefined for an ordinary voter. An observer has no vote, and hierarchical groups weigh theirs. */
  readonly vote?: "none" | "weighted" | undefined;
}

export interface SecurityFacts {
  /** The ports on network addresses that work without TLS, each with its service's name. */
  readonly plaintext: readonly string[];
  readonly certificates: readonly CertificateFacts[];
  readonly renewer?: Renewer | undefined;
  /** Only from a node's files: the listeners that accept unsigned tokens, and why a store could not be read. */
  readonly unsignedTokens?: readonly string[] | undefined;
  /** The OAUTHBEARER listeners that have no keys and do not ask for unsigned tokens. */
  readonly uncheckedTokens?: readonly string[] | undefined;
  readonly storeErrors?: readonly string[] | undefined;
  readonly tlsProblems?: readonly TlsProblemFacts[] | undefined;
}

/** What a handshake of a port with its own stores showed. */
export interface TlsProblemFacts {
  readonly where: string;
  /** False if only some clients refuse the certificate. */
  readonly fails: boolean;
  readonly reason: string;
  readonly action: string;
}

export interface MemberFacts {
  /** Undefined unless exactly one server line fits the address. */
  readonly id: number | undefined;
  readonly address: Address;
  readonly state: MemberState;
}

export interface UncheckedMember extends Omit<MemberFacts, "state"> {
  readonly reason: string;
}

export interface PeerFacts extends ServerLine {
  /** Only in a thorough survey. */
  readonly ports: { readonly quorum: PortFacts; readonly election: PortFacts } | undefined;
}

export interface BrokerFacts extends BrokerLosses {
  readonly id: number;
  readonly registered: boolean;
  /** The advertised address that clients are given first; undefined if the broker is known only by its replicas. */
  readonly advertised: PortFacts | undefined;
  /** Without `advertised`: the address at which the broker presumably ran. */
  readonly presumed?: PortFacts | undefined;
  readonly otherListeners: readonly PortFacts[];
  /** Null if it reports none; undefined if its configs could not be read. */
  readonly build?: string | null | undefined;
  /** inter.broker.protocol.version, if its configs could be read. */
  readonly protocol?: string | undefined;
  /** The log directories that refuse produce requests for lack of space. */
  readonly fullDirectories?: readonly string[];
  /** Set if something is near its limit. */
  readonly memory?: readonly MemoryPressure[] | undefined;
  readonly saturation?: Saturation | undefined;
  /** For a broker that is down, as the others remember it. */
  readonly rack?: string | undefined;
  /** The values in effect, and those of them that were set with kafka-configs.sh. */
  readonly settings: ReplicationSettings;
  readonly dynamicSettings: ReplicationSettings;
  /** Of those, the ones that were set for this broker, and not as the cluster's default. */
  readonly ownSettings?: ReplicationSettings;
  readonly oneReplicaPerRack?: boolean;
  /** See CREATABLE_TOPICS_CONFIG. */
  readonly creatableTopics?: readonly string[] | undefined;
}

export interface TopicFacts {
  readonly name: string;
  /** Only in a thorough survey. */
  readonly minInsyncReplicas: number | undefined;
  readonly partitions: readonly PartitionDescription[];
  /** Only if the leaders were asked: the partitions whose leader refuses to serve them. */
  readonly unserved?: readonly number[];
  /** Only in a thorough survey. */
  readonly isRetentionSuspended?: boolean;
  /** Only in a thorough survey. */
  readonly isBeingRestored?: boolean;
  /** Only in a thorough survey, and for a compacted topic: the least time for which it keeps a tombstone. */
  readonly tombstonesMs?: number | undefined;
}

export function isUp({ registered, advertised }: BrokerFacts): boolean {
  return registered && advertised !== undefined && advertised.error === undefined;
}

export function isFull({ fullDirectories = [] }: Pick<BrokerFacts, "fullDirectories">): boolean {
  return fullDirectories.length > 0;
}

/** Whether any member or broker responds. */
export function isRunning({ members, topics, gaps = [] }: ClusterFacts): boolean {
  const brokerResponds = topics !== undefined || gaps.some(({ part }) => part === "topics");
  return brokerResponds || members.some(({ state }) => state.kind === "serving" || state.kind === "waiting");
}

/** A port that this program could not get through, if that leaves it without any list of the registered brokers. */
export function hidingPort({ bootstrap, registry, controllerId }: ClusterFacts): PortFacts | undefined {
  const hasList = registry !== undefined || controllerId !== undefined;
  return hasList ? undefined : bootstrap.find((port) => portHealth(port) === "unknown");
}

export function brokerHealth({ registered, advertised }: BrokerFacts, cluster: ClusterFacts): Health {
  if (!registered) return hidingPort(cluster) === undefined ? "down" : "unknown";
  return advertised === undefined ? "down" : portHealth(advertised);
}

export function clusterHealth(cluster: ClusterFacts): Health {
  const { members, bootstrap, brokers, controllerId, topics, kraft, gaps = [] } = cluster;
  const lacksPartitions = hidingPort(cluster) !== undefined || gaps.some(({ part }) => part === "topics");
  const level = healthLevel({
    services: [
      ...members.map(({ state }) => ("problem" in state ? "down" : memberHealth(state))),
      ...(kraft?.quorum?.voters.map(({ isInSync }): Health => (isInSync ? "healthy" : "down")) ?? []),
      ...brokers.map((broker) => brokerHealth(broker, cluster)),
      bootstrap.some(({ error }) => error === "ERR_OTHER_CLUSTER") ? "down" : "healthy",
      lacksPartitions ? "unknown" : "healthy",
    ],
    hasFullDisk: brokers.some(isFull),
    hasController: controllerId !== undefined,
    partitions: topics?.flatMap(({ partitions }) => partitions),
  });
  return level === "healthy" || level === "unknown" ? level : "down";
}
