import { isOtherTopic } from "../../kafka/log/files/topic-identity.ts";
import { VERSION_DIRECTORY } from "../../zookeeper/store/file-names.ts";
import { nameOf } from "../elections.ts";
import type { BrokerReport, History, MemberReport, Metadata, Report, StoredLog } from "../report.ts";

/** Chooses the member's history from which the new one is made. */

export interface Source {
  readonly server: number;
  readonly member: MemberReport;
  readonly history: History;
  readonly metadata: Metadata | undefined;
  readonly isCurrent: boolean;
  /** The brokers' disks show that ZooKeeper went on after it. */
  readonly isStale: boolean;
}

/** The best first. The order is the same on every server, whatever the order of the reports. */
export function rankSources(reports: readonly Report[], survivors: readonly BrokerReport[], chroot: string): Source[] {
  const topics = new Set(survivors.flatMap(({ logs }) => logs.map(({ topic }) => topic)));
  const sources = reports.flatMap(({ member }, server) =>
    member === undefined
      ? []
      : member.histories.map((history) => {
          const metadata = history.clusters.find((one) => one.chroot === chroot);
          return {
            server,
            member,
            history,
            metadata,
            isCurrent: history.name === VERSION_DIRECTORY,
            isStale: survivors.some(({ id, generation }) => (metadata?.generations[id] ?? 0) < generation),
            known: metadata?.topics.filter(({ name }) => topics.has(name)).length ?? 0,
          };
        }),
  );
  // The zxid alone would favour a history that the leader of empty members has truncated and continued.
  return sources.toSorted(
    (a, b) =>
      Number(a.isStale) - Number(b.isStale) ||
      b.known - a.known ||
      b.history.zxid - a.history.zxid ||
      Number(b.isCurrent) - Number(a.isCurrent) ||
      a.member.id - b.member.id,
  );
}

/**
 * An old copy is not used, since it could bring back revoked rights or a shorter retention. Without any history of the
 * cluster, a current one is still the base, because it may have other applications' znodes.
 */
export function chooseSource(ranked: readonly Source[], clusterId: string): Source | undefined {
  return (
    ranked.find(({ metadata, isCurrent, isStale }) => metadata?.clusterId === clusterId && (isCurrent || !isStale)) ??
    ranked.find(
      ({ metadata, isCurrent, history }) =>
        isCurrent && metadata?.clusterId === undefined && history.damage === undefined,
    )
  );
}

/**
 * The logs that a history does not list, which brokers would set aside. One that is not newer than the history may be
 * left over from a deleted topic.
 */
export function unlistedLogs(
  { metadata, history, isStale }: Source,
  logs: readonly StoredLog[],
): (StoredLog & { readonly isNewer: boolean })[] {
  const listed = new Set(metadata?.partitions.map(nameOf));
  const creations = new Map(metadata?.topics.map(({ name, created }) => [name, created]));
  return logs.flatMap((log) => {
    const current = { cluster: metadata?.created ?? "", topic: creations.get(log.topic) ?? "" };
    if (listed.has(nameOf(log)) && !isOtherTopic(log.identity, current)) return [];
    const created = log.identity?.cluster === current.cluster ? log.identity.topic : undefined;
    const [czxid = 0, ctime = 0] = created?.split("@").map(Number) ?? [];
    // A member that has started on an old copy has a later zxid, but no later write of a broker.
    const isLater = czxid > history.zxid || ctime > (metadata?.activeMs || Infinity);
    return { ...log, isNewer: isStale || isLater || created === current.topic };
  });
}

/** A truncation by the leader of empty members can leave the cluster's id in place, so that all seems well. */
export function isOutvoted(reports: readonly Report[], clusterId: string): boolean {
  const survivors = reports.flatMap(({ broker }) => (broker?.clusterId === clusterId ? broker : []));
  const fresh = rankSources(reports, survivors, survivors[0]?.settings.chroot ?? "").filter(
    ({ metadata, isStale }) => metadata?.clusterId === clusterId && !isStale,
  );
  return fresh.length > 0 && fresh.every(({ history }) => history.name.includes(".discarded-"));
}
