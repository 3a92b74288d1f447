import type { Logger } from "../../host/log.ts";
import type { Family } from "../../lib/metrics.ts";
import type { GroupCoordinator } from "../coordinators/group/group-coordinator.ts";
import type { Partition } from "../replication/partition.ts";
import { ShutdownSteps } from "./startup/shutdown-steps.ts";
import { startBroker, type BrokerOptions, type StartedBroker } from "./startup/start.ts";

export type { BrokerOptions };

/** A running Kafka broker. startup/start.ts holds the order of startup and shutdown. */
export class Broker {
  readonly brokerId: number;
  readonly clusterId: string;
  readonly #log: Logger;
  readonly #parts: StartedBroker;
  readonly #shutdown: ShutdownSteps;

  private constructor(options: BrokerOptions, parts: StartedBroker, shutdown: ShutdownSteps) {
    this.brokerId = parts.brokerId;
    this.clusterId = parts.clusterId;
    this.#log = options.host.log.child("broker");
    this.#parts = parts;
    this.#shutdown = shutdown;
  }

  /** The ports that clients reach, by listener name. */
  get ports(): ReadonlyMap<string, number> {
    return new Map(this.#parts.listeners.map(({ endpoint, server }) => [endpoint.listenerName, server.port]));
  }

  /** Those that can be used. */
  get partitions(): readonly Partition[] {
    return this.#parts.replicas.partitions;
  }

  /** What it measures; to be read until it has stopped. */
  get families(): readonly Family[] {
    return this.#parts.families;
  }

  /** Why clients should not come here, in words; undefined: it is registered and serves. */
  get unready(): string | undefined {
    return this.#parts.unready();
  }

  /** To look at. */
  get groups(): GroupCoordinator {
    return this.#parts.groups;
  }

  /**
   * Resolves when the broker serves. Waits for ZooKeeper as long as it takes. Rejects with an OperationalError where a
   * directory, a port, the broker's number or its registration can't be had; nothing is left running then.
   */
  static async start(options: BrokerOptions): Promise<Broker> {
    const shutdown = new ShutdownSteps();
    try {
      return new Broker(options, await startBroker(options, shutdown), shutdown);
    } catch (error) {
      // Errors of the cleanup are dropped: the cause of the failed startup matters more.
      await shutdown.run();
      throw error;
    }
  }

  /**
   * Hands its partitions over, stops serving, writes what is in memory, and ends the ZooKeeper session, so that the
   * cluster knows at once. Without `handOver` nobody is asked to take the partitions: the whole cluster stops.
   */
  async stop({ handOver: handsOver = true } = {}): Promise<void> {
    this.#log.info("stopping");
    const failures = await this.#shutdown.run(() => this.#parts.state.beginShutdown(handsOver));
    if (failures.length > 0)
      throw new AggregateError(
        failures,
        `the broker did not stop cleanly: ${failures.map((failure) => failure.message).join("; ")}`,
      );
    this.#log.info("stopped");
  }
}
