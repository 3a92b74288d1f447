import type { Properties } from "../../../lib/java/properties.ts";
import type { Address } from "../../../lib/network/address.ts";
import type { Logins } from "../../node/security/settings.ts";
import type { Original } from "../adopt/original.ts";
import type { MetadataVersion } from "../kraft/versions.ts";
import type { SavedState } from "../saved-state/schema.ts";

export const ENGINES = ["odradek", "apache"] as const;
export type Engine = (typeof ENGINES)[number];

/** What cluster.yaml asks for, checked and with every default filled in. */
export interface ClusterSpec {
  /** The file's path as the user gave it, for messages. */
  readonly file: string;
  readonly engine: Engine;
  /** An absolute path. Undefined if the running package is to be packed, which only Odradek's engine allows. */
  readonly tarball: string | undefined;
  /** Whether the deployer sets up TLS, SASL and ACLs. */
  readonly security: boolean;
  /** From the servers, if security was turned on while the cluster ran. `ports.kafka` is then the deployer's port. */
  readonly securing?: Securing | undefined;
  /** From the servers, if the brokers have a listener for themselves. */
  readonly internal?: InternalListener | undefined;
  /** From the secrets directory. */
  readonly logins?: Logins | undefined;
  /** From the secrets directory: what the servers had after the last deploy, or why that can't be used. */
  readonly saved?: SavedState;
  readonly savedProblem?: string;
  /** From the servers, if min.insync.replicas stays below its default. The hosts' settings then have it too. */
  readonly heldMinIsr?: number;
  /** Undefined for a cluster that uses ZooKeeper. */
  readonly kraft?: KraftSpec | undefined;
  readonly backup?: BackupSpec;
  readonly standby?: StandbySpec;
  /** The services run as this user and the group of the same name. */
  readonly user: string;
  readonly ssh: SshSpec;
  readonly paths: PathsSpec;
  readonly ports: PortsSpec;
  /** In the file's order. At least one is a member, or with KRaft a controller. */
  readonly nodes: readonly HostSpec[];
  /** The default for all topics, including the internal ones. Undefined if it follows the number of hosts. */
  readonly replicas?: number | undefined;
  /** A member's myid is its host's id plus this. */
  readonly zookeeperIdOffset?: number | undefined;
  /** The settings and variables that an adopted cluster is not to keep. */
  readonly unset?: readonly string[] | undefined;
  /** Whether any host runs several brokers. All brokers then have a rack. */
  readonly sharesHosts?: boolean;
  /** Of the units, by service. All brokers have that of `kafka`. */
  readonly environment: Readonly<Record<BaseService, ReadonlyMap<string, string>>>;
  /** About settings that are accepted but may not do what is meant. Each begins with its file and line. */
  readonly warnings: readonly string[];
}

export interface BackupSpec {
  readonly hostId: number;
  /** On that host. It holds a folder for each cluster that has been backed up into it. */
  readonly directory: string;
  /** In the syntax of systemd's OnCalendar. */
  readonly schedule: string;
  /** A duration as it was written, as is `maxAge`. Undefined keeps everything. */
  readonly keep: string | undefined;
  readonly maxAge: string;
  readonly wholeTransactions: boolean;
  /** `configFile` is an absolute path on the operator's machine. */
  readonly remote: { readonly path: string; readonly configFile: string } | undefined;
}

export interface StandbySpec {
  readonly hostId: number;
  /** On that host. */
  readonly directory: string;
  /** As the options of `standby follow`. The paths are absolute, and on the operator's machine. */
  readonly source: Readonly<
    Record<"from" | "fromBootstrap" | "fromZookeeper" | "fromCommandConfig" | "fromProfile", string | undefined>
  >;
  /** As it was written, as are the following. */
  readonly interval: string;
  readonly keep: string;
  readonly maxLag: string;
  readonly throttle: string | undefined;
}

export const SECURING_STAGES = ["plain", "listening", "moved", "protected", "closed"] as const;
export type SecuringStage = (typeof SECURING_STAGES)[number];

export interface Securing {
  readonly stage: SecuringStage;
  readonly plaintextPort: number;
  readonly securePort: number;
  /** By address. They stay as they are, because clients use them. */
  readonly plaintextListeners: ReadonlyMap<string, PlaintextListener>;
}

/** Entries of `listeners` and `advertised.listeners`. */
export interface PlaintextListener {
  readonly bound: string;
  readonly advertised: string;
}

/** Every broker listens on it before any connects to it. */
export const INTERNAL_STAGES = ["opened", "used"] as const;

export interface InternalListener {
  readonly stage: (typeof INTERNAL_STAGES)[number];
  readonly port: number;
}

/** Absolute paths on the operator's machine. */
export interface CertificateSpec {
  readonly file: string;
  readonly key?: string | undefined;
  readonly chain?: string | undefined;
  readonly authority?: string | undefined;
  readonly passwordFile?: string | undefined;
}

export type ListenerLogin =
  | { readonly kind: "scram" }
  /** `authority` is an absolute path on the operator's machine. */
  | { readonly kind: "certificate"; readonly authority: string }
  | {
      readonly kind: "oauth";
      readonly keys: string;
      readonly issuer: string;
      readonly audience: string;
      readonly userClaim?: string | undefined;
    };

/** A further listener, as one host has it. */
export interface ListenerSpec {
  /** In lower case. */
  readonly name: string;
  readonly port: number;
  /** Undefined for the host's address and `port`. */
  readonly advertised: Address | undefined;
  /** Undefined for the generated one. */
  readonly certificate: CertificateSpec | undefined;
  readonly login: ListenerLogin;
}

/** Named after what each adds or changes. A member runs beside each controller in all of them. */
export const MIGRATION_STAGES = ["controllers", "copy", "brokers", "finish"] as const;
export type MigrationStage = (typeof MIGRATION_STAGES)[number];

export interface KraftSpec {
  /** Undefined leaves metadata.version as it is. */
  readonly metadataVersion: MetadataVersion | undefined;
  /** Only in a stage of a deploy, as is `format`. */
  readonly migration?: MigrationStage;
  /** What new data directories are formatted with. */
  readonly format?: {
    readonly clusterId: string;
    readonly isNewQuorum: boolean;
    /** Undefined for the release's own. */
    readonly version: MetadataVersion | undefined;
  };
}

export const CONTROLLER = "kafka-controller";

/** The names of the units. */
export type Service = BaseService | FurtherBroker;
export type BaseService = "kafka" | "zookeeper" | typeof CONTROLLER;
/** A host's second broker is `kafka-2`. */
export type FurtherBroker = `kafka-${number}`;
export type BrokerService = "kafka" | FurtherBroker;

/** What is undefined is left to OpenSSH's own configuration. */
export interface SshSpec {
  readonly user: string | undefined;
  /** An absolute path. */
  readonly key: string | undefined;
  readonly port: number | undefined;
  /** Each is the value of one `ssh -o`. */
  readonly options: readonly string[];
}

/** Absolute and normalized, without spaces or characters that a shell or systemd would interpret. */
export interface PathsSpec {
  readonly install: string;
  readonly logDirs: readonly string[];
  readonly zookeeperData: string;
  readonly zookeeperLog: string;
  readonly controllerData: string;
  /** The znode that holds the brokers' data: "" for the root, or a path such as /kafka. */
  readonly chroot: string;
}

export interface PortsSpec {
  readonly kafka: number;
  /** For the secure listener of a cluster that is secured while it runs. The default is the port after `kafka`. */
  readonly secure: number | undefined;
  /** For the brokers' own listener, if the file names it. */
  readonly internal?: number | undefined;
  readonly zookeeper: number;
  readonly quorum: number;
  readonly election: number;
  readonly controller: number;
  /** Only Odradek's engine serves the metrics ports. */
  readonly metrics: number | undefined;
  readonly zookeeperMetrics: number | undefined;
  /** Set exactly if the hosts run a schema registry. */
  readonly registry?: number | undefined;
}

export interface HostSpec {
  /**
   * broker.id. A host without an `id` has its position in the list, so removing an earlier host changes it:
   * the deployer must refuse a server whose data belongs to another id.
   */
  readonly id: number;
  /** Where clients and other nodes reach it. An IPv6 address has no brackets. */
  readonly address: string;
  /** Where ssh reaches it. */
  readonly sshHost: string;
  readonly rack: string | undefined;
  /** How many brokers it runs. With none, it is only a member or a controller. */
  readonly brokers: number;
  /** From its server: the ODRADEK_MEMORY of each of several brokers, unless the file sets one. */
  readonly brokerMemory?: string;
  /** Whether the file makes it a member or a controller. Undefined if it leaves that to `chooseVoters`. */
  readonly votes: boolean | undefined;
  /** Whether it runs a ZooKeeper member. */
  readonly isMember: boolean;
  /** Whether it runs a KRaft controller. */
  readonly isController: boolean;
  /** The cluster's settings with this node's own on top, each with its line in the file. */
  readonly settings: Properties;
  readonly zookeeperSettings: Properties;
  /** Of the clients' listener. Either all hosts with a broker have one, or none. */
  readonly certificate?: CertificateSpec;
  /** All hosts with a broker have the same names, ports and logins. */
  readonly listeners?: readonly ListenerSpec[];
  /** Its line in the file. */
  readonly line: number;
  /** From the servers, if the cluster was set up by hand. The kept settings are then among the two above. */
  readonly adopted?: Readonly<Partial<Record<AdoptedService, Adopted>>>;
}

export const ADOPTED_SERVICES = ["zookeeper", "kafka"] as const;
export type AdoptedService = (typeof ADOPTED_SERVICES)[number];

export interface Adopted {
  readonly original: Original;
  /** The original's variables that the cluster file leaves in force. */
  readonly variables: ReadonlyMap<string, string>;
  /** `copy` is the content for a server that lacks the file. */
  readonly jaas?: { readonly path: string; readonly copy: string | undefined };
}

/** A member of the ensemble, which need not be in the file: it may be about to leave. */
export type MemberSpec = Pick<HostSpec, "id" | "address">;

export function membersOf(spec: ClusterSpec): readonly MemberSpec[] {
  return spec.nodes.filter((node) => node.isMember);
}

export function controllersOf(spec: ClusterSpec): readonly HostSpec[] {
  return spec.nodes.filter((node) => node.isController);
}

export function myIdOf({ zookeeperIdOffset = 0 }: ClusterSpec, hostId: number): number {
  return hostId + zookeeperIdOffset;
}
