import type { ReplicaManager } from "../../replication/replica-manager.ts";
import type { PlannedMoves } from "../health/planned-moves.ts";
import { requestControlledShutdown } from "../lifecycle/controlled-shutdown.ts";
import { commitsTransactions } from "../lifecycle/quorum-check.ts";
import { endpointOf } from "../metadata/endpoints.ts";
import type { StartupContext } from "./context.ts";
import { findController, openControlLink } from "./links.ts";

/** Source: kafka/server/BrokerStates.scala. */
const BrokerState = { running: 3, pendingControlledShutdown: 6, shuttingDown: 7 } as const;

/** The state of a started broker, and the first step of its shutdown. */
export class RunState {
  readonly #context: StartupContext;
  readonly #replicas: ReplicaManager;
  readonly #moves: PlannedMoves;
  #code: number = BrokerState.running;

  constructor(context: StartupContext, replicas: ReplicaManager, moves: PlannedMoves) {
    this.#context = context;
    this.#replicas = replicas;
    this.#moves = moves;
  }

  /** The value of the BrokerState metric. */
  get code(): number {
    return this.#code;
  }

  get isRunning(): boolean {
    return this.#code === BrokerState.running;
  }

  /** Runs before every other shutdown step: the broker must keep serving while the controller moves its leaderships. */
  async beginShutdown(wantsControlledShutdown: boolean): Promise<"handed over" | "failed" | "skipped"> {
    const context = this.#context;
    const { host, brokerId, config, membership, metadata } = context;
    const isControlled = config.controlledShutdownEnable && wantsControlledShutdown;
    this.#code = isControlled ? BrokerState.pendingControlledShutdown : BrokerState.shuttingDown;
    this.#replicas.beginShutdown();
    if (!isControlled) return "skipped";
    await this.#moves.prepareToStop();
    const isHandedOver = await requestControlledShutdown({
      host,
      brokerId,
      brokerEpoch: () => membership.brokerEpoch,
      endpoint: () => findController(context),
      others: () =>
        metadata.brokers
          .filter(({ id }) => id !== brokerId)
          .flatMap(({ id }) => endpointOf(metadata, config.interBrokerListenerName, id) ?? []),
      open: (endpoint, timeoutMs) => openControlLink(context, () => endpoint, { timeoutMs }),
      watchMetadata: (updated) =>
        metadata.watch(() => {
          updated();
          return false;
        }),
      zooKeeperCommits: () => commitsTransactions(host.timers, context.zookeeper),
      hasLiveFollower: (topic, partition) =>
        metadata
          .partition(topic, partition)
          ?.replicas.some((id) => id !== brokerId && metadata.broker(id) !== undefined) ?? true,
      attempts: config.controlledShutdownMaxRetries,
      backoffMs: config.controlledShutdownRetryBackoffMs,
      timeoutMs: config.controllerSocketTimeoutMs,
    });
    return isHandedOver ? "handed over" : "failed";
  }
}
