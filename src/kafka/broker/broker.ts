import type { Logger } from "../../host/log.ts";
import type { Family } from "../../lib/metrics.ts";
import type { GroupCoordinator } from "../coordinators/group/group-coordinator.ts";
import type { TransactionView } from "../coordinators/transaction/transaction-coordinator.ts";
import type { Partition } from "../replication/partition.ts";
import type { MetadataCache } from "./metadata/metadata-cache.ts";
import { ShutdownSteps } from "./startup/shutdown-steps.ts";
import { startBroker, type BrokerHooks, type BrokerOptions, type StartedBroker } from "./startup/start.ts";

export type { BrokerHooks, BrokerOptions };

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

  /** The bound port of each listener, by listener name. */
  get ports(): ReadonlyMap<string, number> {
    return new Map(this.#parts.listeners.bound.map(({ endpoint, server }) => [endpoint.listenerName, server.port]));
  }

  /** The online partitions that have a replica on this broker. */
  get partitions(): readonly Partition[] {
    return this.#parts.replicas.partitions;
  }

  get metadata(): Pick<MetadataCache, "controllerId" | "brokers" | "topics" | "partitions"> {
    return this.#parts.metadata;
  }

  /** The broker's metric families. They can be read until the broker has stopped. */
  get families(): readonly Family[] {
    return this.#parts.families;
  }

  /** Why the broker is not ready for clients, or undefined if it is registered and serving. */
  get unready(): string | undefined {
    return this.#parts.unready();
  }

  /** For inspection only. */
  get groups(): GroupCoordinator {
    return this.#parts.groups;
  }

  get transactions(): TransactionView {
    return this.#parts.transactions.view;
  }

  /**
   * Resolves when the broker is serving. Waits for ZooKeeper indefinitely. Rejects with an OperationalError if a log
   * directory, a port, the broker id or the registration is unavailable; nothing is left running in that case.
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
   * Performs a controlled shutdown, stops serving, flushes the logs, and closes the ZooKeeper session so that the
   * cluster notices at once. `handOver: false` skips the controlled shutdown, for when the whole cluster is stopping.
   */
  async stop({ handOver: isControlled = true } = {}): Promise<void> {
    this.#log.info("Shutting down broker");
    const failures = await this.#shutdown.run(() => this.#parts.state.beginShutdown(isControlled));
    if (failures.length > 0)
      throw new AggregateError(
        failures,
        `the broker did not shut down cleanly: ${failures.map((failure) => failure.message).join("; ")}`,
      );
    this.#log.info("Broker shut down");
  }
}
