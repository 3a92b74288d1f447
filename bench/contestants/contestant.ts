import type { ClusterAdmin } from "../../src/kafka/client/admin/cluster-admin.ts";
import type { ServerProcess } from "../../test/support/harness/processes.ts";
import type { Topology } from "../settings.ts";

/** `open` is Odradek without an authorizer, and `other` is another checkout of Odradek. */
export type ContestantName = "odradek" | "apache" | "kraft" | "open" | "other";

/** One contestant's cluster. Its directories and ports stay the same across restarts. */
export interface Contestant {
  readonly name: ContestantName;
  readonly topology: Topology;
  /** The brokers as `host:port,…`; empty for an ensemble without brokers. */
  readonly bootstrap: string;
  /** The arguments with which a driver reaches the TLS listeners of the topologies `three` and `tls`. */
  readonly overTls: Readonly<Record<string, string>>;
  /** `host:port` of each member. */
  readonly members: readonly string[];
  /** The brokers' log directories. */
  readonly logDirs: readonly string[];
  /** All directories that its members and brokers write to. */
  readonly dataDirs: readonly string[];
  /** Its processes without their children. */
  readonly roots: readonly number[];
  /** Our own client, for creating and deleting what a case needs. */
  readonly admin: ClusterAdmin;
  /** The same, with a timeout after which the brokers respond even if they have not finished. */
  adminWithin(timeoutMs: number): ClusterAdmin;
  /** Starts the processes that are not running, and does not wait until they serve. */
  launch(): void;
  /** Resolves when all brokers are known and a controller is elected, and for an ensemble when it has a leader. */
  serving(): Promise<void>;
  /** Stops cleanly. */
  stop(): Promise<void>;
  /** Sends SIGKILL to all processes at once. */
  kill(): Promise<void>;
  /** The index of a broker's process. Throws RangeError if the broker has no process of its own. */
  brokerProcess(id: number): number;
  /** The process with that index. Throws if it was not started. */
  node(index: number): ServerProcess;
  /** `prefix` is a command that runs the rest of its arguments in its own process, as `env` does. */
  startNode(index: number, prefix?: readonly string[]): void;
  /** The last output of its processes, for failure messages. */
  recentOutput(): string;
  /** Both clusters must be stopped. */
  copyDataFrom(other: Contestant): Promise<void>;
  /** Kills it and deletes its files. A clean stop would first flush them. */
  discard(): Promise<void>;
}
