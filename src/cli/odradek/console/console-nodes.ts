import type { ClusterNode } from "../../../run/local-cluster/cluster.ts";
import type { Supervisor, SupervisorEvent } from "../../../run/local-cluster/supervisor.ts";
import type { LocalNode, NodeControl } from "../../../console/server/node-control.ts";
import { formatAddress } from "../../../lib/network/address.ts";
import { OperationalError, toError } from "../../../lib/error.ts";

/** The console's control over the nodes of `odradek up`. */
export class SupervisedNodes implements NodeControl {
  readonly #nodes: readonly ClusterNode[];
  readonly #supervisor: Supervisor;
  readonly #warn: (line: string) => void;
  readonly #states = new Map<number, LocalNode["state"]>();

  constructor(nodes: readonly ClusterNode[], supervisor: Supervisor, warn: (line: string) => void) {
    this.#nodes = nodes;
    this.#supervisor = supervisor;
    this.#warn = warn;
  }

  observe({ kind, node }: SupervisorEvent): void {
    if (kind === "serving" && this.#states.get(node) === "stopping") return;
    this.#states.set(node, kind === "starting" ? "starting" : kind === "serving" ? "running" : "stopped");
  }

  async list(): Promise<LocalNode[]> {
    const { pids } = this.#supervisor;
    return this.#nodes.map(({ id, kafka, zookeeper }) => ({
      id,
      state: this.#stateOf(id),
      pid: pids.get(id) ?? null,
      kafka: formatAddress(kafka),
      zookeeper: formatAddress(zookeeper),
    }));
  }

  stop(node: number): Promise<void> {
    return this.#end(node, "SIGTERM");
  }

  kill(node: number): Promise<void> {
    return this.#end(node, "SIGKILL");
  }

  async start(node: number): Promise<void> {
    if (this.#stateOf(node) === "stopping")
      throw new OperationalError("ERR_STOP_IN_PROGRESS", `node ${node} is still stopping: wait for it, or kill it`);
    if (this.#stateOf(node) !== "stopped") return;
    // This cancels a restart that is due, which would start a second process.
    await this.#supervisor.killNode(node, "SIGKILL");
    this.#supervisor.startNode(node).catch((error: unknown) => this.#warn(toError(error).message));
  }

  async #end(node: number, signal: NodeJS.Signals): Promise<void> {
    if (this.#stateOf(node) !== "stopped") this.#states.set(node, "stopping");
    await this.#supervisor.killNode(node, signal);
  }

  #stateOf(node: number): LocalNode["state"] {
    const ids = this.#nodes.map(({ id }) => id);
    if (ids.includes(node)) return this.#states.get(node) ?? "stopped";
    throw new OperationalError("ERR_NODE_NOT_FOUND", `there is no node ${node}: the cluster has ${ids.join(", ")}`);
  }
}
