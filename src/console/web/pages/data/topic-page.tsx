import { useState, type CSSProperties, type ReactNode } from "react";
import type { TopicWrites } from "../../../../admin/applications/topic-writes.ts";
import type { PartitionView, TopicView } from "../../../views/topics.ts";
import {
  Button,
  Card,
  Field,
  Input,
  Link,
  Loaded,
  Page,
  Stat,
  Stats,
  Table,
  Tabs,
  navigate,
  threadColor,
  useApi,
  useFormat,
  useIsLate,
  useParam,
} from "../../ui/index.ts";
import { FindingBadges, FindingList } from "../applications/finding-list.tsx";
import { Refusals, WriteShares } from "../applications/topic-activity.tsx";
import { call, FormDialog } from "./forms.tsx";
import { GroupsOfTopic } from "./groups-page.tsx";
import { NewestRecords } from "./newest-records.tsx";
import { isInternal, largest, recordsPath } from "./parts.tsx";
import { useText } from "./texts.ts";
import { TopicSettings } from "./settings.tsx";
import { Health } from "./topics-page.tsx";
import { Harm } from "./harm.tsx";
import { ConfirmDeletion, ProtectedBadge, SwitchProtection, useProtection, useProtectionText } from "./protection.tsx";

const ACTIVITY_EVERY_MS = 3000;
const ACTIVITY_MS_PER_PARTITION = 2;

export function TopicPage({ topic }: { readonly topic: string }): ReactNode {
  const t = useText();
  const [tab, setTab] = useParam("tab");
  const [dialog, setDialog] = useState<"add" | "purge" | "delete" | "protect" | "lift">();
  const words = useProtectionText();
  const protection = useProtection(topic);
  const isProtected = protection.data?.isProtected === true;
  const query = useApi("GET /topics/:topic", { topic }, { refreshMs: 2000 });
  const view = query.data;
  const isLate = useIsLate(query);
  const activityMs = ACTIVITY_EVERY_MS + ACTIVITY_MS_PER_PARTITION * (view?.partitions ?? 0);
  const activityQuery = useApi("GET /topics/:topic/activity", { topic }, { refreshMs: activityMs });
  const activity = activityQuery.isError ? undefined : activityQuery.data;
  const findings = activity?.findings ?? [];
  const close = (): void => setDialog(undefined);
  return (
    <Page
      title={topic}
      crumbs={[{ label: t.topics.title, href: "/topics" }]}
      status={
        <>
          {view && <Health topic={view} isStale={query.isError || isLate} />}
          {view && isProtected && <ProtectedBadge />}
          <FindingBadges findings={findings} />
        </>
      }
      actions={
        view && (
          <>
            {!isInternal(view) && (
              <>
                <Button changes onClick={() => setDialog("add")}>
                  {t.topics.addPartitions}
                </Button>
                <Button
                  changes
                  disabled={protection.isPending}
                  onClick={() => setDialog(isProtected ? "lift" : "protect")}
                >
                  {isProtected ? words.lift : words.protect}
                </Button>
                <Button changes onClick={() => setDialog("purge")}>
                  {t.topics.purge}
                </Button>
                <Button changes variant="danger" onClick={() => setDialog("delete")}>
                  {t.topics.delete}
                </Button>
              </>
            )}
            <Button variant="primary" onClick={() => navigate(recordsPath(topic))}>
              {t.topics.browse}
            </Button>
          </>
        )
      }
    >
      <FindingList findings={findings} />
      {view === undefined && activity !== undefined && activity.refusals.length > 0 && <Refusals activity={activity} />}
      <Loaded query={query}>
        {(loaded) => (
          <>
            <Totals view={loaded} writes={activity?.writes} />
            <Tabs
              label={topic}
              value={tab}
              onChange={setTab}
              options={[
                { value: "", label: t.common.partitions },
                { value: "settings", label: t.topics.settings },
                { value: "groups", label: t.common.groups },
              ]}
            />
            {tab === "settings" ? (
              <TopicSettings topic={topic} />
            ) : tab === "groups" ? (
              <GroupsOfTopic topic={topic} />
            ) : (
              <>
                <NewestRecords topic={topic} partitions={loaded.partitions} />
                {activity !== undefined && (
                  <div className="columns application-writes">
                    {activity.writes !== null && <WriteShares writes={activity.writes} activity={activity} />}
                    <Refusals activity={activity} />
                  </div>
                )}
                <PartitionMap view={loaded} />
              </>
            )}
          </>
        )}
      </Loaded>
      {dialog === "add" && view && (
        <FormDialog
          title={t.topics.addPartitions}
          action={t.topics.addPartitions}
          onSubmit={(field) => call("POST /topics/:topic/partitions", { topic, count: Number(field("count")) })}
          onClose={close}
        >
          <p>{t.topics.addWarning}</p>
          <Field label={t.topics.newTotal}>
            <Input
              name="count"
              type="number"
              required
              min={view.partitions + 1}
              max={100_000}
              defaultValue={view.partitions + 1}
            />
          </Field>
        </FormDialog>
      )}
      {dialog === "purge" && view && <Purge view={view} onClose={close} />}
      {(dialog === "protect" || dialog === "lift") && (
        <SwitchProtection topic={topic} protects={dialog === "protect"} onClose={close} />
      )}
      {dialog === "delete" && (
        <ConfirmDeletion
          topic={topic}
          title={t.topics.deleteTitle(topic)}
          action={t.topics.delete}
          run={() => call("DELETE /topics/:topic", { topic }).then(() => navigate("/topics"))}
          onClose={close}
        >
          <div className="stack">
            <p>{t.topics.deleteWarning}</p>
            <Harm topic={topic} />
          </div>
        </ConfirmDeletion>
      )}
    </Page>
  );
}

function Purge({ view, onClose }: { readonly view: TopicView; readonly onClose: () => void }): ReactNode {
  const t = useText();
  const [partition, setPartition] = useState("");
  const topic = view.name;
  return (
    <ConfirmDeletion
      topic={topic}
      title={t.topics.purgeTitle(topic)}
      action={t.topics.purge}
      run={() =>
        call("POST /topics/:topic/purge", { topic, ...(partition !== "" && { partition: Number(partition) }) })
      }
      onClose={onClose}
    >
      <div className="stack">
        <p>{t.topics.purgeWarning}</p>
        <Field label={t.common.partition}>
          <Input
            type="number"
            min={0}
            max={view.partitions - 1}
            placeholder={t.common.allPartitions}
            value={partition}
            onChange={(event) => setPartition(event.target.value)}
          />
        </Field>
        <Harm topic={topic} {...(partition !== "" && { partition: Number(partition) })} />
      </div>
    </ConfirmDeletion>
  );
}

function recordCount({ start, end }: PartitionView): number | null {
  return start === null || end === null ? null : end - start;
}

function Totals({
  view,
  writes,
}: {
  readonly view: TopicView;
  readonly writes: TopicWrites | null | undefined;
}): ReactNode {
  const t = useText();
  const format = useFormat();
  const counts = view.partitionViews.map(recordCount);
  const records = counts.reduce<number>((sum, count) => sum + (count ?? 0), 0);
  const bytes = view.partitionViews.flatMap(({ replicas }) => replicas).reduce((sum, one) => sum + (one.bytes ?? 0), 0);
  return (
    <Stats>
      <Stat label={t.common.partitions} value={format.number(view.partitions)} />
      <Stat label={t.topics.replicationFactor} value={view.replicationFactor} />
      <Stat label={t.common.records} value={`${counts.includes(null) ? "≥ " : ""}${format.number(records)}`} />
      <Stat label={t.topics.size} value={format.bytes(bytes)} />
      <Stat
        label={t.topics.writeRate}
        value={writes ? t.topics.perSecond(format.compact(writes.recordsPerSecond)) : "–"}
      />
    </Stats>
  );
}

const ROLES = { leader: "★", follower: "●", lagging: "▲", silent: "?" } as const;

/** A row for each partition and a column for each broker. */
function PartitionMap({ view }: { readonly view: TopicView }): ReactNode {
  const t = useText();
  const format = useFormat();
  const bytesMax = largest(view.partitionViews.flatMap(({ replicas }) => replicas.map(({ bytes }) => bytes)));
  const replicaOn = (broker: number, { leader, replicas }: PartitionView): ReactNode => {
    const replica = replicas.find((one) => one.broker === broker);
    if (replica === undefined) return null;
    const inMetadata = broker === leader ? "leader" : replica.inSync ? "follower" : "lagging";
    const role = view.brokers.some(({ id, silent }) => id === broker && silent) ? "silent" : inMetadata;
    return (
      <span className={`data-replica data-${role}`} style={{ "--thread": threadColor(broker) } as CSSProperties}>
        <span>
          <span aria-hidden="true">{ROLES[role]}</span> {t.topics[role]}
        </span>
        <span>{replica.bytes === null ? "–" : format.bytes(replica.bytes)}</span>
        <i style={{ width: `${(100 * (replica.bytes ?? 0)) / bytesMax}%` }} />
      </span>
    );
  };
  return (
    <Card flush title={t.topics.map}>
      <Table
        label={t.topics.map}
        rows={view.partitionViews}
        rowKey={({ partition }) => String(partition)}
        columns={[
          {
            id: "partition",
            header: t.common.partition,
            sort: ({ partition }) => partition,
            cell: ({ partition }) => <Link href={recordsPath(view.name, { partition })}>{partition}</Link>,
          },
          ...view.brokers.map(({ id, live }) => ({
            id: `broker-${id}`,
            header: `${t.common.broker(id)}${live ? "" : ` (${t.topics.down})`}`,
            minWidth: "11rem",
            sort: ({ replicas }: PartitionView) => replicas.find(({ broker }) => broker === id)?.bytes ?? -1,
            cell: (partition: PartitionView) => replicaOn(id, partition),
          })),
          {
            id: "offsets",
            secondary: true,
            header: t.topics.offsets,
            align: "right",
            cell: ({ leader, start, end }) =>
              leader < 0 ? (
                t.topics.noLeader
              ) : (
                <span className="muted">
                  {start ?? "?"} – {end ?? "?"}
                </span>
              ),
          },
          {
            id: "records",
            header: t.common.records,
            align: "right",
            sort: (one) => recordCount(one) ?? -1,
            cell: (one) => (recordCount(one) === null ? "–" : format.number(recordCount(one) ?? 0)),
          },
        ]}
      />
    </Card>
  );
}
