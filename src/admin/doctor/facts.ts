import type { ConfigNote } from "../../lib/config/read.ts";
import type { Address } from "../../lib/network/address.ts";
import type { MemberState } from "../../zookeeper/client/four-letter-word.ts";
import type { ApplicationFacts } from "../applications/survey.ts";
import type { ClusterFacts, PortFacts, ReplicationSettings, SecurityFacts, ServerLine } from "../health/facts.ts";

/** What the checks judge. Facts are plain data, so that they can be gathered on one machine and judged on another. */
export interface Facts {
  readonly nodes: readonly NodeFacts[];
  /** Undefined if the files name no address to ask. */
  readonly cluster: ClusterFacts | undefined;
  /** A deploy does not gather them. */
  readonly applications?: ApplicationFacts | undefined;
  /** Whether the units are unknown although systemd runs this machine. */
  readonly hasSystemctlFailed?: boolean;
}

export type Role = "member" | "broker";

export interface NodeFacts {
  /** Whether it is a node of `odradek up`, which has no units and may hold throwaway data. */
  readonly isLocal: boolean;
  /** The directory that holds its config/ and all of its data, if there is one. */
  readonly directory: string | undefined;
  /** Whether that directory has the odradek command. */
  readonly hasProgram?: boolean;
  readonly member: ServiceFacts<MemberSettings> | undefined;
  readonly broker: ServiceFacts<BrokerSettings> | undefined;
}

export interface ServiceFacts<Settings> {
  readonly role: Role;
  readonly file: string;
  /** What the server's loader says about the file. */
  readonly errors: readonly ConfigNote[];
  readonly warnings: readonly string[];
  /** Where the files that it names have bytes that the server would replace. */
  readonly misread?: readonly string[];
  /** Undefined if there are errors. */
  readonly settings: Settings | undefined;
  readonly security?: SecurityFacts | undefined;
  /** Undefined if the server does not use Kerberos. */
  readonly kerberos?: readonly KerberosFacts[] | undefined;
  readonly directories: readonly DirectoryFacts[];
  /** The units that start a server with this file; undefined without systemd. */
  readonly units: readonly UnitFacts[] | undefined;
  /** The limit of a server that is started from this shell. */
  readonly openFileLimit: number | undefined;
}

/** The outcome of a trial login. */
export interface KerberosFacts {
  readonly where: string;
  readonly failure?: string;
  /** Why it could not be tried. */
  readonly unchecked?: string;
}

export interface MemberSettings {
  readonly myId: number | undefined;
  readonly dataDir: string;
  /** Empty for a standalone member. `isOwn` tells whether the host is an address of this machine. */
  readonly servers: readonly (ServerLine & { readonly isOwn: boolean })[];
  /** With quorumListenOnAllIPs, the own server line may hold an address that is translated to this machine's. */
  readonly listensOnAll: boolean;
  readonly ticks: { readonly tickTime: number; readonly syncLimit: number };
  readonly client: (Address & { readonly isOwn: boolean }) | undefined;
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
  /** The mount point that is meant to hold it, if nothing is mounted there. */
  readonly missingMount?: string | undefined;
  /** The unit's user, if that user cannot write there. */
  readonly deniedUser: string | undefined;
  /** The folder with which an unfinished `restore --keep-offsets` keeps the broker from starting. */
  readonly unfinishedRestore?: string | undefined;
  /** Set if the server refuses to start empty here, because its data is still in /tmp: what to do. */
  readonly leftBehind?: string | undefined;
  /** The code of the error that hides its free space, its meta.properties or the records that are set aside. */
  readonly unreadable?: string | undefined;
  /** In a log directory, the records that wait for an operator. */
  readonly setAside?: readonly SetAsideFacts[];
}

export interface SetAsideFacts {
  readonly topic: string;
  readonly partition: number;
  readonly sizeBytes: number;
  /** Set for a whole log of a coordinator's topic. */
  readonly holds?: "offsets" | "transactions" | undefined;
}

export interface UnitFacts {
  readonly name: string;
  /** systemd's UnitFileState and ActiveState. */
  readonly fileState: string;
  readonly activeState: string;
  readonly needsReload: boolean;
  readonly openFileLimit: number | undefined;
}

export function servicesOf({ nodes }: Facts): ServiceFacts<unknown>[] {
  return nodes.flatMap(({ member, broker }) => [member, broker].filter((service) => service !== undefined));
}

export const ROLE_NAMES = { member: "ZooKeeper member", broker: "broker" } as const;
