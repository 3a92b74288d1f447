import type { Observed } from "../node/metrics-endpoint.ts";
import type { HostFaults } from "./faults/fault-state.ts";

export interface NodeMemberOptions {
  readonly zookeeperProperties: string;
  /** Without them, the member has no hooks for faults. */
  readonly faults?: HostFaults | undefined;
  /** Whether the caller has already logged the warnings about the file. */
  readonly areWarningsLogged?: boolean;
}

/** A ZooKeeper member in a broker's process. */
export interface NodeMember extends Observed {
  /** Resolves when the faults are in effect, or the member has ended. */
  setFaults(faults: HostFaults): Promise<void>;
  /** Everything acknowledged is on disk when this resolves. */
  close(): Promise<void>;
}
