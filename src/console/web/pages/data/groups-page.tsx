import { useMemo, useState, type ReactNode } from "react";
import type { GroupSummary, ShareCounts } from "../../../views/groups.ts";
import { visible } from "./payload.ts";
import {
  Badge,
  Button,
  Card,
  Empty,
  Link,
  Loaded,
  MayBeHidden,
  Page,
  SearchInput,
  Table,
  links,
  navigate,
  useApi,
  useFormat,
  useParam,
} from "../../ui/index.ts";
import { includes, largest, Meter, Pending } from "./parts.tsx";
import { useShareText } from "./protocol-texts.ts";
import { useText } from "./texts.ts";

const LAG_EVERY_MS = 5000;
const PAGE_GROUPS = 1000;

export function GroupsPage(): ReactNode {
  const t = useText();
  const share = useShareText();
  const format = useFormat();
  const [search, setSearch] = useParam("q");
  const [offset, setOffset] = useState(0);
  // While one page holds all groups, the search runs here, where it also knows their topics.
  const [isPaged, setPaged] = useState(false);
  const page = { offset, limit: PAGE_GROUPS, ...(isPaged && { search }) };
  const list = useApi("GET /groups", page, { refreshMs: 3000, keepPrevious: true });
  const lagQuery = useApi("GET /group-lag", page, { refreshMs: LAG_EVERY_MS, enabled: list.data !== undefined });
  const counts = list.data?.counts ?? { all: 0, active: 0, matching: 0 };
  if (!isPaged && counts.all > PAGE_GROUPS) setPaged(true);
  const lags = useMemo(() => new Map(lagQuery.data?.groups.map((one) => [one.id, one])), [lagQuery.data]);
  const lagMax = largest([...lags.values()].map(({ lag }) => lag));
  const all = list.data?.groups ?? [];
  const topicsOf = (id: string): string =>
    lags
      .get(id)
      ?.topics.map(({ topic }) => topic)
      .join(", ") ?? "";
  const active = isPaged ? counts.active : all.filter(({ members }) => (members ?? 0) > 0).length;
  const hasShareGroups = all.some(({ type }) => type === "share");
  const showsDropped = [...lags.values()].some(hasDropped);
  const countColumn = (count: "redeliveries" | "dropped") =>
    ({
      id: count,
      header: share[count],
      align: "right",
      sort: ({ id }: GroupSummary) => lags.get(id)?.[count] ?? -1,
      cell: ({ id, type }: GroupSummary) =>
        type === "share" && <Pending value={lags.get(id)?.[count]} format={format.number} />,
    }) as const;
  return (
    <Page
      title={t.groups.title}
      description={list.data && t.groups.summary(format.number(counts.all), format.number(active))}
    >
      <div className="data-bar">
        <SearchInput
          label={isPaged ? t.groups.searchIds : t.groups.search}
          value={search}
          onChange={(text) => {
            setOffset(0);
            setSearch(text);
          }}
        />
      </div>
      <Pager offset={offset} total={counts.matching} onChange={setOffset} />
      <Card flush>
        <Loaded query={list}>
          {() => (
            <Table
              label={t.groups.title}
              sortParam="sort"
              defaultSort="group"
              onOpen={({ id }) => navigate(links.group(id))}
              rows={all.filter(({ id }) => includes(id, search) || includes(topicsOf(id), search))}
              rowKey={({ id }) => id}
              empty={
                counts.all === 0 ? (
                  <Empty title={t.groups.none}>
                    {t.groups.noneHint}
                    <MayBeHidden />
                  </Empty>
                ) : (
                  <Empty title={t.common.noMatch}>{t.common.noMatchHint}</Empty>
                )
              }
              columns={[
                {
                  id: "group",
                  header: t.groups.group,
                  sort: ({ id }) => id,
                  cell: ({ id, type }) => <GroupLink id={id} isShare={type === "share"} />,
                },
                {
                  id: "state",
                  header: t.common.state,
                  sort: ({ state }) => state,
                  cell: ({ state }) => <GroupState state={state} />,
                },
                {
                  id: "topics",
                  header: t.groups.topics,
                  cell: ({ id }) => <span className="muted">{topicsOf(id)}</span>,
                },
                {
                  id: "members",
                  header: t.groups.members,
                  align: "right",
                  sort: ({ members }) => members ?? -1,
                  cell: ({ members }) => members ?? "–",
                },
                ...(hasShareGroups ? [countColumn("redeliveries")] : []),
                ...(showsDropped ? [countColumn("dropped")] : []),
                {
                  id: "lag",
                  header: t.common.lag,
                  align: "right",
                  sort: ({ id }) => lags.get(id)?.lag ?? -1,
                  cell: ({ id }) => <Lag lag={lags.get(id)?.lag} max={lagMax} />,
                },
              ]}
            />
          )}
        </Loaded>
      </Card>
    </Page>
  );
}

export function GroupsOfTopic({ topic }: { readonly topic: string }): ReactNode {
  const t = useText();
  const [offset, setOffset] = useState(0);
  const query = useApi(
    "GET /group-lag",
    { offset, limit: PAGE_GROUPS },
    { refreshMs: LAG_EVERY_MS, keepPrevious: true },
  );
  const rows =
    query.data?.groups.flatMap(({ id, topics, redeliveries }) =>
      topics.filter((one) => one.topic === topic).map(({ lag }) => ({ id, lag, isShare: redeliveries !== undefined })),
    ) ?? [];
  const total = query.data?.counts?.all ?? 0;
  const max = largest(rows.map(({ lag }) => lag));
  return (
    <>
      <Pager offset={offset} total={total} onChange={setOffset} />
      <Card flush title={t.common.groups}>
        <Loaded query={query}>
          {() => (
            <Table
              label={t.common.groups}
              rows={rows}
              rowKey={({ id }) => id}
              empty={
                total > PAGE_GROUPS ? (
                  <Empty title={t.groups.noneOnPage} />
                ) : (
                  <Empty title={t.topics.noGroups}>{t.topics.noGroupsHint}</Empty>
                )
              }
              columns={[
                {
                  id: "group",
                  header: t.groups.group,
                  sort: ({ id }) => id,
                  cell: ({ id, isShare }) => <GroupLink id={id} isShare={isShare} />,
                },
                {
                  id: "lag",
                  header: t.common.lag,
                  align: "right",
                  sort: ({ lag }) => lag ?? -1,
                  cell: ({ lag }) => <Lag lag={lag} max={max} />,
                },
              ]}
            />
          )}
        </Loaded>
      </Card>
    </>
  );
}

function Pager({
  offset,
  total,
  onChange,
}: {
  readonly offset: number;
  readonly total: number;
  readonly onChange: (offset: number) => void;
}): ReactNode {
  const t = useText();
  const { number } = useFormat();
  if (offset === 0 && total <= PAGE_GROUPS) return null;
  const end = Math.min(total, offset + PAGE_GROUPS);
  return (
    <div className="data-bar">
      <Button disabled={offset === 0} onClick={() => onChange(offset - PAGE_GROUPS)}>
        {t.groups.previous}
      </Button>
      <Button disabled={end === total} onClick={() => onChange(end)}>
        {t.groups.next}
      </Button>
      <span className="muted">{t.groups.page(number(Math.min(offset + 1, end)), number(end), number(total))}</span>
    </div>
  );
}

function GroupLink({ id, isShare }: { readonly id: string; readonly isShare: boolean }): ReactNode {
  const share = useShareText();
  const link = <Link href={links.group(id)}>{id === "" ? '""' : visible(id)}</Link>;
  if (!isShare) return link;
  return (
    <>
      {link} <Badge tone="neutral">{share.label}</Badge>
    </>
  );
}

export function hasDropped({ dropped }: Partial<ShareCounts>): boolean {
  return (dropped ?? 0) > 0;
}

export function GroupState({ state }: { readonly state: string }): ReactNode {
  return (
    <Badge tone={state === "Stable" ? "good" : /Rebalance$|^Assigning$|^Reconciling$/.test(state) ? "warn" : "neutral"}>
      {state}
    </Badge>
  );
}

export function Lag({ lag, max }: { readonly lag: number | null | undefined; readonly max: number }): ReactNode {
  const format = useFormat();
  return (
    <Meter value={lag ?? 0} max={max}>
      <Pending value={lag} format={format.number} />
    </Meter>
  );
}
