import type { Manifest, UserCredentials } from "../backup/format/manifest.ts";
import type { TopicPartition } from "../kafka/protocol/topic-partition.ts";
import type { BrokerSettings, Report } from "./report.ts";

/** The planner's input and output, which are plain data. */

/** The id of the host that a broker runs on. */
export type HostOf = (brokerId: number) => number;

export interface Situation {
  readonly reports: readonly Report[];
  /** The brokers and members that the operator has given up. */
  readonly lost: readonly number[];
  /** From a cluster file: the brokers that the cluster is to have. */
  readonly roster?: readonly number[] | undefined;
  /** From a cluster file whose hosts have several brokers. A host that is lost stands for those that have no data. */
  readonly hostOf?: HostOf | undefined;
  /** Which cluster to keep, if the disks have records of several. */
  readonly clusterId?: string | undefined;
  readonly backup?: Backup | undefined;
  readonly wallMs: number;
}

export interface Backup {
  readonly manifest: Pick<Manifest, "clusterId" | "startedMs" | "problems" | "topics" | "users" | "acls" | "quotas">;
  readonly credentials: readonly UserCredentials[];
}

export interface Plan {
  /** `survivor` and `rebuild` replace ZooKeeper's data, and need all servers stopped. */
  readonly kind: "nothing" | "partitions" | "survivor" | "rebuild";
  readonly summary: string;
  readonly steps: readonly string[];
  readonly losses: readonly string[];
  /** What is left to the operator. */
  readonly advice: readonly string[];
  /** To be carried out in this order. */
  readonly orders: readonly Order[];
}

/** `server` is an index into the reports. */
export type Order = { readonly server: number } & (
  | ({ readonly kind: "write-metadata" } & NewMetadata)
  | { readonly kind: "empty-member" }
  | { readonly kind: "copy-member"; readonly dataDir: string }
  | { readonly kind: "join-cluster"; readonly clusterId: string }
  | { readonly kind: "accept-loss"; readonly partitions: readonly string[] }
  | { readonly kind: "elect"; readonly elections: readonly Election[] }
);

export interface NewMetadata {
  /** The history to start from; undefined for an empty tree. */
  readonly base: { readonly name: string; readonly zxid: number } | undefined;
  readonly epoch: number;
  readonly chroot: string;
  readonly owners: BrokerSettings["znodeOwners"];
  readonly znodes: readonly NewZnode[];
  /** Written after `znodes`, which create the missing topics. */
  readonly elections: readonly Election[];
  readonly controllerEpoch: number;
}

export interface NewZnode {
  readonly path: string;
  readonly data: string;
  /** `CZXID@CTIME`, if the znode is to have its former identity. */
  readonly created?: string | undefined;
  readonly keepsExisting?: boolean;
}

/** Makes `leader` the only in-sync replica, so that the controller can elect no other. */
export interface Election extends TopicPartition {
  readonly replicas: readonly number[];
  readonly leader: number;
  readonly leaderEpoch: number;
}

export function needsStop({ kind }: Plan): boolean {
  return kind === "survivor" || kind === "rebuild";
}

export function changesMember({ kind }: Order): boolean {
  return kind === "write-metadata" || kind === "empty-member" || kind === "copy-member";
}
