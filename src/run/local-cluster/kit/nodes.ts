/** Runs the nodes of `startCluster()`, as child processes or in this process. */
export interface Nodes {
  /** Rejects with the first node's start failure. */
  start(): Promise<void>;
  /** Also true while the node starts. */
  isRunning(id: number): boolean;
  killNode(id: number): Promise<void>;
  stopNode(id: number, handOver: boolean): Promise<void>;
  startNode(id: number): Promise<void>;
  /** Resolves when every running node has applied its current faults. */
  updateFaults(): Promise<void>;
  /** The node's last log lines, as it wrote them. */
  logLines(id: number): readonly string[];
  stop(): Promise<void>;
  /** Stops all nodes without a clean shutdown. */
  abandon(): Promise<void>;
}

export const LOG_LINES_MAX = 2000;
