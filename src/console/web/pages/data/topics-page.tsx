import { useMemo, useState, type ReactNode } from "react";
import { usersFirstBy } from "../../../../admin/own-topics.ts";
import type { TopicSummary } from "../../../views/topics.ts";
import {
  Badge,
  Button,
  Card,
  Empty,
  Field,
  Input,
  Link,
  Loaded,
  MayBeHidden,
  Page,
  SearchInput,
  Table,
  TextArea,
  links,
  navigate,
  useApi,
  useFormat,
  useIsLate,
  useParam,
} from "../../ui/index.ts";
import { useFindingsBy } from "../applications/applications-card.tsx";
import { FindingBadges } from "../applications/finding-list.tsx";
import { call, FormDialog } from "./forms.tsx";
import { isInternal, Check, includes, pairsOf, Pending, topicSortKey } from "./parts.tsx";
import { ProtectedBadge } from "./protection.tsx";
import { useText } from "./texts.ts";
import { settingValue } from "../../ui/quantities.ts";

export function TopicsPage(): ReactNode {
  const t = useText();
  const format = useFormat();
  const [search, setSearch] = useParam("q");
  const [internal, setInternal] = useParam("internal");
  const [creating, setCreating] = useState(false);
  const list = useApi("GET /topics", {}, { refreshMs: 3000 });
  const isLate = useIsLate(list);
  const usages = useApi("GET /topic-usage", {}, { refreshMs: 5000, enabled: list.data !== undefined });
  const usage = useMemo(() => new Map(usages.data?.topics.map((one) => [one.name, one])), [usages.data]);
  const all = list.data?.topics.filter((topic) => internal !== "" || !isInternal(topic)) ?? [];
  const shown = usersFirstBy(all, ({ name }) => name).filter(({ name }) => includes(name, search));
  const findingsOf = useFindingsBy("topic");
  const partitions = all.reduce((sum, topic) => sum + topic.partitions, 0);
  return (
    <Page
      title={t.topics.title}
      description={list.data && t.topics.summary(format.number(all.length), format.number(partitions))}
      actions={
        <Button variant="primary" changes onClick={() => setCreating(true)}>
          {t.topics.create}
        </Button>
      }
    >
      <div className="data-bar">
        <SearchInput label={t.topics.search} value={search} onChange={setSearch} />
        <Check label={t.topics.showInternal} value={internal} onChange={setInternal} />
      </div>
      <Card flush>
        <Loaded query={list}>
          {() => (
            <Table
              label={t.topics.title}
              rows={shown}
              sortParam="sort"
              defaultSort="name"
              onOpen={({ name }) => navigate(links.topic(name))}
              rowKey={({ name }) => name}
              empty={
                all.length === 0 ? (
                  <Empty title={t.topics.none}>
                    {t.topics.noneHint}
                    <MayBeHidden />
                  </Empty>
                ) : (
                  <Empty title={t.common.noMatch}>{t.common.noMatchHint}</Empty>
                )
              }
              columns={[
                {
                  id: "name",
                  header: t.topics.name,
                  sort: ({ name }) => topicSortKey(name),
                  cell: (topic) => (
                    <>
                      <Link href={links.topic(topic.name)}>{topic.name}</Link>{" "}
                      {isInternal(topic) && <Badge>{t.topics.internal}</Badge>}
                      {usage.get(topic.name)?.isProtected && <ProtectedBadge />}
                    </>
                  ),
                },
                {
                  id: "health",
                  header: t.topics.health,
                  sort: (one) =>
                    one.offline +
                    (one.unavailable ?? 0) +
                    (one.unwritable ?? 0) +
                    (one.unknown ?? 0) +
                    one.underReplicated,
                  cell: (topic) => (
                    <span className="row">
                      <Health topic={topic} isStale={list.isError || isLate} />
                      <FindingBadges findings={findingsOf(topic.name)} />
                    </span>
                  ),
                },
                {
                  id: "partitions",
                  secondary: true,
                  header: t.common.partitions,
                  align: "right",
                  sort: (one) => one.partitions,
                  cell: (one) => format.number(one.partitions),
                },
                {
                  id: "replicas",
                  secondary: true,
                  header: t.topics.replicas,
                  align: "right",
                  sort: (one) => one.replicationFactor,
                  cell: (one) => one.replicationFactor,
                },
                {
                  id: "records",
                  header: t.common.records,
                  align: "right",
                  sort: ({ name }) => usage.get(name)?.records ?? -1,
                  cell: ({ name }) => <Pending value={usage.get(name)?.records} format={format.number} />,
                },
                {
                  id: "size",
                  secondary: true,
                  header: t.topics.size,
                  align: "right",
                  sort: ({ name }) => usage.get(name)?.bytes ?? -1,
                  cell: ({ name }) => <Pending value={usage.get(name)?.bytes} format={format.bytes} />,
                },
              ]}
            />
          )}
        </Loaded>
      </Card>
      {creating && <CreateTopic brokers={list.data?.brokers ?? 1} onClose={() => setCreating(false)} />}
    </Page>
  );
}

/** `isStale`: the last attempt to load the topic has failed, or is late. */
export function Health({ topic, isStale }: { readonly topic: TopicSummary; readonly isStale: boolean }): ReactNode {
  const t = useText();
  if (isStale) return <Badge>{t.topics.stale}</Badge>;
  if (topic.offline > 0) return <Badge tone="bad">{t.topics.offline(topic.offline)}</Badge>;
  if (topic.unavailable !== undefined) return <Badge tone="bad">{t.topics.unavailable(topic.unavailable)}</Badge>;
  if (topic.unwritable !== undefined) return <Badge tone="bad">{t.topics.unwritable(topic.unwritable)}</Badge>;
  if (topic.underReplicated > 0) return <Badge tone="warn">{t.topics.underReplicated(topic.underReplicated)}</Badge>;
  if (topic.unknown !== undefined) return <Badge title={t.topics.unknownHint}>{t.topics.unknown(topic.unknown)}</Badge>;
  return <Badge tone="good">{t.topics.healthy}</Badge>;
}

function CreateTopic({ brokers, onClose }: { readonly brokers: number; readonly onClose: () => void }): ReactNode {
  const t = useText();
  const create = async (field: (name: string) => string): Promise<void> => {
    const topic = field("topic").trim();
    await call("POST /topics", {
      topic,
      partitions: Number(field("partitions")),
      ...(field("replicationFactor") !== "" && { replicationFactor: Number(field("replicationFactor")) }),
      settings: Object.fromEntries(
        pairsOf(field("settings"), t).map(([name, value]) => [name, settingValue(name, value.trim())]),
      ),
    });
    navigate(links.topic(topic));
  };
  return (
    <FormDialog title={t.topics.create} action={t.topics.create} onSubmit={create} onClose={onClose}>
      <Field label={t.topics.name} hint={t.topics.nameHint}>
        <Input name="topic" required maxLength={249} />
      </Field>
      <div className="data-fields">
        <Field label={t.common.partitions}>
          <Input name="partitions" type="number" required min={1} max={100_000} defaultValue={3} />
        </Field>
        <Field label={t.topics.replicationFactor}>
          <Input name="replicationFactor" type="number" min={1} max={brokers} placeholder={t.topics.default} />
        </Field>
      </div>
      <Field label={t.topics.settings} hint={t.topics.settingsHint}>
        <TextArea name="settings" rows={3} placeholder="cleanup.policy=compact" />
      </Field>
    </FormDialog>
  );
}
