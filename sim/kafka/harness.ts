import type { Range, WorldOptions } from "../../src/host/sim/options.ts";
import type { SimNode } from "../../src/host/sim/node.ts";
import { World } from "../../src/host/sim/world.ts";
import { must } from "../../src/lib/assert.ts";
import type { ClientTap } from "../zookeeper/client-tap.ts";
import { Violation } from "../zookeeper/violation.ts";
import { Acknowledged } from "./acknowledged.ts";
import { LastCopies } from "./check-last-copies.ts";
import { ClusterClient } from "./client.ts";
import { ClusterWorld, type ClusterShape, type BrokerLogLine } from "./cluster-world.ts";
import { Convergence } from "./convergence.ts";
import type { FaultContext } from "./faults.ts";
import { Invariants } from "./invariants.ts";
import { DAMAGE_REPORTS } from "./log-coverage.ts";
import { clientSecurity } from "./security.ts";

export interface HarnessOptions {
  readonly seed: string;
  readonly world: Omit<WorldOptions, "seed">;
  readonly shape: ClusterShape;
  /** Permanent topics: never deleted during the run. */
  readonly topics: readonly string[];
  readonly mayBeUnclean: (topic: string) => boolean;
  /** Whether brokers may lose power. */
  readonly synced: boolean;
  readonly print?: ((line: string) => void) | undefined;
  readonly onEvent?: WorldOptions["onEvent"];
  /** Records the brokers' ZooKeeper traffic. */
  readonly tap?: ((world: World) => ClientTap) | undefined;
}

const TIMEOUT_MS = 4000;

/**
 * What all workloads of a seeded run share: the cluster, a checker node with its client, and the checkers.
 *
 * Invariants:
 * 1. A broker reports damage only if a fault has harmed its disk.
 * 2. No broker reports a restore from backup, since these worlds perform none.
 */
export class Harness {
  readonly world: World;
  readonly cluster: ClusterWorld;
  readonly checkerNode: SimNode;
  readonly checkerClient: ClusterClient;
  readonly invariants: Invariants;
  readonly convergence: Convergence;
  readonly acknowledged = new Acknowledged();
  readonly lastCopies: LastCopies;
  readonly tap: ClientTap | undefined;
  /** Called for each line that a broker logs. */
  readonly logListeners: ((line: BrokerLogLine) => void)[] = [];
  readonly topics: readonly string[];
  readonly mayBeUnclean: (topic: string) => boolean;
  /** The normal latency of a broker's disk. */
  readonly diskLatencyMs: Range;
  readonly #print: HarnessOptions["print"];
  readonly #synced: boolean;
  #ambushes: { readonly message: string; readonly listener: (broker: SimNode) => void }[] = [];
  #refreshing = true;
  #clients = 0;

  constructor({ seed, world, shape, topics, mayBeUnclean, synced, print, onEvent, tap }: HarnessOptions) {
    this.world = new World({
      seed,
      ...world,
      onEvent,
      ...(print && { print }),
      expected: (failure) => this.cluster.isExpectedDiskFailure(failure),
    });
    this.tap = tap?.(this.world);
    this.cluster = new ClusterWorld(this.world, shape, this.tap);
    this.cluster.onLine = (line) => this.#onLogLine(line);
    this.checkerNode = this.world.addNode("judge");
    this.checkerClient = this.client(this.checkerNode);
    this.convergence = new Convergence({ cluster: this.cluster, client: this.checkerClient, topics, mayBeUnclean });
    this.invariants = new Invariants(this.cluster, {
      permanent: (topic) => topics.includes(topic),
      keepsCommitted: (topic) => !synced && !mayBeUnclean(topic),
    });
    this.lastCopies = new LastCopies(this.cluster, this.acknowledged);
    this.topics = topics;
    this.mayBeUnclean = mayBeUnclean;
    this.diskLatencyMs = this.cluster.node(1).disk.options.latencyMs;
    this.#print = print;
    this.#synced = synced;
  }

  client(node: SimNode): ClusterClient {
    this.#clients += 1;
    const name = `${node.name}-${this.#clients}`;
    return new ClusterClient({
      host: node.host,
      name,
      brokers: this.cluster.brokers.map((broker) => broker.name),
      draws: this.world.prng(`workload/${name}`),
      timeoutMs: TIMEOUT_MS,
      security: clientSecurity(this.cluster.shape),
    });
  }

  clientNode(index: number): SimNode {
    const { clients } = this.cluster;
    return must(clients[index % clients.length], "client");
  }

  /** Builds the fault injector's view of the cluster, with the targets that the workloads supply. */
  faultContext(more: Pick<FaultContext, "leader" | "coordinator" | "ambushes">): FaultContext {
    return {
      ...more,
      cluster: this.cluster,
      controller: () => known(this.checkerClient.controllerId),
      topics: this.topics,
      synced: this.#synced,
      onLine: (message, listener) => this.#ambushes.push({ message, listener }),
    };
  }

  /** Cancels the kills that are still waiting for a log line. */
  endAmbushes(): void {
    this.#ambushes = [];
  }

  /** Fails the run in a separate event. Thrown directly, the error would count as the broker's own. */
  fail(violation: Error): void {
    this.world.after(0, () => {
      throw violation;
    });
  }

  /** Adds a fault's effect to the printed log. */
  note(text: string): void {
    this.#print?.(`${this.world.nowMs.toFixed(3)} FAULT ${text}`);
  }

  stopMetadataRefresh(): void {
    this.#refreshing = false;
  }

  /** Keeps refreshing the topic's metadata, so that faults can target the controller and a leader. */
  startMetadataRefresh(topic: string): void {
    const ask = async (): Promise<void> => {
      while (this.#refreshing) {
        await this.checkerClient.refresh(topic);
        await this.checkerClient.pause(500);
      }
    };
    ask().catch((error: unknown) => this.checkerNode.host.fail(error as Error));
  }

  #onLogLine(line: BrokerLogLine): void {
    if (DAMAGE_REPORTS.includes(line.message) && !this.cluster.node(line.broker).disk.isHarmed)
      this.fail(
        new Violation("damage has a cause", `broker ${line.broker}: ${line.message} ${JSON.stringify(line.fields)}`),
      );
    if (line.message.includes("was restored from an older copy"))
      this.fail(new Violation("no restore is reported without one", `broker ${line.broker}: ${line.message}`));
    for (const listener of this.logListeners) listener(line);
    const ambush = this.#ambushes.findIndex(({ message }) => message === line.message);
    if (ambush >= 0)
      for (const { listener } of this.#ambushes.splice(ambush, 1)) listener(this.cluster.node(line.broker));
  }
}

/** Maps the protocol's -1 to undefined. */
export function known(id: number | undefined): number | undefined {
  return id === undefined || id < 0 ? undefined : id;
}
