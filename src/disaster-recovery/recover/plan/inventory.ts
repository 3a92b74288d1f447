import { isGivenUp } from "../../../kafka/znodes/recovery.ts";
import { must } from "../../../lib/assert.ts";
import { counterOf, zxid } from "../../../zookeeper/protocol/ids.ts";
import { ascending } from "../elections.ts";
import type { Situation } from "../orders.ts";
import type { BrokerReport, BrokerSettings, Metadata, StoredLog } from "../report.ts";
import { requireOneReportEach, requireOwnBackup, chooseCluster } from "./refusals.ts";
import { chooseBase, rankHistories, type BaseHistory } from "./base-history.ts";

/** A run within this time of a recovery may finish it. Later, its leftovers would only surprise the operator. */
const RECENT_RECOVERY_MS = 7 * 24 * 3_600_000;

/** What is left of the cluster, according to all reports. */
export interface Inventory extends Situation {
  readonly clusterId: string;
  /** Those that have reported, by ascending id. */
  readonly brokers: readonly BrokerReport[];
  /** The brokers that have data of this cluster, even if the operator has called them lost. */
  readonly survivors: readonly BrokerReport[];
  /** The brokers that have data of another cluster. */
  readonly strangers: readonly BrokerReport[];
  /** The survivors that an earlier recovery took for lost. */
  readonly returned: readonly number[];
  /** Every broker that the cluster has had or is to have. */
  readonly allBrokers: readonly number[];
  /** Those of them that are no survivors. */
  readonly withoutData: readonly number[];
  /** The brokers that will start, with or without data. */
  readonly starting: readonly number[];
  readonly settings: BrokerSettings;
  readonly logs: readonly StoredLog[];
  /** Every history of every member, the best first. */
  readonly ranked: readonly BaseHistory[];
  /** The history from which a new one would be made. */
  readonly base: BaseHistory | undefined;
  /** Kafka's znodes in `base`. Without `hasMetadata` they belong to no cluster. */
  readonly metadata: Metadata | undefined;
  readonly hasMetadata: boolean;
}

export function takeInventory(situation: Situation): Inventory {
  const { reports, roster, backup } = situation;
  requireOneReportEach(reports);
  const clusterId = chooseCluster(situation);
  requireOwnBackup(backup, clusterId);
  const brokers = reports
    .flatMap(({ broker }) => broker ?? [])
    .filter(({ id }) => id >= 0)
    .toSorted((a, b) => a.id - b.id);
  const survivors = brokers.filter((one) => hasDataOf(one, clusterId));
  const { settings } = must(survivors[0], "a broker of the cluster");
  const ranked = rankHistories(reports, survivors, settings.chroot);
  const base = chooseBase(ranked, clusterId);
  const metadata = base?.metadata;
  const lost = lostBrokers(situation);
  const starting = roster ?? brokers.map(({ id }) => id);
  const assigned = metadata?.partitions.flatMap(({ replicas }) => replicas) ?? [];
  const lostWithBroker = lost.filter((id) => situation.memberOnlyHosts?.includes(id) !== true);
  const allBrokers = ascending([...starting, ...assigned, ...lostWithBroker]);
  return {
    ...situation,
    lost,
    clusterId,
    brokers,
    survivors,
    strangers: brokers.filter((one) => one.clusterId !== undefined && one.clusterId !== clusterId),
    returned: survivors
      .filter(({ id, generation }) => isGivenUp(metadata?.recovery, id, generation))
      .map(({ id }) => id),
    allBrokers,
    withoutData: allBrokers.filter((id) => !survivors.some((one) => one.id === id)),
    starting,
    settings,
    logs: survivors.flatMap(({ logs }) => logs),
    ranked,
    base,
    metadata,
    hasMetadata: metadata?.clusterId === clusterId,
  };
}

export function hasLostDisks({ withoutData, survivors }: Inventory): boolean {
  return withoutData.length > 0 || survivors.some(({ emptyDirectories }) => emptyDirectories.length > 0);
}

export function recentRecovery({ metadata, wallMs }: Inventory): Metadata["recovery"] {
  const recovery = metadata?.recovery;
  if (recovery === undefined) return undefined;
  return wallMs - recovery.recoveredMs < RECENT_RECOVERY_MS ? recovery : undefined;
}

/** ZooKeeper's data as the last recovery wrote it. Only the member on which it was written has a copy. */
export function asRecovered({ ranked, metadata }: Inventory): Metadata | undefined {
  const { recoveredMs } = must(metadata?.recovery, "record of a recovery");
  const withoutTransactions = ranked.filter(({ history }) => counterOf(zxid(history.zxid)) === 0);
  const descendants = withoutTransactions.filter((one) => one.metadata?.recovery?.recoveredMs === recoveredMs);
  const [first] = descendants.toSorted((a, b) => a.history.zxid - b.history.zxid);
  return first?.metadata?.access === undefined ? undefined : first.metadata;
}

/** Logs without a meta.properties are taken for this cluster's. */
function hasDataOf(broker: BrokerReport, clusterId: string): boolean {
  return broker.clusterId === undefined ? broker.logs.length > 0 : broker.clusterId === clusterId;
}

/** A lost host stands for those of its brokers that have no data: only the disk of its first one may be lost. */
function lostBrokers({ reports, lost, roster = [], hostOf }: Situation): readonly number[] {
  if (hostOf === undefined) return lost;
  const partitions = reports.flatMap(({ member, live }) => [
    ...(live?.stuck ?? []),
    ...(member?.histories.flatMap(({ clusters }) => clusters.flatMap((one) => one.partitions)) ?? []),
  ]);
  const running = reports.flatMap(({ live }) => live?.brokers ?? []);
  const withData = reports.flatMap(({ broker }) =>
    broker !== undefined && (broker.clusterId !== undefined || broker.logs.length > 0) ? broker.id : [],
  );
  const left = new Set([...running, ...withData]);
  const known = [...roster, ...partitions.flatMap(({ replicas }) => replicas)];
  return ascending([...lost, ...known.filter((id) => lost.includes(hostOf(id)) && !left.has(id))]);
}
