import process from "node:process";
import { readableLines } from "../../host/log-text.ts";
import { logLevelOf } from "../../host/real/log-settings.ts";
import { must } from "../../lib/assert.ts";
import { OperationalError } from "../../lib/error.ts";
import { formatted, multiline } from "../../lib/text/printable.ts";
import type { FaultState } from "./faults/fault-state.ts";
import { NodeChild, type NodeEnd } from "./node-child.ts";
import { lastLines, rotateNodeLog } from "./node-log.ts";
import type { NodePaths } from "./node-paths.ts";
import { describeExit } from "./process-exit.ts";

export type SupervisorEvent =
  | { readonly kind: "starting"; readonly node: number; readonly pid: number | undefined }
  | { readonly kind: "serving"; readonly node: number; readonly tookMs: number }
  /** `restartInMs` is undefined if the node will not be restarted. */
  | { readonly kind: "died"; readonly node: number; readonly how: string; readonly restartInMs: number | undefined }
  | { readonly kind: "stopped"; readonly node: number };

export interface SupervisorOptions {
  readonly nodes: readonly NodePaths[];
  /** Whether a node that dies is restarted. */
  readonly restarts: boolean;
  onEvent(event: SupervisorEvent): void;
  /** A node's current faults. Without it, nodes have no hooks for faults. */
  readonly faultsOf?: (node: number) => FaultState;
  /** Processes that wait for their start, by node id. `start` takes them instead of spawning others. */
  readonly spawned?: ReadonlyMap<number, NodeChild> | undefined;
}

/** A node that dies this soon after its start has not recovered. */
const QUICK_DEATH_MS = 10_000;
/** The backoff before each restart; after the last one the node stays down. */
const PAUSES_MS = [0, 500, 1000, 2000, 5000];
const LOG_CHECK_MS = 10_000;

interface Supervised {
  readonly paths: NodePaths;
  child: NodeChild | undefined;
  /** Consecutive deaths soon after a start. */
  quickDeaths: number;
  timer: NodeJS.Timeout | undefined;
  /** Killed or stopped on request, so not to be restarted. */
  held: boolean;
}

/** Starts the nodes' processes, restarts those that die, and stops them cleanly. */
export class Supervisor {
  readonly #options: SupervisorOptions;
  readonly #nodes: ReadonlyMap<number, Supervised>;
  readonly #logTimer: NodeJS.Timeout;
  #phase: "starting" | "running" | "stopping" = "starting";
  /** Rejects `start` when a node fails its first start. */
  #failed: ((error: Error) => void) | undefined;

  constructor(options: SupervisorOptions) {
    this.#options = options;
    this.#nodes = new Map(
      options.nodes.map((paths) => [
        paths.id,
        { paths, child: undefined, quickDeaths: 0, timer: undefined, held: false },
      ]),
    );
    this.#logTimer = setInterval(() => {
      for (const { logFile } of options.nodes) rotateNodeLog(logFile);
    }, LOG_CHECK_MS);
    this.#logTimer.unref();
  }

  /** Process ids of the running nodes, by node id. */
  get pids(): ReadonlyMap<number, number> {
    return new Map(
      Array.from(this.#nodes.values()).flatMap(({ paths, child }) =>
        child?.pid === undefined ? [] : [[paths.id, child.pid] as const],
      ),
    );
  }

  /** Resolves when every broker serves. Rejects with the first start failure, and leaves nothing running then. */
  async start(): Promise<void> {
    // The nodes inherit the setting, and could not report that it is invalid.
    logLevelOf(process.env);
    const failed = new Promise<never>((_, reject) => (this.#failed = reject));
    const { spawned } = this.#options;
    const served = Promise.all(Array.from(this.#nodes, ([id, node]) => this.#launch(node, spawned?.get(id)).serving));
    try {
      await Promise.race([served.then((each) => (each.every(Boolean) ? undefined : failed)), failed]);
    } catch (error) {
      await this.kill();
      throw error;
    }
    if (this.#phase === "starting") this.#phase = "running";
  }

  /** Stops the brokers one by one, ending with the one that `findLast` names, and then all members. */
  async stop(findLast: () => Promise<number | undefined> = () => Promise.resolve(undefined)): Promise<void> {
    const served = this.#phase === "running";
    this.#phase = "stopping";
    clearInterval(this.#logTimer);
    for (const { timer, child } of this.#nodes.values()) {
      clearTimeout(timer);
      child?.awaitCommands();
    }
    const last = served ? await findLast() : undefined;
    const running = Array.from(this.#nodes.values()).flatMap(({ paths, child }) =>
      child === undefined ? [] : [{ id: paths.id, child }],
    );
    const order = running.toSorted((a, b) => Number(a.id === last) - Number(b.id === last));
    for (const [at, { child }] of order.entries()) await child.stopBroker(at < order.length - 1);
    await Promise.all(order.map(({ child }) => child.stopMember()));
  }

  /** Kills all nodes. Resolves when they have exited. */
  async kill(): Promise<void> {
    this.#phase = "stopping";
    clearInterval(this.#logTimer);
    for (const { timer, child } of this.#nodes.values()) {
      clearTimeout(timer);
      child?.kill("SIGKILL");
    }
    for (const { child } of this.#nodes.values()) await child?.ended;
  }

  /** Signals one node's process, and does not restart it. */
  async killNode(id: number, signal: NodeJS.Signals): Promise<void> {
    const child = this.#hold(id);
    child?.kill(signal);
    await child?.ended;
  }

  /** Stops one node cleanly, and does not restart it. By default it hands over its partitions if a quorum runs. */
  async stopNode(id: number, handOver = this.pids.size > Math.max(1, this.#nodes.size / 2)): Promise<void> {
    const child = this.#hold(id);
    await child?.stopBroker(handOver);
    await child?.stopMember();
  }

  /** Starts a node that is down. Resolves when its broker serves. */
  async startNode(id: number): Promise<void> {
    const node = this.#node(id);
    if (node.child !== undefined) return;
    clearTimeout(node.timer);
    node.held = false;
    node.quickDeaths = 0;
    const child = this.#launch(node);
    if (!(await child.serving)) throw startFailure(node.paths, await child.ended);
  }

  /** Resolves when every running node has applied what `faultsOf` now returns. */
  async updateFaults(): Promise<void> {
    const faultsOf = must(this.#options.faultsOf, "the nodes' faults");
    await Promise.all(Array.from(this.#nodes, async ([id, { child }]) => child?.setFaults(faultsOf(id))));
  }

  #hold(id: number): NodeChild | undefined {
    const node = this.#node(id);
    node.held = true;
    clearTimeout(node.timer);
    return node.child;
  }

  #node(id: number): Supervised {
    return must(this.#nodes.get(id), `node ${id}`);
  }

  #launch(node: Supervised, spawned?: NodeChild): NodeChild {
    const { paths } = node;
    const faults = this.#options.faultsOf?.(paths.id);
    const child = spawned ?? new NodeChild(paths, { hasFaults: faults !== undefined, isAlone: this.#nodes.size === 1 });
    child.start(faults);
    node.child = child;
    this.#options.onEvent({ kind: "starting", node: paths.id, pid: child.pid });
    void this.#watch(node, child);
    return child;
  }

  async #watch(node: Supervised, child: NodeChild): Promise<void> {
    if (await child.serving)
      this.#options.onEvent({ kind: "serving", node: node.paths.id, tookMs: performance.now() - child.startedMs });
    const end = await child.ended;
    node.child = undefined;
    this.#onEnd(node, end, performance.now() - child.startedMs);
  }

  #onEnd(node: Supervised, end: NodeEnd, livedMs: number): void {
    const { id } = node.paths;
    if (this.#phase === "stopping" || node.held) return this.#options.onEvent({ kind: "stopped", node: id });
    if (this.#phase === "starting") return this.#failed?.(startFailure(node.paths, end));
    const how = describeExit(end);
    const restartInMs = this.#options.restarts ? PAUSES_MS[livedMs < QUICK_DEATH_MS ? node.quickDeaths : 0] : undefined;
    node.quickDeaths = livedMs < QUICK_DEATH_MS ? node.quickDeaths + 1 : 1;
    this.#options.onEvent({
      kind: "died",
      node: id,
      how: end.message === undefined ? how : `${how}: ${end.message}`,
      restartInMs,
    });
    if (restartInMs === undefined) return;
    node.timer = setTimeout(() => this.#launch(node), restartInMs);
  }
}

function startFailure({ id, logFile }: NodePaths, end: NodeEnd): OperationalError {
  const [line] = lastLines(logFile, 1);
  const logged = line === undefined ? `see ${logFile}` : `${readableLines(line)[0] ?? ""} (more in ${logFile})`;
  return new OperationalError(
    "ERR_NODE",
    formatted`node ${id} did not start: ${end.message === undefined ? `${describeExit(end)}: ${logged}` : multiline(end.message)}`,
  );
}
