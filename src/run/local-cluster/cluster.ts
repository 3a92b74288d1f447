import type { Address } from "../../lib/network/address.ts";
import type { Listen } from "./layout.ts";

export interface ClusterNode {
  readonly id: number;
  readonly directory: string;
  readonly zookeeperProperties: string;
  readonly serverProperties: string;
  /** The output of the node's process. */
  readonly logFile: string;
  /** The addresses that clients connect to. */
  readonly kafka: Address;
  readonly zookeeper: Address;
  readonly listens: readonly Listen[];
}

export interface Cluster {
  /** Absolute. */
  readonly directory: string;
  /** In ascending order of id. */
  readonly nodes: readonly ClusterNode[];
  /** Those of all nodes. */
  readonly logDirs: readonly string[];
  /** Whether it was created with --secure. */
  readonly isSecure: boolean;
  /** What whoever starts it should know. */
  readonly warnings: readonly string[];
}
