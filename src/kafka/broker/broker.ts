import type { Host } from "../../host/host.ts";
import type { Logger } from "../../host/log.ts";
import { errorCode } from "../../lib/error.ts";
import type { Family } from "../../lib/metrics.ts";
import type { GroupCoordinator } from "../coordinators/group/group-coordinator.ts";
import type { TransactionView } from "../coordinators/transaction/transaction-coordinator.ts";
import type { Partition } from "../replication/partition.ts";
import { waitUntilMembersHaveHeard } from "./lifecycle/member-notice.ts";
import type { MetadataCache } from "./metadata/metadata-cache.ts";
import { ShutdownSteps } from "./startup/shutdown-steps.ts";
import { startBroker, type BrokerHooks, type BrokerOptions, type StartedBroker } from "./startup/start.ts";

export type { BrokerHooks, BrokerOptions };

export interface StopOptions {
  /** False skips the controlled shutdown, which is pointless for a cluster's last broker. */
  readonly handOver?: boolean;
  /** Once it is aborted, the broker does not wait for its groups' members. */
  readonly hurry?: AbortSignal | undefined;
}

/** A running Kafka broker. startup/start.ts holds the order of startup and shutdown. */
export class Broker {
  readonly brokerId: number;
  readonly clusterId: string;
  readonly #host: Host;
  readonly #log: Logger;
  readonly #parts: StartedBroker;
  readonly #shutdown: ShutdownSteps;

  private constructor(options: BrokerOptions, parts: StartedBroker, shutdown: ShutdownSteps) {
    this.brokerId = parts.brokerId;
    this.clusterId = parts.clusterId;
    this.#host = options.host;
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
   * Resolves when the broker is serving. Waits for ZooKeeper indefinitely, and begins again if its session expires.
   * Rejects with an OperationalError if a log directory, a port, the broker id or the registration is unavailable;
   * nothing is left running in that case.
   */
  static async start(options: BrokerOptions): Promise<Broker> {
    const log = options.host.log.child("broker");
    log.info("Starting broker", { logDirs: options.config.logDirs.join(", ") });
    for (;;) {
      const shutdown = new ShutdownSteps();
      try {
        return new Broker(options, await startBroker(options, shutdown), shutdown);
      } catch (error) {
        // Errors of the cleanup are dropped: the cause of the failed startup matters more.
        await shutdown.run();
        if (errorCode(error) !== "ERR_ZOOKEEPER_SESSION" || options.signal?.aborted === true) throw error;
        log.warn("The ZooKeeper session ended during startup; starting again with a new one");
      }
    }
  }

  /**
   * Performs a controlled shutdown, lets its groups' members hear of it, stops serving, flushes the logs, and closes the
   * ZooKeeper session so that the cluster notices at once.
   */
  async stop(options: StopOptions = {}): Promise<void> {
    this.#log.info("Shutting down broker");
    const failures = await this.#shutdown.run(() => this.#handOver(options));
    if (failures.length > 0)
      throw new AggregateError(
        failures,
        `the broker did not shut down cleanly: ${failures.map((failure) => failure.message).join("; ")}`,
      );
    this.#log.info("Broker shut down");
  }

  async #handOver({ handOver = true, hurry }: StopOptions): Promise<void> {
    const { state, brokerId, groups, metadata } = this.#parts;
    const outcome = await state.beginShutdown(handOver);
    if (outcome === "skipped") return;
    const isHandedOver = outcome === "handed over";
    await waitUntilMembersHaveHeard({ host: this.#host, brokerId, groups, metadata, isHandedOver, hurry });
  }
}
