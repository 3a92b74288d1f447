import { must } from "../../../lib/assert.ts";
import { OperationalError } from "../../../lib/error.ts";
import type { FaultState } from "../faults/fault-state.ts";
import type { NodeChild } from "../node-child.ts";
import { lastLines } from "../node-log.ts";
import type { NodePaths } from "../node-paths.ts";
import { Supervisor } from "../supervisor.ts";
import { LOG_LINES_MAX, type Nodes } from "./nodes.ts";

/** A process for each node. */
export function processNodes(
  nodes: readonly NodePaths[],
  faultsOf: (node: number) => FaultState,
  spawned: ReadonlyMap<number, NodeChild> | undefined,
  onDeath: (error: Error) => void,
): Nodes {
  const supervisor = new Supervisor({
    nodes,
    restarts: false,
    faultsOf,
    spawned,
    onEvent: (event) => {
      if (event.kind === "died")
        onDeath(
          new OperationalError("ERR_NODE", `node ${event.node} died (${event.how}) before the cluster was ready`),
        );
    },
  });
  return nodesOf(supervisor, nodes);
}

export function nodesOf(supervisor: Supervisor, nodes: readonly NodePaths[]): Nodes {
  return {
    start: () => supervisor.start(),
    isRunning: (id) => supervisor.pids.has(id),
    killNode: (id) => supervisor.killNode(id, "SIGKILL"),
    stopNode: (id, handOver) => supervisor.stopNode(id, handOver),
    startNode: (id) => supervisor.startNode(id),
    updateFaults: () => supervisor.updateFaults(),
    logLines: (id) => lastLines(must(nodes[id - 1], `node ${id}`).logFile, LOG_LINES_MAX),
    stop: () => supervisor.stop(),
    abandon: () => supervisor.kill(),
  };
}
