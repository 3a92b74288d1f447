import type { Observed } from "../node/metrics-endpoint.ts";

export interface NodeMemberOptions {
  readonly zookeeperProperties: string;
  /** Whether the caller has already logged the warnings about the file. */
  readonly areWarningsLogged?: boolean;
}

/** A ZooKeeper member in a broker's process. */
export interface NodeMember extends Observed {
  /** Why it is not ready for clients; undefined if it is. */
  unready(): Promise<string | undefined>;
  /** Everything acknowledged is on disk when this resolves. */
  close(): Promise<void>;
}
