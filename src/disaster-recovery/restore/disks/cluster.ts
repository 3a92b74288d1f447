import type { Configs } from "../../backup/topic-configs.ts";
import type { ConfigEntity } from "../../../kafka/znodes/config.ts";
import { paths } from "../../../kafka/znodes/paths.ts";
import { must } from "../../../lib/assert.ts";
import { grouped, maxOf } from "../../../lib/collections/lists.ts";
import { someOf } from "../../../lib/text/wording.ts";
import { ascending, nameOf } from "../../recover/elections.ts";
import { EPOCH_MARGIN } from "../../recover/plan/metadata.ts";
import { canStart, rankHistories, type BaseHistory } from "../../recover/plan/base-history.ts";
import type { BrokerReport, Metadata, StoredLog } from "../../recover/report.ts";
import { epochOf, zxid } from "../../../zookeeper/protocol/ids.ts";
import { restoreError, type NodeSurvey } from "./steps.ts";

/** The cluster to restore into, as its nodes' disks show it. */

export interface SurveyedNode extends NodeSurvey {
  readonly machine: string;
}

/** `server` is an index into the nodes. */
export type TargetBroker = BrokerReport &
  NonNullable<NodeSurvey["storage"]> & { readonly server: number; readonly machine: string };

export interface TargetCluster {
  /** By ascending id. */
  readonly brokers: readonly TargetBroker[];
  /** The first broker, whose settings stand for those of all. */
  readonly model: TargetBroker;
  /** The indexes of the nodes that are members. */
  readonly members: readonly number[];
  /** The history from which the new one is made. */
  readonly base: BaseHistory;
  readonly metadata: Metadata;
  readonly nextEpoch: number;
  /** By topic, in the order of their numbers. */
  readonly partitions: ReadonlyMap<string, Metadata["partitions"]>;
  /** By partition name. */
  readonly logs: ReadonlyMap<string, readonly (StoredLog & { readonly broker: number })[]>;
  /** An unfinished restore keeps some broker from starting. */
  readonly isFenced: boolean;
  /** That restore has written the metadata, so it can only be finished. */
  readonly isCommitted: boolean;
}

const ALL_NODES_ADVICE =
  "--keep-offsets writes to the disks of all brokers and members. For a cluster of several servers, use -f cluster.yaml";

/** Throws ERR_RESTORE unless the nodes are one whole cluster. */
export function describeTarget(nodes: readonly SurveyedNode[]): TargetCluster {
  const reports = nodes.map(({ report }) => report);
  const brokers = nodes
    .flatMap(({ report: { broker }, storage, machine }, server) =>
      broker === undefined ? [] : { ...broker, ...must(storage, "the broker's storage"), server, machine },
    )
    .toSorted((a, b) => a.id - b.id);
  const members = reports.flatMap(({ member }) => member ?? []);
  const [model] = brokers;
  if (model === undefined || members.length === 0)
    throw restoreError(`there is no ${model === undefined ? "broker" : "ZooKeeper member"} here. ${ALL_NODES_ADVICE}`);
  requirePresent(
    "ZooKeeper members",
    members.flatMap(({ voters }) => voters),
    members,
  );
  const unused = brokers.find(({ clusterId, emptyDirectories }) => !clusterId || emptyDirectories.length > 0);
  if (unused !== undefined)
    throw restoreError(
      `broker ${unused.id} has not yet run with all its log directories. Start the cluster once, and run the command again`,
    );

  const unfinished = brokers.flatMap(({ directories }) => directories.flatMap((one) => one.unfinished ?? []));
  const sealedRuns = new Set(unfinished.flatMap(({ run }) => run ?? []));
  const isCommit = ({ metadata }: BaseHistory): boolean => sealedRuns.has(metadata?.restore?.run ?? "");
  const histories = rankHistories(reports, brokers, model.settings.chroot);
  const base = newestHistory(histories, brokers, isCommit);
  const metadata = must(base.metadata, "the cluster's metadata");
  requirePresent(
    "brokers",
    metadata.partitions.flatMap(({ replicas }) => replicas),
    brokers,
  );
  const partitions = metadata.partitions.toSorted((a, b) => a.partition - b.partition);
  const logs = brokers.flatMap(({ id, logs: own }) => own.map((log) => ({ ...log, broker: id })));
  return {
    brokers,
    model,
    members: reports.flatMap(({ member }, server) => (member === undefined ? [] : server)),
    base,
    metadata,
    nextEpoch: epochOf(zxid(maxOf(histories.map(({ history }) => history.zxid)))) + EPOCH_MARGIN,
    partitions: grouped(partitions, ({ topic }) => topic),
    logs: grouped(logs, nameOf),
    isFenced: unfinished.length > 0,
    isCommitted: isCommit(base),
  };
}

function requirePresent(what: string, ids: readonly number[], found: readonly { readonly id: number }[]): void {
  const absent = ascending(ids).filter((id) => !found.some((one) => one.id === id));
  if (absent.length > 0) throw restoreError(`some ${what} are not here (${someOf(absent)}). ${ALL_NODES_ADVICE}`);
}

function newestHistory(
  histories: readonly BaseHistory[],
  brokers: readonly TargetBroker[],
  isCommit: (history: BaseHistory) => boolean,
): BaseHistory {
  // A running broker's generation may advance between two reports. The plan is made again once all have stopped.
  const isRunning = brokers.some((broker) => broker.isRunning);
  const usable = histories
    .filter(({ metadata }) => brokers.every(({ clusterId }) => clusterId === metadata?.clusterId))
    .filter(({ isStale }) => isRunning || !isStale)
    .toSorted((a, b) => b.history.zxid - a.history.zxid);
  // A run that was killed while it replaced a member's history has left only copies there.
  const base = usable.find(canStart) ?? usable.find((one) => isCommit(one) && one.history.damage === undefined);
  if (base !== undefined) return base;
  throw restoreError("ZooKeeper's data is missing, or does not match the brokers' disks. Run odradek recover first");
}

export function hasHadRecords({ offset, highWatermark }: StoredLog): boolean {
  return offset > 0 || highWatermark > 0;
}

export function replicasMaxOf({ brokers, model }: TargetCluster): number {
  const racks = new Set(brokers.map(({ rack }) => rack));
  return model.onePerRack && !racks.has(null) ? racks.size : brokers.length;
}

/** Looks up the stored config of a user, client, address or group. */
export function entityConfigsIn({ access }: Metadata): (entity: ConfigEntity) => Configs {
  const stored = new Map(access?.entities.map(({ type, name, config }) => [paths.config(type, name), config]));
  return ({ type, name }) => stored.get(paths.config(type, name)) ?? {};
}
