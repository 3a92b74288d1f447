import { Alarm } from "../../../host/alarm.ts";
import { Condition } from "../../../host/condition.ts";
import type { Host } from "../../../host/host.ts";
import type { Logger } from "../../../host/log.ts";
import { formatAddress, type Address } from "../../../lib/address.ts";
import { ignoreOperational } from "../../../lib/error.ts";
import type { TaskGroup } from "../../../lib/task-group.ts";
import type { PeerLink } from "../../client/peer-link.ts";
import { brokersToDemote, faultsOf } from "../../znodes/demotion-policy.ts";
import {
  encodeObservations,
  readHealthReports,
  removeHealthReport,
  writeHealthReport,
  type DiskState,
  type HealthReport,
} from "../../znodes/health.ts";
import { brokerOfPath, incarnationOfPath, paths } from "../../znodes/paths.ts";
import type { Incarnation, ProbedBroker } from "../../znodes/probes.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";
import { Pinger } from "./pinger.ts";
import type { HealthTiming } from "./timing.ts";

/** For how long a broker that was demoted takes the blame for a link that fails between it and another. */
const BLAMED_MS = 600_000;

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
  onDemoted(brokers: ReadonlySet<number>): void;
}

/**
 * Reports this broker's disk and the brokers that do not answer it, and derives from all brokers' reports which of them
 * are demoted. See docs/internals/failover.md.
 */
export class HealthWatch {
  readonly #options: HealthWatchOptions;
  /** By broker epoch and address. */
  readonly #peers = new Map<string, { readonly broker: Incarnation; readonly pinger: Pinger }>();
  readonly #settled: Alarm;
  readonly #condition: Condition;
  readonly #unlisten: () => void;
  #self: (Incarnation & { readonly sessionId: bigint; written?: Buffer }) | undefined;
  #reports: readonly HealthReport[] = [];
  /** When each broker that the reports blame is due to be demoted. */
  #dueMs = new Map<number, number>();
  #demoted: readonly number[] = [];
  #blamedUntilMs = -Infinity;
  #mustRead = false;
  #isReading = false;
  #isWriting = false;

  constructor(options: HealthWatchOptions) {
    this.#options = options;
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

  get reports(): readonly HealthReport[] {
    return this.#reports;
  }

  /** Call after every registration. */
  join(sessionId: bigint, epoch: number): void {
    if (this.#self?.epoch !== epoch) this.#leave();
    this.#self = { id: this.#options.brokerId, epoch, sessionId };
    this.#read();
  }

  tick(elapsedMs: number, disk: DiskState): void {
    const { host, brokerId, timing } = this.#options;
    const nowMs = host.clock.monotonicMs();
    const unreachable: Incarnation[] = [];
    for (const { broker, pinger } of this.#peers.values()) {
      pinger.tick(elapsedMs);
      if (pinger.silentMs >= timing.silentMs) unreachable.push(broker);
    }
    const isDemoted = this.#demoted.includes(brokerId);
    if (isDemoted) this.#blamedUntilMs = nowMs + BLAMED_MS;
    this.#write(encodeObservations({ disk, unreachable, isDemoted, wasDemoted: nowMs < this.#blamedUntilMs }));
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
    const { host, timing } = this.#options;
    const nowMs = host.clock.monotonicMs();
    const blamed = brokersToDemote(this.#reports);
    this.#dueMs = new Map(blamed.map((id) => [id, this.#dueMs.get(id) ?? nowMs + timing.settleMs]));
    const later = [...this.#dueMs.values()].filter((dueMs) => dueMs > nowMs);
    this.#settled.set(later.length === 0 ? undefined : Math.min(...later));
    const demoted = [...this.#dueMs].filter(([, dueMs]) => dueMs <= nowMs).map(([id]) => id);
    if (demoted.join() === this.#demoted.join()) return;
    this.#demoted = demoted;
    if (demoted.length === 0) this.#condition.end("No broker is demoted any more");
    else
      this.#condition.holds(
        () => ({
          message: "Broker is demoted; the other brokers take over its roles",
          reason: demoted.map((id) => `broker ${id}: ${faultsOf(this.#reports, id).join(", and ")}`).join("; "),
          action: "Run odradek doctor. The broker rejoins by itself when the fault ends",
          fields: { brokers: demoted },
        }),
        demoted.join(),
      );
    this.#options.onDemoted(new Set(demoted));
  }
}
