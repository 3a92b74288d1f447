import process from "node:process";
import { realHost, type RealHost } from "../../../host/real/host.ts";
import { logLevelOf } from "../../../host/real/log-settings.ts";
import { realLogger } from "../../../host/real/log.ts";
import type { Broker } from "../../../kafka/broker/broker.ts";
import { loadBrokerConfig } from "../../../kafka/config/load.ts";
import { must } from "../../../lib/assert.ts";
import { settled } from "../../../lib/error.ts";
import { startLoadedBroker } from "../../node/kafka-broker.ts";
import { runNode, type RunningNode } from "../../node/run-node.ts";
import { startZooKeeperMember, type ZooKeeperMember } from "../../node/zookeeper-member.ts";
import type { FaultState } from "../faults/fault-state.ts";
import { NodeFaults } from "../faults/node-faults.ts";
import type { NodePaths } from "../node-paths.ts";
import { LOG_LINES_MAX, type Nodes } from "./nodes.ts";

const LOG_LINE_CHARS_MAX = 8192;

/** One run of a node. */
interface Run {
  readonly faults: NodeFaults<RealHost>;
  readonly node: RunningNode<ZooKeeperMember, Broker>;
  readonly started: Promise<unknown>;
  isServing?: boolean;
  stopped?: Promise<void>;
}

/** All nodes of a cluster in this process, on one event loop. Their logs are kept in memory. */
export class InProcessNodes implements Nodes {
  readonly #nodes: readonly NodePaths[];
  readonly #faultsOf: (node: number) => FaultState;
  readonly #runs = new Map<number, Run>();
  readonly #logs = new Map<number, string[]>();

  constructor(nodes: readonly NodePaths[], faultsOf: (node: number) => FaultState) {
    this.#nodes = nodes;
    this.#faultsOf = faultsOf;
  }

  async start(): Promise<void> {
    await Promise.all(this.#nodes.map(({ id }) => this.startNode(id)));
  }

  isRunning(id: number): boolean {
    return this.#runs.has(id);
  }

  async startNode(id: number): Promise<void> {
    const stopping = this.#runs.get(id)?.stopped;
    if (stopping !== undefined) await stopping;
    await (this.#runs.get(id) ?? this.#launch(id)).started;
  }

  killNode(id: number): Promise<void> {
    return this.stopNode(id, false);
  }

  async stopNode(id: number, handOver: boolean): Promise<void> {
    const run = this.#runs.get(id);
    if (run === undefined) return;
    await (run.stopped ??= run.node.stop(handOver).finally(() => this.#forget(id, run)));
  }

  updateFaults(): Promise<void> {
    for (const [id, { faults }] of this.#runs) faults.set(this.#faultsOf(id));
    return Promise.resolve();
  }

  logLines(id: number): readonly string[] {
    return this.#logs.get(id)?.slice(-LOG_LINES_MAX) ?? [];
  }

  stop(): Promise<void> {
    return this.#stopAll(true);
  }

  abandon(): Promise<void> {
    return this.#stopAll(false);
  }

  /** Brokers first: they need their members to leave the cluster. */
  async #stopAll(isClean: boolean): Promise<void> {
    const runs = [...this.#runs];
    const serving = runs.map(([, run]) => run).filter((run) => run.isServing === true && run.stopped === undefined);
    const others = runs.map(([, run]) => run).filter((run) => !serving.includes(run));
    await Promise.all(others.map((run) => run.stopped ?? run.node.stopBroker(false)));
    const hasQuorum = serving.length * 2 > this.#nodes.length;
    for (const [at, { node }] of serving.entries())
      await node.stopBroker(isClean && hasQuorum && at < serving.length - 1, AbortSignal.abort());
    await Promise.all(runs.map(([id]) => this.stopNode(id, false)));
  }

  #launch(id: number): Run {
    const faults = new NodeFaults(this.#hostOf(id), this.#faultsOf(id));
    const { host, hooks } = faults;
    const { serverProperties, zookeeperProperties } = must(this.#nodes[id - 1], `node ${id}`);
    const node = runNode(
      {
        member: () => startZooKeeperMember(host, zookeeperProperties),
        broker: async (_, signal) =>
          startLoadedBroker(host, await loadBrokerConfig(host.disk, serverProperties, []), signal, hooks),
      },
      Infinity,
    );
    const started = node.broker.then(
      () => (run.isServing = true),
      async (error: unknown) => {
        // A stop meets the same error.
        if (this.#runs.get(id) === run) await settled(this.stopNode(id, false));
        throw error;
      },
    );
    const run: Run = { faults, node, started };
    this.#runs.set(id, run);
    return run;
  }

  #forget(id: number, run: Run): void {
    run.faults.clear();
    if (this.#runs.get(id) === run) this.#runs.delete(id);
  }

  #hostOf(id: number): RealHost {
    const lines = this.#logs.getOrInsert(id, []);
    const write = (line: string): void => {
      if (lines.push(line.trimEnd().slice(0, LOG_LINE_CHARS_MAX)) >= 2 * LOG_LINES_MAX) lines.splice(0, LOG_LINES_MAX);
    };
    // A fatal error ends the test's process, so the host's own logger prints it.
    const host = realHost({ logLevel: "error" });
    return { ...host, log: realLogger({ level: logLevelOf(process.env), destination: { write } }) };
  }
}
