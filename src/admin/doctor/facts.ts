import type { Endpoint } from "../../kafka/client/kafka-client.ts";
import type { MemberState } from "../../zookeeper/client/four-letter-word.ts";

/** What the checks judge. Facts are plain data, so that they can be gathered on one machine and judged on another. */
export interface Facts {
  readonly nodes: readonly NodeFacts[];
  /** Undefined if the files name no address to ask. */
  readonly cluster: ClusterFacts | undefined;
}

export interface PortFacts {
  readonly address: Endpoint;
  /** The code of the error that a connection ended with, such as ECONNREFUSED; undefined if the port is open. */
  readonly error: string | undefined;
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
}

export interface ClusterFacts {
  readonly members: readonly MemberFacts[];
  /** The running ensemble's server lines, or else those of the node's file. */
  readonly ensemble: readonly PeerFacts[];
  /** Kafka's znodes; undefined if there was no session. */
  readonly registry: { readonly clusterId: string | undefined } | undefined;
  /** The addresses that the survey began with. */
  readonly bootstrap: readonly PortFacts[];
  /** Those that are registered or hold a replica, by ascending id. */
  readonly brokers: readonly BrokerFacts[];
  readonly clusterId: string | undefined;
  readonly controllerId: number | undefined;
  /** Undefined if no broker responds. */
  readonly topics: readonly TopicFacts[] | undefined;
  readonly security?: SecurityFacts | undefined;
}

export interface SecurityFacts {
  /** The ports on network addresses that work without TLS, each with its service's name. */
  readonly plaintext: readonly string[];
  readonly certificates: readonly CertificateFacts[];
  /** Only from a node's files: the listeners that accept unsigned tokens, and why a store could not be read. */
  readonly unsignedTokens?: readonly string[] | undefined;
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

export interface CertificateFacts {
  /** The address that presented it, or its use in a node's files. */
  readonly where: string;
  readonly subject: string;
  readonly expiresMs: number;
  /** Negative if it has expired. */
  readonly remainingMs: number;
}

export interface MemberFacts {
  /** Undefined unless exactly one server line fits the address. */
  readonly id: number | undefined;
  readonly address: Endpoint;
  readonly state: MemberState;
}

export interface PeerFacts extends ServerLine {
  /** Only in a thorough survey. */
  readonly ports: { readonly quorum: PortFacts; readonly election: PortFacts } | undefined;
}

export interface BrokerFacts {
  readonly id: number;
  readonly registered: boolean;
  /** The advertised address that clients are given first; undefined if the broker is known only by its replicas. */
  readonly advertised: PortFacts | undefined;
  readonly otherListeners: readonly PortFacts[];
  /** The values in effect, and those of them that were set with kafka-configs.sh. */
  readonly settings: ReplicationSettings;
  readonly dynamicSettings: ReplicationSettings;
}

export interface TopicFacts {
  readonly name: string;
  /** Only in a thorough survey. */
  readonly minInsyncReplicas: number | undefined;
  readonly partitions: readonly {
    readonly index: number;
    readonly leader: number;
    readonly replicas: readonly number[];
    readonly isr: readonly number[];
  }[];
}

export type Role = "member" | "broker";

export interface NodeFacts {
  /** Whether it is a node of `odradek up`, which has no units and may hold throwaway data. */
  readonly isLocal: boolean;
  /** The directory that holds its config/ and all of its data, if there is one. */
  readonly directory: string | undefined;
  readonly member: ServiceFacts<MemberSettings> | undefined;
  readonly broker: ServiceFacts<BrokerSettings> | undefined;
}

export interface ServiceFacts<Settings> {
  readonly role: Role;
  readonly file: string;
  /** What the server's loader says about the file. */
  readonly errors: readonly string[];
  readonly warnings: readonly string[];
  /** Undefined if there are errors. */
  readonly settings: Settings | undefined;
  readonly security?: SecurityFacts | undefined;
  readonly directories: readonly DirectoryFacts[];
  /** The units that start a server with this file; undefined without systemd. */
  readonly units: readonly UnitFacts[] | undefined;
  /** The limit of a server that is started from this shell. */
  readonly openFileLimit: number | undefined;
}

export interface MemberSettings {
  readonly myId: number | undefined;
  readonly dataDir: string;
  /** Empty for a standalone member. `isOwn` tells whether the host is an address of this machine. */
  readonly servers: readonly (ServerLine & { readonly isOwn: boolean })[];
  /** With quorumListenOnAllIPs, the own server line may hold an address that is translated to this machine's. */
  readonly listensOnAll: boolean;
  readonly client: (Endpoint & { readonly isOwn: boolean }) | undefined;
  readonly state: MemberState | undefined;
}

export interface BrokerSettings {
  /** Undefined if it has yet to be generated. */
  readonly id: number | undefined;
  readonly listeners: readonly (PortFacts & { readonly isOwn: boolean })[];
  readonly advertised: readonly PortFacts[];
  readonly metrics: PortFacts | undefined;
  readonly zookeeperConnect: string;
  readonly replication: ReplicationSettings;
  /** From the meta.properties of each log directory that has one. */
  readonly owners: readonly {
    readonly directory: string;
    readonly brokerId: number;
    readonly clusterId: string | undefined;
  }[];
}

export interface DirectoryFacts {
  readonly key: string;
  readonly path: string;
  readonly exists: boolean;
  /** Whether it is under a directory for temporary files, or in memory. */
  readonly isTemporary: boolean;
  /** Of the file system that holds it, or would hold it. */
  readonly space: { readonly device: number; readonly freeBytes: number; readonly totalBytes: number } | undefined;
  /** The unit's user, if that user cannot write there. */
  readonly deniedUser: string | undefined;
  /** In a log directory, the records that wait for an operator. */
  readonly setAside?: readonly { readonly topic: string; readonly partition: number; readonly sizeBytes: number }[];
}

export interface UnitFacts {
  readonly name: string;
  /** systemd's UnitFileState and ActiveState. */
  readonly fileState: string;
  readonly activeState: string;
  readonly needsReload: boolean;
  readonly openFileLimit: number | undefined;
}

export function isUp({ registered, advertised }: BrokerFacts): boolean {
  return registered && advertised !== undefined && advertised.error === undefined;
}

/** Whether any member or broker responds. */
export function isRunning({ members, topics }: ClusterFacts): boolean {
  return topics !== undefined || members.some(({ state }) => state.kind === "serving" || state.kind === "waiting");
}

export function isLoopback(host: string): boolean {
  return /^(localhost|127\.[\d.]+|::1)$/i.test(host);
}

export function sameAddress(a: Endpoint, b: Endpoint): boolean {
  return a.port === b.port && a.host.toLowerCase() === b.host.toLowerCase();
}

type Partition = TopicFacts["partitions"][number];

export const isUnderReplicated = ({ isr, replicas }: Partition): boolean => isr.length < replicas.length;
export const isOffline = ({ leader }: Partition): boolean => leader < 0;

/** As topic-partition. */
export function partitionsWhere(
  topics: readonly TopicFacts[],
  holds: (partition: Partition, topic: TopicFacts) => boolean,
): string[] {
  return topics.flatMap((topic) =>
    topic.partitions.filter((partition) => holds(partition, topic)).map(({ index }) => `${topic.name}-${index}`),
  );
}
