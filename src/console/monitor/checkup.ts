import { rackLayoutOf } from "../../admin/doctor/check-racks.ts";
import { diagnose } from "../../admin/doctor/diagnose.ts";
import type { Finding } from "../../admin/finding.ts";
import type { BackupAges } from "../../admin/health/backup-age.ts";
import { isUp, type MemberFacts } from "../../admin/health/facts.ts";
import { partitionsOf } from "../../admin/health/impact.ts";
import { rackCaveats, type RackCaveats } from "../../admin/health/rack-advice.ts";
import { racksOf, type RackLayout } from "../../admin/health/rack-loss.ts";
import type { StandbyLag } from "../../admin/health/standby-lag.ts";
import { BrokerProbes } from "../../admin/health/survey-brokers.ts";
import { withStateless } from "../../admin/health/survey-stateless.ts";
import { surveyCluster } from "../../admin/health/survey.ts";
import type { ClusterTarget } from "../../admin/health/target.ts";
import type { Host } from "../../host/host.ts";
import { healthOf, type ClusterSample, type PartitionSample } from "./sample.ts";

/** The ids of a rack's brokers, and of its voters in the quorum. */
export interface RackContents {
  readonly rack: string;
  readonly brokers: readonly number[];
  readonly voters: readonly number[];
}

export interface CheckupResult {
  readonly atMs: number;
  /** Problems first. */
  readonly findings: readonly Finding[];
  readonly rackCaveats: RackCaveats | undefined;
  /** Empty unless the cluster spans racks. */
  readonly rackContents: readonly RackContents[];
  /** Those of the target, or else those that the brokers name. */
  readonly members: readonly MemberFacts[];
  /** By broker id, also of brokers that went down before the console started. */
  readonly racks: ReadonlyMap<number, string | undefined>;
  /** The partitions that only ZooKeeper shows. */
  readonly stateless: readonly PartitionSample[];
  readonly backup: BackupAges | undefined;
  /** Only until the cluster has taken over. */
  readonly standbys?: readonly StandbyLag[] | undefined;
}

const TIMEOUT_MS = 2500;
const AGE_MS_MAX = 60_000;
/** A standby's lag is shown in seconds. */
const STANDBY_AGE_MS_MAX = 10_000;

/** The doctor's findings, renewed when the cluster's state has changed or they are a minute old. */
export class Checkup {
  readonly #host: Host;
  readonly #target: ClusterTarget;
  #last: { readonly state: string; readonly result: CheckupResult } | undefined;
  #running: Promise<CheckupResult> | undefined;

  constructor(host: Host, target: ClusterTarget) {
    this.#host = host;
    this.#target = target;
  }

  async resultFor(sample: ClusterSample): Promise<CheckupResult> {
    const state = JSON.stringify([
      healthOf(sample),
      sample.partitions.length,
      sample.fullBrokers,
      sample.brokers.map((broker) => broker.state),
      sample.members.map(({ role }) => role),
    ]);
    const last = this.#last;
    const ageMsMax = last?.result.standbys === undefined ? AGE_MS_MAX : STANDBY_AGE_MS_MAX;
    if (last?.state === state && this.#host.clock.wallMs() - last.result.atMs < ageMsMax) return last.result;
    this.#running ??= this.#examine(state, sample).finally(() => (this.#running = undefined));
    return await this.#running;
  }

  /** After a change of settings, which no sample shows. */
  forget(): void {
    this.#last = undefined;
  }

  /** A thorough survey would also try the quorum and election ports, which members log as warnings. */
  async #examine(state: string, { brokers }: ClusterSample): Promise<CheckupResult> {
    const live = brokers.flatMap((broker) => (broker.state === "up" && broker.address ? [broker.address] : []));
    const target = { ...this.#target, bootstrap: live.length > 0 ? live : this.#target.bootstrap };
    const cluster = await surveyCluster(this.#host, target, {
      timeoutMs: TIMEOUT_MS,
      thorough: false,
      waitsForBusy: true,
    });
    const source = cluster.brokers.find(isUp)?.advertised?.address;
    const probes = new BrokerProbes(this.#host, TIMEOUT_MS, target.security);
    const topics = source && (await probes.topics(source, { thorough: true }));
    const gaps = [...(cluster.gaps ?? []), ...probes.gaps];
    const stateless = (cluster.topics ?? []).map((topic) => ({
      ...topic,
      partitions: topic.partitions.filter(hasNoState),
    }));
    const stranded = new Map(
      stateless.flatMap(({ name, partitions }) => (partitions.length > 0 ? [[name, partitions]] : [])),
    );
    const facts = {
      nodes: [],
      cluster: { ...cluster, topics: topics ? withStateless(topics, stranded) : cluster.topics, gaps },
    };
    const findings = diagnose(facts)
      .flatMap((check) => check.findings)
      .toSorted((a, b) => a.severity.localeCompare(b.severity));
    const layout = rackLayoutOf(facts);
    const result = {
      atMs: this.#host.clock.wallMs(),
      findings,
      rackCaveats: rackCaveats(layout),
      rackContents: rackContentsOf(layout),
      members: cluster.members,
      stateless: stateless.flatMap(partitionsOf),
      racks: new Map(cluster.brokers.map(({ id, rack }) => [id, rack])),
      backup: cluster.backup,
      standbys: cluster.standbys,
    };
    this.#last = { state, result };
    return result;
  }
}

function hasNoState({ leader, isr }: Pick<PartitionSample, "leader" | "isr">): boolean {
  return leader < 0 && isr.length === 0;
}

function rackContentsOf(layout: RackLayout): RackContents[] {
  return racksOf(layout).map((rack) => {
    const idsIn = (servers: RackLayout["brokers" | "voters"]): number[] =>
      servers.filter((server) => server.rack === rack).map(({ id }) => id);
    return { rack, brokers: idsIn(layout.brokers), voters: idsIn(layout.voters) };
  });
}
