import type { UseQueryResult } from "@tanstack/react-query";
import { useEffect, useState, type ReactNode } from "react";
import { usersTopicsFirst } from "../../../../admin/own-topics.ts";
import type { GroupDetail, GroupMemberView, GroupPartition, LagView } from "../../../views/groups.ts";
import {
  Button,
  Card,
  Chart,
  Confirm,
  Empty,
  Link,
  Loaded,
  Page,
  Stat,
  Stats,
  Table,
  links,
  navigate,
  useApi,
  useFormat,
} from "../../ui/index.ts";
import { FindingBadges, FindingList } from "../applications/finding-list.tsx";
import {
  Rebalances,
  UncommittedNote,
  useActivity,
  useActivityColumns,
  type Activity,
} from "../applications/group-activity.tsx";
import { useApplicationText } from "../applications/texts.ts";
import { call } from "./forms.tsx";
import { DeadLetterNotice, GroupSettings } from "./group-settings.tsx";
import { GroupState, hasDropped, Lag } from "./group-parts.tsx";
import { Pending, recordsPath, topicSortKey } from "./parts.tsx";
import { visible } from "./payload.ts";
import { useProtocolText, useShareText, useZooKeeperGroupText } from "./protocol-texts.ts";
import { ResetOffsets } from "./reset-offsets.tsx";
import { RetryJobs } from "./retry-jobs.tsx";
import { SkipOffer, type ResetTarget } from "./skip-record.tsx";
import { useText } from "./texts.ts";

const SAMPLE_EVERY_MS = 2000;
const SAMPLES_MAX = 900;

interface GroupProps {
  readonly group: string;
  /** Chooses the group in ZooKeeper, even if the brokers have one with this id. */
  readonly inZooKeeper: boolean;
}

function useGroup({ group, inZooKeeper }: GroupProps): UseQueryResult<GroupDetail> {
  const refreshMs = SAMPLE_EVERY_MS;
  const ofBrokers = useApi("GET /group", { group }, { refreshMs, enabled: !inZooKeeper });
  const isMissing = ofBrokers.data === undefined && ofBrokers.errorUpdateCount > 0;
  const ofZooKeeper = useApi("GET /zookeeper-group", { group }, { refreshMs, enabled: inZooKeeper || isMissing });
  const isOnlyInZooKeeper = isMissing && ofZooKeeper.data !== undefined;
  return inZooKeeper || isOnlyInZooKeeper ? ofZooKeeper : ofBrokers;
}

export function GroupPage({ group, inZooKeeper }: GroupProps): ReactNode {
  const zookeeper = useZooKeeperGroupText();
  const protocol = useProtocolText();
  const share = useShareText();
  const t = useText();
  const format = useFormat();
  const [resetting, setResetting] = useState<ResetTarget>();
  const [deleting, setDeleting] = useState(false);
  const query = useGroup({ group, inZooKeeper });
  const detail = query.data;
  const applications = useApplicationText();
  const activity = useActivity(group, detail);
  const findings = activity.view?.findings ?? [];
  const { lag = null, lagMax = null } = detail ?? {};
  const isShare = detail?.type === "share";
  const isZooKeeper = detail?.type === "zookeeper";
  const [samples, setSamples] = useState<readonly (LagView & { readonly atMs: number })[]>([]);
  const sampledAt = query.dataUpdatedAt;
  useEffect(() => {
    if (sampledAt > 0) setSamples((before) => [...before.slice(1 - SAMPLES_MAX), { atMs: sampledAt, lag, lagMax }]);
  }, [sampledAt, lag, lagMax]);
  const bounds = samples.map((sample) => (sample.lag === null ? sample.lagMax : null));
  // The epochs show how far a hand-over of partitions has got, and share groups have none.
  const shownEpochs = isShare ? null : detail?.epochs;
  const active = detail !== undefined && detail.members.length > 0;
  const activeNote = active ? t.groups.active : undefined;
  return (
    <Page
      title={visible(group)}
      crumbs={[{ label: t.groups.title, href: "/groups" }]}
      status={
        detail && (
          <>
            <GroupState state={detail.state} />
            <FindingBadges findings={findings} />
          </>
        )
      }
      description={isZooKeeper ? zookeeper.about : activeNote}
      actions={
        detail &&
        !isZooKeeper && (
          <>
            {isShare && <RetryJobs group={group} />}
            <Button changes variant="danger" disabled={active} onClick={() => setDeleting(true)}>
              {t.groups.delete}
            </Button>
            <Button changes variant="primary" disabled={active} onClick={() => setResetting({})}>
              {t.groups.reset}
            </Button>
          </>
        )
      }
    >
      <Loaded query={query}>
        {(loaded) => (
          <>
            {isShare && <DeadLetterNotice group={group} hasDropped={loaded.partitions.some(hasDropped)} />}
            <FindingList findings={findings} />
            {activity.view?.isUndecided === true && (
              <p className="quiet">{applications.gaps.undecided([visible(group)])}</p>
            )}
            {activity.applies && <UncommittedNote detail={loaded} />}
            <SkipOffer findings={findings} isActive={active} onSkip={setResetting} />
            <Stats>
              {lag === null && lagMax !== null ? (
                <Stat
                  label={t.groups.totalLag}
                  value={t.groups.lagUnknown}
                  hint={t.groups.lagUpTo(format.number(lagMax))}
                />
              ) : (
                <Stat label={t.groups.totalLag} value={lag === null ? "–" : format.number(lag)} />
              )}
              {activity.applies && (
                <Stat
                  label={applications.oldestUnread}
                  value={format.duration(activity.oldestAgeMs)}
                  hint={activity.oldestAgeMs === undefined ? undefined : applications.byTimestamp}
                />
              )}
              {isShare && <ShareStats detail={loaded} />}
              <Stat label={t.groups.members} value={loaded.members.length} />
              <Stat isName label={protocol.type} value={loaded.type} />
              {shownEpochs && (
                <Stat label={protocol.epochs} value={`${shownEpochs.group} / ${shownEpochs.assignment}`} />
              )}
              <Stat isName label={t.groups.assignor} value={loaded.assignor || "–"} />
              <Stat
                label={t.common.coordinator}
                value={
                  isZooKeeper ? (
                    <Link href={links.znode(`/consumers/${group}`)}>ZooKeeper</Link>
                  ) : (
                    <Link href={`/brokers/${loaded.coordinator}`}>{t.common.broker(loaded.coordinator)}</Link>
                  )
                }
              />
            </Stats>
            <Card title={t.groups.chart}>
              <Chart
                label={t.common.lag}
                times={samples.map(({ atMs }) => atMs)}
                series={[
                  { label: t.groups.totalLag, values: samples.map((sample) => sample.lag), color: "var(--accent)" },
                  ...(bounds.some((bound) => bound !== null)
                    ? [{ label: t.groups.lagBound, values: bounds, color: "var(--info)" }]
                    : []),
                ]}
                height={140}
              />
            </Card>
            <Offsets detail={loaded} activity={activity} onReset={active || isZooKeeper ? undefined : setResetting} />
            <Rebalances activity={activity} />
            <Members members={loaded.members} />
            {!isZooKeeper && <GroupSettings group={group} type={loaded.type} />}
          </>
        )}
      </Loaded>
      {resetting && detail && (
        <ResetOffsets
          detail={detail}
          target={resetting}
          isActive={active && !query.isError}
          onClose={() => setResetting(undefined)}
        />
      )}
      {deleting && (
        <Confirm
          typed={visible(group)}
          title={t.groups.deleteTitle(visible(group))}
          action={t.groups.delete}
          run={() => call("POST /group/delete", { group }).then(() => navigate("/groups"))}
          onClose={() => setDeleting(false)}
        >
          <p>{isShare ? share.deleteWarning : t.groups.deleteWarning}</p>
        </Confirm>
      )}
    </Page>
  );
}

function ShareStats({ detail }: { readonly detail: GroupDetail }): ReactNode {
  const share = useShareText();
  const { number } = useFormat();
  const { redeliveries, dropped, deadLetters = null } = detail;
  return (
    <>
      <Stat label={share.redeliveries} value={<Pending value={redeliveries} format={number} />} />
      <Stat
        label={share.dropped}
        value={<Pending value={dropped} format={number} />}
        tone={detail.partitions.some(hasDropped) ? "warn" : undefined}
        hint={deadLetters === null ? undefined : share.deadLetters(number(deadLetters))}
      />
    </>
  );
}

function Offsets({
  detail,
  activity,
  onReset,
}: {
  readonly detail: GroupDetail;
  readonly activity: Activity;
  readonly onReset: ((target: ResetTarget) => void) | undefined;
}): ReactNode {
  const t = useText();
  const share = useShareText();
  const format = useFormat();
  const isShare = detail.type === "share";
  const activityColumns = useActivityColumns(activity);
  const assigned = membersByPartition(detail.members);
  const showsDropped = detail.partitions.some(hasDropped);
  const countColumn = (count: "redeliveries" | "dropped") =>
    ({
      id: count,
      secondary: true,
      header: share[count],
      align: "right",
      sort: (row: GroupPartition) => row[count] ?? -1,
      cell: (row: GroupPartition) => <Pending value={row[count]} format={format.number} />,
    }) as const;
  return (
    <Card flush title={t.topics.offsets}>
      <Table
        label={t.topics.offsets}
        rows={usersTopicsFirst(detail.partitions)}
        rowKey={({ topic, partition }) => `${topic}-${partition}`}
        empty={<Empty title={t.groups.noOffsets}>{t.groups.noOffsetsHint}</Empty>}
        columns={[
          {
            id: "topic",
            header: t.common.topic,
            sort: ({ topic }) => topicSortKey(topic),
            cell: ({ topic }) => <Link href={links.topic(topic)}>{topic}</Link>,
          },
          {
            id: "partition",
            header: t.common.partition,
            align: "right",
            sort: ({ partition }) => partition,
            cell: ({ partition }) => partition,
          },
          {
            id: "committed",
            secondary: true,
            header: isShare ? share.startOffset : t.groups.committed,
            align: "right",
            cell: ({ topic, partition, committed }) =>
              committed === null ? (
                "–"
              ) : (
                <Link href={recordsPath(topic, { partition, offset: committed })}>{committed}</Link>
              ),
          },
          { id: "end", secondary: true, header: t.groups.end, align: "right", cell: ({ end }) => end ?? "–" },
          {
            id: "lag",
            header: t.common.lag,
            align: "right",
            sort: ({ lagMax }) => lagMax ?? -1,
            cell: (row) => <Lag of={row} isStuck={activity.unmovedAt(row)?.isStuck} />,
          },
          ...activityColumns,
          ...(isShare ? [countColumn("redeliveries")] : []),
          ...(showsDropped ? [countColumn("dropped")] : []),
          onReset === undefined
            ? {
                id: "member",
                secondary: true,
                header: isShare ? t.groups.members : t.groups.member,
                cell: ({ topic, partition }) => <Clients members={assigned.get(`${topic}-${partition}`) ?? []} />,
              }
            : {
                id: "actions",
                header: t.common.actions,
                align: "right",
                cell: ({ topic, partition }) => (
                  <Button
                    changes
                    small
                    variant="ghost"
                    label={`${t.groups.resetOne} ${topic}-${partition}`}
                    onClick={() => onReset({ topic, partition })}
                  >
                    {t.groups.resetOne}
                  </Button>
                ),
              },
        ]}
      />
    </Card>
  );
}

function membersByPartition(members: readonly GroupMemberView[]): Map<string, GroupMemberView[]> {
  const byPartition = new Map<string, GroupMemberView[]>();
  for (const member of members) {
    for (const { topic, partition } of member.partitions) {
      const assigned = byPartition.get(`${topic}-${partition}`) ?? [];
      byPartition.set(`${topic}-${partition}`, assigned);
      assigned.push(member);
    }
  }
  return byPartition;
}

function Clients({ members }: { readonly members: readonly GroupMemberView[] }): ReactNode {
  if (members.length === 0) return "–";
  const ids = members.map(({ memberId }) => memberId);
  return (
    <span title={ids.join(", ")}>
      {visible(members.map(({ clientId, memberId }) => clientId || memberId).join(", "))}
    </span>
  );
}

function assignmentText(partitions: GroupMemberView["partitions"]): string {
  const topics = new Map<string, number[]>();
  for (const { topic, partition } of usersTopicsFirst(partitions)) {
    const numbers = topics.get(topic) ?? [];
    topics.set(topic, numbers);
    numbers.push(partition);
  }
  return visible([...topics].map(([topic, numbers]) => `${topic}: ${numbers.join(", ")}`).join(" · "));
}

function Assignment({ partitions }: Pick<GroupMemberView, "partitions">): ReactNode {
  const text = assignmentText(partitions);
  return <span title={text}>{text || "–"}</span>;
}

function Members({ members }: { readonly members: readonly GroupMemberView[] }): ReactNode {
  const protocol = useProtocolText();
  const t = useText();
  return (
    <Card flush title={t.groups.members}>
      <Table
        label={t.groups.members}
        rows={members}
        rowKey={({ memberId }) => memberId}
        empty={<Empty title={t.groups.noMembers}>{t.groups.noMembersHint}</Empty>}
        columns={[
          {
            id: "client",
            header: t.groups.client,
            cell: ({ clientId }) => visible(clientId) || "–",
          },
          {
            id: "member",
            header: t.groups.member,
            cell: ({ memberId, instanceId }) => (
              <span className="mono muted" title={memberId}>
                {visible(instanceId ?? memberId)}
              </span>
            ),
          },
          { id: "host", header: t.groups.host, cell: ({ host }) => host.replace(/^\//, "") || "–" },
          {
            id: "assignment",
            header: t.groups.assignment,
            cell: ({ partitions }) => <Assignment partitions={partitions} />,
          },
          ...(members.some(({ target }) => target !== null)
            ? [
                {
                  id: "target",
                  header: protocol.target,
                  cell: ({ target }: GroupMemberView) => <Assignment partitions={target ?? []} />,
                },
                { id: "epoch", header: protocol.epoch, cell: ({ epoch }: GroupMemberView) => epoch },
              ]
            : []),
        ]}
      />
    </Card>
  );
}
