import { Alarm } from "../../../host/alarm.ts";
import type { Address } from "../../../lib/network/address.ts";
import type { LogManager } from "../../log/manager/log-manager.ts";
import { hasFaults, mayMissElections, mustBypassController, type Faults } from "../../znodes/demotion-policy.ts";
import { isEmpty, NO_PARTITIONS, partitionSetOf, type PartitionSet } from "../../znodes/partition-set.ts";
import { DirectIsrWriter } from "../health/direct-isr-writer.ts";
import { FullBroker, type FullBrokerView } from "../health/full-broker.ts";
import { HealthWatch } from "../health/health-watch.ts";
import { KeptPartitions } from "../health/kept-partitions.ts";
import type { CutOffActions } from "../health/leadership/leadership-guard.ts";
import { PeerLeaders } from "../health/leadership/peer-leaders.ts";
import { StoredLeaders, type StoredLeadersOptions } from "../health/leadership/stored-leaders.ts";
import { StuckClients } from "../health/leadership/stuck-clients.ts";
import type { PeerTable } from "../health/peers/peer-table.ts";
import { StepFailures } from "../health/step-failures.ts";
import { healthTiming, type HealthTiming } from "../health/timing.ts";
import type { ListenerSet } from "../lifecycle/listener-set.ts";
import { removeRegistration } from "../lifecycle/registration.ts";
import type { Membership, StartupContext } from "./context.ts";
import { openControlLink } from "./links.ts";
import type { Replication } from "./replication.ts";

export interface FailoverInputs {
  readonly membership: Membership;
  readonly replication: Replication;
  readonly listeners: Pick<ListenerSet, "bound">;
  readonly logs: Pick<LogManager, "directories">;
}

/**
 * Connects and ticks the parts that watch for the faults that end no ZooKeeper session. Without
 * odradek.fast.failover.enable, they watch only for a full disk. See docs/internals/failover.md.
 */
export class Failover {
  readonly #context: StartupContext;
  readonly #inputs: FailoverInputs;
  readonly #timing: HealthTiming;
  readonly #failures: StepFailures;
  readonly #health: HealthWatch;
  readonly #stuckClients: StuckClients;
  readonly #directIsr: DirectIsrWriter;
  readonly #fullBroker: FullBroker;
  readonly #cutOffActions: CutOffActions;
  readonly #storedLeadersOptions: StoredLeadersOptions;
  readonly #ticks: Alarm;
  /** Only while this broker may not hear from the controller. */
  #storedLeaders: StoredLeaders | undefined;
  #tickedMs: number;
  #isEvicting = false;
  #isClosed = false;

  constructor(context: StartupContext, inputs: FailoverInputs, peers: PeerTable) {
    const { host, log, config, guards } = context;
    const { replicas, isr } = inputs.replication;
    const timing = healthTiming(config.zookeeperSessionTimeoutMs);
    this.#context = context;
    this.#inputs = inputs;
    this.#timing = timing;
    this.#failures = new StepFailures(host, log);
    const shared = {
      ...context,
      failures: this.#failures,
      timing,
      replicas,
      tasks: context.zookeeperTasks,
      interBrokerListener: config.interBrokerListenerName,
      open: (address: Address) => openControlLink(context, () => address, { timeoutMs: timing.silentMs }),
    };
    this.#stuckClients = new StuckClients({
      replicas,
      closeConnections: () => {
        for (const { server } of inputs.listeners.bound) server.closeConnections();
      },
    });
    this.#cutOffActions = {
      askPeers: () => new PeerLeaders({ ...shared, fetchWaitMs: config.replicaFetchWaitMaxMs }),
      failWaitingWrites: () => this.#stuckClients.failWaitingWrites(),
      registerAgain: () => this.#registerAgain(),
    };
    this.#storedLeadersOptions = { ...shared, controllerId: () => this.#controllerId };
    this.#directIsr = new DirectIsrWriter({ ...shared, updates: isr });
    this.#health = new HealthWatch({
      ...shared,
      peers,
      pings: config.fastFailoverEnable,
      kept: new KeptPartitions({ ...shared, ...guards, failsOverFast: config.fastFailoverEnable }),
      onFaults: (lasting, reported) => this.#onFaults(lasting, reported),
    });
    this.#fullBroker = new FullBroker(timing.silentMs);
    this.#tickedMs = host.clock.monotonicMs();
    this.#ticks = new Alarm(host, () => this.#tick());
  }

  /** Call after every registration. */
  join(sessionId: bigint, epoch: number): void {
    if (this.#isClosed) return;
    this.#health.join(sessionId, epoch);
    this.#context.guards.leadership.join(sessionId, this.#cutOffActions);
    this.#tick();
  }

  close(): void {
    this.#isClosed = true;
    this.#ticks.set(undefined);
    this.#health.close();
    this.#followStoredLeaders(false);
    this.#context.guards.leadership.close();
    this.#failures.close();
  }

  get #controllerId(): number {
    return this.#inputs.membership.controller?.controllerId ?? -1;
  }

  #tick(): void {
    const { host, log, config, guards, saturation } = this.#context;
    const { tickMs } = this.#timing;
    const nowMs = host.clock.monotonicMs();
    // A stall of this process says nothing about its peers or its disk.
    const elapsedMs = Math.min(nowMs - this.#tickedMs, 1.5 * tickMs);
    this.#tickedMs = nowMs;
    const pace = config.fastFailoverEnable ? guards.diskWatch.advance(elapsedMs) : "ok";
    const full = fullReplicas(this.#inputs);
    const disk = pace === "ok" && !isEmpty(full) ? "full" : pace;
    this.#health.tick(elapsedMs, { disk, full });
    if (config.fastFailoverEnable) {
      this.#storedLeaders?.refresh();
      this.#stuckClients.tick(disk);
    }
    guards.leadership.tick(elapsedMs);
    if (this.#fullBroker.tick(elapsedMs, this.#viewIfFull())) {
      log.warn("The disk is full; registering again, so that the controller moves its roles");
      this.#registerAgain();
    }
    this.#evict();
    saturation.tick(nowMs);
    this.#ticks.set(nowMs + tickMs);
  }

  #onFaults(lasting: Faults, reported: Faults): void {
    const { membership } = this.#inputs;
    membership.faults = lasting;
    membership.reportedFaults = reported;
    membership.controller?.setFaults(lasting);
    this.#followStoredLeaders(mayMissElections(lasting, this.#context.brokerId));
    this.#evict();
  }

  #followStoredLeaders(isNeeded: boolean): void {
    if (isNeeded) {
      this.#storedLeaders ??= new StoredLeaders(this.#storedLeadersOptions);
      this.#storedLeaders.refresh();
    } else {
      this.#storedLeaders?.close();
      this.#storedLeaders = undefined;
    }
  }

  #evict(): void {
    const { host, brokerId, zookeeperTasks } = this.#context;
    const { membership, replication } = this.#inputs;
    if (!hasFaults(membership.faults) || this.#isEvicting) return;
    this.#isEvicting = true;
    zookeeperTasks.run(async () => {
      await host.scheduler.background().forEach(replication.replicas.partitions, (each) => each.dropLostFollowers());
      this.#isEvicting = false;
      if (!this.#isClosed && mustBypassController(membership.faults, brokerId, this.#controllerId))
        this.#directIsr.writePending();
    });
  }

  #viewIfFull(): FullBrokerView | undefined {
    const { brokerId, metadata, guards } = this.#context;
    const { membership, replication } = this.#inputs;
    if (!membership.reportedFaults.full.includes(brokerId)) return undefined;
    return {
      brokerId,
      partitions: replication.replicas.partitions,
      reports: membership.faults.reports,
      metadata,
      handsOver: (partition) => guards.leaders.decide(partition, membership.reportedFaults) === "handOver",
    };
  }

  #registerAgain(): void {
    const { brokerId, zookeeper, zookeeperTasks } = this.#context;
    zookeeperTasks.run(() =>
      zookeeper.run(removeRegistration(brokerId, zookeeper.sessionId)).catch(this.#failures.report),
    );
  }
}

function fullReplicas({ logs, replication }: FailoverInputs): PartitionSet {
  const online = logs.directories.filter(({ failure }) => failure === undefined);
  const full = online.filter(({ reserve }) => reserve.isFull);
  if (full.length === 0) return NO_PARTITIONS;
  if (full.length === online.length) return "all";
  return partitionSetOf(replication.replicas.partitions.filter(({ log }) => log.reserve.isFull));
}
