import process from "node:process";
import { realHost, type RealHost } from "../../host/real/host.ts";
import { logLevelOf } from "../../host/real/log-settings.ts";
import { realLogger } from "../../host/real/log.ts";
import type { Broker } from "../../kafka/broker/broker.ts";
import { loadBrokerConfig } from "../../kafka/config/load.ts";
import { must } from "../../lib/assert.ts";
import { startLoadedBroker } from "../../node/kafka-broker.ts";
import { startZooKeeperMember, type ZooKeeperMember } from "../../node/zookeeper-member.ts";
import type { FaultState } from "../faults/fault-state.ts";
import { NodeFaults } from "../faults/node-faults.ts";
import type { NodePaths } from "../node-child.ts";
import { LOG_LINES_MAX, type Nodes } from "./nodes.ts";

const LOG_LINE_CHARS_MAX = 8192;

interface Servers {
  readonly broker: Broker;
  readonly member: ZooKeeperMember;
}

/** One run of a node. */
interface Run {
  readonly faults: NodeFaults<RealHost>;
  readonly abort: AbortController;
  readonly started: Promise<Servers>;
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
    const stop = async (): Promise<void> => {
      const servers = await serversOf(run);
      try {
        await servers?.broker.stop({ handOver });
      } finally {
        await servers?.member.close();
      }
    };
    await (run.stopped ??= stop().finally(() => this.#forget(id, run)));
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
    const settled = await Promise.all(runs.map(async ([, run]) => run.stopped ?? serversOf(run)));
    const all = settled.filter((servers) => servers !== undefined);
    const hasQuorum = all.length * 2 > this.#nodes.length;
    for (const [at, { broker }] of all.entries())
      await broker.stop({ handOver: isClean && hasQuorum && at < all.length - 1 });
    await Promise.all(all.map(({ member }) => member.close()));
    for (const [id, run] of runs) this.#forget(id, run);
  }

  #launch(id: number): Run {
    const faults = new NodeFaults(this.#hostOf(id), this.#faultsOf(id));
    const abort = new AbortController();
    const started = startServers(must(this.#nodes[id - 1], `node ${id}`), faults, abort.signal);
    const run = { faults, abort, started };
    this.#runs.set(id, run);
    started.catch(() => this.#forget(id, run));
    return run;
  }

  #forget(id: number, run: Run): void {
    run.faults.clear();
    if (this.#runs.get(id) === run) this.#runs.delete(id);
  }

  #hostOf(id: number): RealHost {
    const lines = this.#logs.get(id) ?? [];
    this.#logs.set(id, lines);
    const write = (line: string): void => {
      if (lines.push(line.trimEnd().slice(0, LOG_LINE_CHARS_MAX)) >= 2 * LOG_LINES_MAX) lines.splice(0, LOG_LINES_MAX);
    };
    // A fatal error ends the test's process, so the host's own logger prints it.
    const host = realHost({ logLevel: "error" });
    return { ...host, log: realLogger({ level: logLevelOf(process.env), destination: { write } }) };
  }
}

/** Interrupts a start that is in progress. */
function serversOf({ abort, started }: Run): Promise<Servers | undefined> {
  abort.abort();
  return started.catch(() => undefined);
}

async function startServers(
  { serverProperties, zookeeperProperties }: NodePaths,
  { host, wrapRoutes }: NodeFaults<RealHost>,
  signal: AbortSignal,
): Promise<Servers> {
  const member = await startZooKeeperMember(host, zookeeperProperties);
  try {
    const loaded = await loadBrokerConfig(host.disk, serverProperties, []);
    return { member, broker: await startLoadedBroker(host, loaded, signal, wrapRoutes) };
  } catch (error) {
    await member.close();
    throw error;
  }
}
