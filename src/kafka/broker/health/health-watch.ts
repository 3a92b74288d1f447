import { Alarm } from "../../../host/alarm.ts";
import { Condition } from "../../../host/condition.ts";
import type { Host } from "../../../host/host.ts";
import type { Logger } from "../../../host/log.ts";
import { assertNever } from "../../../lib/assert.ts";
import type { Address } from "../../../lib/network/address.ts";
import type { TaskGroup } from "../../../lib/async/task-group.ts";
import type { PeerLink } from "../../client/connection/peer-link.ts";
import { brokersWithFaults, describeFaults, type Faults } from "../../znodes/demotion-policy.ts";
import {
  encodeObservations,
  readHealthReports,
  removeHealthReport,
  writeHealthReport,
  type Observations,
} from "../../znodes/health.ts";
import { brokerOfPath, incarnationOfPath, paths } from "../../znodes/paths.ts";
import type { Incarnation, ProbedBroker } from "../../znodes/probes.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";
import { HealthCore, type HealthEffect, type HealthInput } from "./health-core.ts";
import type { KeptPartitions } from "./kept-partitions.ts";
import type { PeerTable } from "./peers/peer-table.ts";
import { Pinger } from "./peers/pinger.ts";
import type { StepFailures } from "./step-failures.ts";
import type { HealthTiming } from "./timing.ts";

export interface HealthWatchOptions {
  readonly host: Pick<Host, "clock" | "timers">;
  readonly log: Logger;
  readonly brokerId: number;
  readonly zookeeper: ZooKeeperSession;
  readonly tasks: TaskGroup;
  readonly failures: StepFailures;
  readonly peers: PeerTable;
  readonly timing: HealthTiming;
  readonly pings: boolean;
  readonly kept: KeptPartitions;
  open(address: Address): PeerLink;
  /** Called whenever the reports change while they show a fault, and when the last one ends. */
  onFaults(lasting: Faults, reported: Faults): void;
}

/**
 * How this broker's copy of the reports stands. At most one read is in flight.
 * current: a watch will signal the next change. overtaken: they changed during the read, so another follows.
 * due: they must be read, at the next tick at the latest.
 */
type ReadState = "current" | "reading" | "overtaken" | "due";

/** The driver of `HealthCore`: pings the other brokers, and reads and writes the reports. See docs/internals/failover.md. */
export class HealthWatch {
  readonly #options: HealthWatchOptions;
  readonly #core: HealthCore;
  readonly #settled: Alarm;
  readonly #condition: Condition;
  readonly #unlisten: () => void;
  #self: (Incarnation & { readonly sessionId: bigint; written?: Buffer }) | undefined;
  #readState: ReadState = "current";
  #isWriting = false;

  constructor(options: HealthWatchOptions) {
    this.#options = options;
    this.#core = new HealthCore({ brokerId: options.brokerId, settleMs: options.timing.settleMs });
    this.#settled = new Alarm(options.host, () => this.#step({ kind: "timer" }));
    this.#condition = new Condition(options.host, options.log, { lasting: true });
    this.#unlisten = options.zookeeper.listen({
      watch: ({ path }) => {
        if (affectsReports(path)) this.#read();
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
    const unreachable: Incarnation[] = [];
    const reaches: Incarnation[] = [];
    for (const { peer, detectors } of this.#options.peers.rows) {
      detectors.pinger?.tick(elapsedMs);
      const state = detectors.pinger?.state;
      if (state === "silent") unreachable.push(peer);
      else if (state === "steady") reaches.push(peer);
    }
    const observed = { ...disks, unreachable, reaches: this.#options.pings ? reaches : undefined };
    this.#options.kept.tick(elapsedMs);
    this.#step({ kind: "observed", observed });
    if (this.#readState === "due") this.#read();
  }

  /** Call before the listeners close, so that the other brokers do not take a shutdown for a fault. */
  close(): void {
    this.#unlisten();
    this.#leave();
    this.#settled.set(undefined);
    this.#condition.close();
    this.#options.peers.closeAll("pinger");
  }

  #leave(): void {
    const { tasks, zookeeper, failures } = this.#options;
    const self = this.#self;
    if (self !== undefined) tasks.run(() => zookeeper.run(removeHealthReport(self)).catch(failures.report));
    this.#self = undefined;
  }

  #step(input: HealthInput): void {
    for (const effect of this.#core.step(input, this.#options.host.clock.monotonicMs())) this.#perform(effect);
  }

  #perform(effect: HealthEffect): void {
    switch (effect.kind) {
      case "report":
        return this.#report(effect.own, effect.expected);
      case "announce":
        this.#log(effect.lasting);
        return this.#options.onFaults(effect.lasting, effect.reported);
      case "setTimer":
        return this.#settled.set(effect.atMs);
      default:
        return assertNever(effect);
    }
  }

  /** The next tick repeats a write or a read that has failed. */
  #report(own: Omit<Observations, "keeps">, expected: Faults): void {
    const { tasks, zookeeper, failures, kept } = this.#options;
    const self = this.#self;
    const isRegistered = self?.sessionId === zookeeper.sessionId;
    if (!isRegistered || this.#isWriting) return;
    // A write that waited for ZooKeeper would report a fault that may be over.
    if (zookeeper.client.state !== "connected") return;
    const plan = kept.plan(expected);
    const data = encodeObservations({ ...own, keeps: plan.keeps });
    const write = async (): Promise<void> => {
      if (self.written?.equals(data) !== true) await zookeeper.run(writeHealthReport(self, data));
      self.written = data;
      await kept.secure(plan);
    };
    this.#isWriting = true;
    tasks.run(async () => {
      await write().catch(failures.report);
      this.#isWriting = false;
    });
  }

  #read(): void {
    const { tasks, zookeeper, failures } = this.#options;
    if (this.#readState === "reading" || this.#readState === "overtaken") {
      this.#readState = "overtaken";
      return;
    }
    this.#readState = "reading";
    tasks.run(async () => {
      const reports = await zookeeper.run(readHealthReports()).catch(failures.report);
      const isCurrent = reports !== undefined && this.#readState === "reading";
      this.#readState = isCurrent ? "current" : "due";
      if (this.#self === undefined || reports === undefined) return;
      if (this.#options.pings) this.#pingOnly(reports);
      this.#step({ kind: "reports", reports });
      if (this.#readState === "due") this.#read();
    });
  }

  #pingOnly(brokers: readonly ProbedBroker[]): void {
    const { host, peers, tasks, timing } = this.#options;
    const options = { clock: host.clock, tasks, timing };
    peers.watchOnly("pinger", brokers, ({ address }) => new Pinger(this.#options.open(address), options));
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

function affectsReports(path: string): boolean {
  if (path === paths.brokers) return true;
  const isRegistration = brokerOfPath(path) !== undefined;
  const isReport = incarnationOfPath("health", path) !== undefined;
  return isRegistration || isReport;
}
