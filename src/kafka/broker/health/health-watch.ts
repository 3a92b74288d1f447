import { Alarm } from "../../../host/alarm.ts";
import { Condition } from "../../../host/condition.ts";
import type { Host } from "../../../host/host.ts";
import type { Logger } from "../../../host/log.ts";
import { formatAddress, type Address } from "../../../lib/network/address.ts";
import { ignoreOperational } from "../../../lib/error.ts";
import type { TaskGroup } from "../../../lib/async/task-group.ts";
import type { PeerLink } from "../../client/peer-link.ts";
import {
  brokersWithFaults,
  describeFaults,
  findFaults,
  hasFaults,
  NO_FAULTS,
  type Faults,
} from "../../znodes/demotion-policy.ts";
import {
  encodeObservations,
  readHealthReports,
  removeHealthReport,
  writeHealthReport,
  type HealthReport,
  type Observations,
} from "../../znodes/health.ts";
import type { PartitionSet } from "../../znodes/partition-set.ts";
import { brokerOfPath, incarnationOfPath, paths } from "../../znodes/paths.ts";
import type { Incarnation, ProbedBroker } from "../../znodes/probes.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";
import { LastingFaults } from "./lasting-faults.ts";
import { Pinger } from "./pinger.ts";
import type { HealthTiming } from "./timing.ts";

export interface HealthWatchOptions {
  readonly host: Pick<Host, "clock" | "timers">;
  readonly log: Logger;
  readonly brokerId: number;
  readonly zookeeper: ZooKeeperSession;
  readonly tasks: TaskGroup;
  readonly interBrokerListener: string;
  readonly timing: HealthTiming;
  readonly pings: boolean;
  open(address: Address): PeerLink;
  /** The partitions that this broker leads, and should not hand over. */
  kept(reported: Faults): PartitionSet;
  /** Called whenever the reports change while they show a fault, and when the last one ends. */
  onFaults(lasting: Faults, reported: Faults): void;
}

/**
 * Reports this broker's disk and the brokers that do not answer it, and derives the cluster's faults from all
 * brokers' reports. See docs/internals/failover.md.
 */
export class HealthWatch {
  readonly #options: HealthWatchOptions;
  /** By broker epoch and address. */
  readonly #peers = new Map<string, { readonly broker: Incarnation; readonly pinger: Pinger }>();
  readonly #lasting: LastingFaults;
  readonly #settled: Alarm;
  readonly #condition: Condition;
  readonly #unlisten: () => void;
  #self: (Incarnation & { readonly sessionId: bigint; written?: Buffer }) | undefined;
  #reports: readonly HealthReport[] = [];
  #faults = NO_FAULTS;
  #hadFaults = false;
  #observed: Pick<Observations, "disk" | "full" | "unreachable"> | undefined;
  #mustRead = false;
  #isReading = false;
  #isWriting = false;

  constructor(options: HealthWatchOptions) {
    this.#options = options;
    this.#lasting = new LastingFaults(options.timing.settleMs);
    this.#settled = new Alarm(options.host, () => this.#decide());
    this.#condition = new Condition(options.host, options.log, { lasting: true });
    this.#unlisten = options.zookeeper.listen({
      watch: ({ path }) => {
        if (path === paths.brokers || (brokerOfPath(path) ?? incarnationOfPath("health", path)) !== undefined)
          this.#read();
      },
      // The broker registers again in a new session.
      sessionExpired: () => undefined,
      sessionStarted: () => undefined,
    });
  }

  /** Call after every registration. */
  join(sessionId: bigint, epoch: number): void {
    if (this.#self?.epoch !== epoch) this.#leave();
    this.#self = { id: this.#options.brokerId, epoch, sessionId };
    this.#read();
  }

  tick(elapsedMs: number, disks: Pick<Observations, "disk" | "full">): void {
    const { timing } = this.#options;
    const unreachable: Incarnation[] = [];
    for (const { broker, pinger } of this.#peers.values()) {
      pinger.tick(elapsedMs);
      if (pinger.silentMs >= timing.silentMs) unreachable.push(broker);
    }
    this.#observed = { ...disks, unreachable };
    this.#report();
    if (this.#mustRead) this.#read();
  }

  /** Call before the listeners close, so that the other brokers do not take a shutdown for a fault. */
  close(): void {
    this.#unlisten();
    this.#leave();
    this.#settled.set(undefined);
    this.#condition.close();
    this.#pingOnly([]);
  }

  #leave(): void {
    const { tasks, zookeeper } = this.#options;
    const self = this.#self;
    if (self !== undefined) tasks.run(() => zookeeper.run(removeHealthReport(self)).catch(ignoreOperational));
    this.#self = undefined;
  }

  #report(): void {
    const { brokerId } = this.#options;
    if (this.#observed === undefined) return;
    const own = { ...this.#observed, isDemoted: this.#faults.demoted.includes(brokerId) };
    // The report that shows a fault must already say what this broker keeps.
    const faults = findFaults(this.#reports.map((report) => (report.id === brokerId ? { ...report, ...own } : report)));
    this.#write(encodeObservations({ ...own, keeps: this.#options.kept(faults) }));
  }

  /** The next tick repeats a write or a read that has failed. */
  #write(data: Buffer): void {
    const { tasks, zookeeper } = this.#options;
    const self = this.#self;
    if (self?.sessionId !== zookeeper.sessionId || this.#isWriting || self.written?.equals(data) === true) return;
    // A write that waited for ZooKeeper would report a fault that may be over.
    if (zookeeper.client.state !== "connected") return;
    this.#isWriting = true;
    tasks.run(async () => {
      await zookeeper.run(writeHealthReport(self, data)).then(() => (self.written = data), ignoreOperational);
      this.#isWriting = false;
    });
  }

  #read(): void {
    const { tasks, zookeeper } = this.#options;
    this.#mustRead = this.#isReading;
    if (this.#isReading) return;
    this.#isReading = true;
    tasks.run(async () => {
      const reports = await zookeeper.run(readHealthReports()).catch(ignoreOperational);
      this.#isReading = false;
      if (this.#self === undefined) return;
      if (reports === undefined) {
        this.#mustRead = true;
        return;
      }
      this.#reports = reports;
      if (this.#options.pings) this.#pingOnly(reports);
      this.#decide();
      if (this.#mustRead) this.#read();
    });
  }

  #pingOnly(brokers: readonly ProbedBroker[]): void {
    const { brokerId, interBrokerListener, tasks } = this.#options;
    const gone = new Map(this.#peers);
    for (const broker of brokers) {
      const endpoint = broker.endpoints.find(({ listenerName }) => listenerName === interBrokerListener);
      if (broker.id === brokerId || endpoint === undefined) continue;
      const key = `${broker.epoch}@${formatAddress(endpoint)}`;
      if (!gone.delete(key)) this.#peers.set(key, { broker, pinger: new Pinger(this.#options.open(endpoint), tasks) });
    }
    for (const [key, { pinger }] of gone) {
      pinger.close();
      this.#peers.delete(key);
    }
  }

  #decide(): void {
    const reported = findFaults(this.#reports);
    const { faults, nextMs } = this.#lasting.update(reported, this.#options.host.clock.monotonicMs());
    this.#faults = faults;
    this.#settled.set(nextMs);
    // A new fault leaves this broker only `settleMs` to say what it keeps.
    if (nextMs !== undefined) this.#report();
    const hasNews = hasFaults(reported) || reported.suspects.length > 0;
    if (!hasNews && !this.#hadFaults) return;
    this.#hadFaults = hasNews;
    this.#log(faults);
    this.#options.onFaults(faults, reported);
  }

  #log(faults: Faults): void {
    const brokers = brokersWithFaults(faults);
    if (brokers.length === 0) return this.#condition.end("No broker is demoted any more");
    this.#condition.holds(
      () => ({
        message: "Broker is demoted; the other brokers take over what it cannot serve",
        reason: brokers.map((id) => `broker ${id}: ${describeFaults(faults, id)}`).join("; "),
        action: "Run odradek doctor. The broker rejoins by itself when the fault ends",
        fields: { brokers },
      }),
      brokers.join(),
    );
  }
}
