import type { ReactNode } from "react";
import type { OldestRecord } from "../../../../admin/applications/unread.ts";
import type { RebalanceEvent } from "../../../../kafka/protocol/group-activity/types.ts";
import type { TopicPartition } from "../../../../kafka/protocol/topic-partition.ts";
import type { GroupActivityView } from "../../../views/group-activity.ts";
import type { GroupDetail, GroupPartition } from "../../../views/groups.ts";
import { Card, ErrorText, Link, Notice, Table, useApi, useFormat, type Column } from "../../ui/index.ts";
import { recordPath, recordsPath } from "../data/parts.tsx";
import { visible } from "../data/payload.ts";
import { useApplicationText } from "./texts.ts";

const ACTIVITY_EVERY_MS = 3000;
/** Each refresh fetches records. */
const UNREAD_EVERY_MS = 15_000;

/** What a group's page knows beyond its members and offsets. */
export interface Activity {
  /** Share groups and groups in ZooKeeper have none. */
  readonly applies: boolean;
  readonly view: GroupActivityView | undefined;
  readonly error: Error | null;
  /** By the records' timestamps. */
  readonly oldestAgeMs: number | undefined;
  readonly unmovedAt: (at: TopicPartition) => GroupActivityView["unmoved"][number] | undefined;
  readonly oldestAt: (at: TopicPartition) => OldestRecord | undefined;
}

function lookup<Row extends TopicPartition>(rows: readonly Row[]): (at: TopicPartition) => Row | undefined {
  const byName = new Map(rows.map((row) => [`${row.topic}-${row.partition}`, row]));
  return ({ topic, partition }) => byName.get(`${topic}-${partition}`);
}

export function useActivity(group: string, detail: GroupDetail | undefined): Activity {
  const applies = detail !== undefined && detail.type !== "share" && detail.type !== "zookeeper";
  const lags = applies && detail.partitions.some(({ lag }) => (lag ?? 0) > 0);
  const { data: view, error } = useApi(
    "GET /group/activity",
    { group },
    { refreshMs: ACTIVITY_EVERY_MS, enabled: applies },
  );
  const read = useApi("GET /group/unread", { group }, { refreshMs: UNREAD_EVERY_MS, enabled: lags }).data;
  // The records are read less often than the offsets, so a partition may have caught up since.
  const rowAt = lookup(detail?.partitions ?? []);
  const unread = (read?.partitions ?? []).filter((at) => (rowAt(at)?.lag ?? 0) > 0);
  const unreadAt = lookup(unread);
  return {
    applies,
    view,
    error,
    oldestAgeMs: unread[0]?.oldest?.ageMs,
    unmovedAt: lookup(view?.unmoved ?? []),
    oldestAt: (at) => unreadAt(at)?.oldest,
  };
}

/** This is no finding, because many healthy consumers begin at the latest offset, or commit late or never. */
export function UncommittedNote({ detail }: { readonly detail: GroupDetail }): ReactNode {
  const t = useApplicationText();
  const uncommitted = detail.partitions.filter(({ committed, lagMax }) => committed === null && (lagMax ?? 0) > 0);
  const [first] = uncommitted;
  if (first === undefined) return null;
  const { topic, partition, start } = first;
  const name = `${topic}-${partition}`;
  const hasMember = uncommitted.some(({ memberId }) => memberId !== null);
  return (
    <Notice>
      {t.uncommitted(name, uncommitted.length - 1)} {hasMember ? t.uncommittedMember : t.uncommittedPast}{" "}
      <Link href={recordsPath(topic, { partition, offset: start ?? 0 })}>{t.firstRecords(name)}</Link>
    </Notice>
  );
}

/** For the table of a group's offsets. */
export function useActivityColumns({ applies, view, unmovedAt, oldestAt }: Activity): Column<GroupPartition>[] {
  const [t, format] = [useApplicationText(), useFormat()];
  if (!applies) return [];
  const oldest: Column<GroupPartition> = {
    id: "oldest",
    header: t.oldestUnread,
    secondary: true,
    align: "right",
    sort: (at) => oldestAt(at)?.ageMs ?? -1,
    cell(at) {
      const record = oldestAt(at);
      if (record === undefined) return <span className="muted">–</span>;
      return (
        <Link
          href={recordPath({ ...at, offset: record.offset })}
          title={t.openRecord(`${at.topic}-${at.partition}`, record.offset)}
        >
          {record.ageMs === undefined ? t.noTimestamp : format.duration(record.ageMs)}
        </Link>
      );
    },
  };
  if (view?.history !== "kept") return [oldest];
  const unmoved: Column<GroupPartition> = {
    id: "unmoved",
    header: t.unmoved,
    secondary: true,
    align: "right",
    sort: (at) => unmovedAt(at)?.unmovedMs ?? -1,
    cell(at) {
      const found = unmovedAt(at);
      if (found === undefined) return <span className="muted">–</span>;
      return (
        <span
          className={found.isStuck ? "text-bad" : undefined}
          title={t.since(format.time(view.atMs - found.unmovedMs))}
        >
          {format.duration(found.unmovedMs)}
        </span>
      );
    },
  };
  return [oldest, unmoved];
}

export function Rebalances({ activity: { applies, view, error } }: { readonly activity: Activity }): ReactNode {
  const [t, format] = [useApplicationText(), useFormat()];
  if (!applies) return null;
  if (view?.history !== "kept")
    return (
      <Card title={t.rebalances}>
        <p className="muted">
          {view === undefined ? error === null ? "…" : <ErrorText error={error} /> : t.noGroupHistory[view.history]}
        </p>
      </Card>
    );
  const { atMs, events, recent } = view;
  const causeOf = ({ cause, reason }: RebalanceEvent): string =>
    `${t.causes[cause]}${reason === "" ? "" : ` · ${visible(reason)}`}`;
  return (
    <Card
      flush
      title={t.rebalances}
      description={recent.count === 0 ? undefined : t.recentRebalances(recent.count, format.duration(recent.withinMs))}
    >
      <Table
        label={t.rebalances}
        rows={events.map((event, index) => ({ ...event, index }))}
        rowKey={({ index }) => index}
        maxHeight={296}
        empty={<p className="data-note">{t.noRebalances}</p>}
        columns={[
          {
            id: "time",
            header: t.time,
            secondary: true,
            minWidth: "max-content",
            cell: ({ ageMs }) => <span className="mono muted">{format.time(atMs - ageMs)}</span>,
          },
          { id: "age", header: t.age, align: "right", cell: ({ ageMs }) => format.duration(ageMs) },
          {
            id: "duration",
            header: t.duration,
            secondary: true,
            align: "right",
            cell: ({ durationMs }) => (durationMs === undefined ? t.inProgress : format.duration(durationMs)),
          },
          {
            id: "client",
            header: t.client,
            cell: ({ clientId, memberId, host }) => (
              <span title={visible(`${memberId} ${host}`)}>{visible(clientId) || "–"}</span>
            ),
          },
          { id: "cause", header: t.cause, cell: (event) => <span title={causeOf(event)}>{causeOf(event)}</span> },
        ]}
      />
    </Card>
  );
}
