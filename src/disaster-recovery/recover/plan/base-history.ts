import { isOtherTopic } from "../../../kafka/log/files/topic-identity.ts";
import { VERSION_DIRECTORY } from "../../../zookeeper/store/file-names.ts";
import { nameOf } from "../elections.ts";
import type { BrokerReport, History, MemberReport, Metadata, Report, StoredLog } from "../report.ts";

/** Chooses the member's history from which the new one is made. */

export interface BaseHistory {
  readonly server: number;
  readonly member: MemberReport;
  readonly history: History;
  readonly metadata: Metadata | undefined;
  /** It is the history that the member starts on, and not a copy beside it. */
  readonly isCurrent: boolean;
  /** The brokers' disks show that ZooKeeper went on after it. False proves nothing: they may have been cut off too. */
  readonly isStale: boolean;
}

/** The best first. The order is the same on every server, whatever the order of the reports. */
export function rankHistories(
  reports: readonly Report[],
  survivors: readonly BrokerReport[],
  chroot: string,
): BaseHistory[] {
  const onDisk = new Set(survivors.flatMap(({ logs }) => logs.map(({ topic }) => topic)));
  const candidates: (BaseHistory & { readonly knownTopics: number })[] = [];
  for (const [server, { member }] of reports.entries()) {
    if (member === undefined) continue;
    for (const history of member.histories) {
      const metadata = history.clusters.find((one) => one.chroot === chroot);
      candidates.push({
        server,
        member,
        history,
        metadata,
        isCurrent: history.name === VERSION_DIRECTORY,
        isStale: survivors.some(({ id, generation }) => (metadata?.generations[id] ?? 0) < generation),
        knownTopics: metadata?.topics.filter(({ name }) => onDisk.has(name)).length ?? 0,
      });
    }
  }
  // The zxid alone would favour a history that the leader of empty members has truncated and continued.
  return candidates.toSorted(
    (a, b) =>
      Number(a.isStale) - Number(b.isStale) ||
      b.knownTopics - a.knownTopics ||
      ensembleZxid(b.history) - ensembleZxid(a.history) ||
      b.history.zxid - a.history.zxid ||
      Number(b.isCurrent) - Number(a.isCurrent) ||
      a.member.id - b.member.id,
  );
}

/** The last zxid that an ensemble gave the history, as opposed to one that a recovery made up. */
export function ensembleZxid({ zxid, recoveredFrom }: History): number {
  return recoveredFrom ?? zxid;
}

export function chooseBase(ranked: readonly BaseHistory[], clusterId: string): BaseHistory | undefined {
  // An old copy could bring back rights that were revoked long ago.
  const usable = ranked.filter(({ isCurrent, isStale }) => isCurrent || !isStale);
  const ofCluster = usable.find(({ metadata }) => metadata?.clusterId === clusterId);
  if (ofCluster !== undefined) return ofCluster;
  // A history without any cluster is still the base, because it may have other applications' znodes.
  return ranked.filter(canStart).find(({ metadata }) => metadata?.clusterId === undefined);
}

export function canStart({ isCurrent, history }: BaseHistory): boolean {
  return isCurrent && history.damage === undefined;
}

/** The logs that a history does not list, which brokers would set aside. */
export function unlistedLogs({ metadata }: BaseHistory, logs: readonly StoredLog[]): StoredLog[] {
  const listed = new Set(metadata?.partitions.map(nameOf));
  const creations = new Map(metadata?.topics.map(({ name, created }) => [name, created]));
  const cluster = metadata?.created ?? "";
  return logs.filter((log) => {
    const current = { cluster, topic: creations.get(log.topic) ?? "" };
    return !listed.has(nameOf(log)) || isOtherTopic(log.identity, current);
  });
}

/** Whether an unlisted log was created after the history ended. Otherwise it may be left over from a deleted topic. */
export function isNewerThan({ metadata, history }: BaseHistory, { topic, identity }: StoredLog): boolean {
  if (identity === undefined || identity.cluster !== metadata?.created) return false;
  const [czxid = 0, ctime = 0] = identity.topic.split("@").map(Number);
  if (czxid > history.zxid) return true;
  // A member that has started on an old copy has a later zxid, but no later write of a broker.
  const { activeMs } = metadata;
  if (activeMs > 0 && ctime > activeMs) return true;
  const isAddedPartition = metadata.topics.some(({ name, created }) => name === topic && created === identity.topic);
  return isAddedPartition;
}

/** A truncation by the leader of empty members can leave the cluster's id in place, so that all seems well. */
export function isOutvoted(ranked: readonly BaseHistory[], clusterId: string): boolean {
  const fresh = ranked.filter(({ metadata, isStale }) => metadata?.clusterId === clusterId && !isStale);
  return fresh.length > 0 && fresh.every(({ history }) => history.name.includes(".discarded-"));
}
