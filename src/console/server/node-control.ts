/** A node of a local cluster. Its id is that of both its broker and its ZooKeeper member. */
export interface LocalNode {
  readonly id: number;
  readonly state: "starting" | "running" | "stopping" | "stopped";
  readonly pid: number | null;
  /** `host:port` */
  readonly kafka: string;
  readonly zookeeper: string;
}

/** Controls the nodes of `odradek up`. A node that was stopped or killed stays down until it is started. */
export interface NodeControl {
  list(): Promise<readonly LocalNode[]>;
  /** A controlled shutdown. Resolves when the process has ended. */
  stop(node: number): Promise<void>;
  /** Like kill -9. */
  kill(node: number): Promise<void>;
  /** Resolves when the process runs. Its broker serves later, once ZooKeeper has a quorum. */
  start(node: number): Promise<void>;
}
