import { useMemo, useState, type ReactNode } from "react";
import type { GroupSummary } from "../../../views/groups.ts";
import { useFindingsBy } from "../applications/applications-card.tsx";
import { FindingBadges } from "../applications/finding-list.tsx";
import { visible } from "./payload.ts";
import {
  Badge,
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
import { GroupState, hasDropped, Lag, LAG_EVERY_MS, Pager } from "./group-parts.tsx";
import { includes, Pending, topicList } from "./parts.tsx";
import { useShareText } from "./protocol-texts.ts";
import { useText } from "./texts.ts";
import { useZooKeeperGroups, ZooKeeperGroups } from "./zookeeper-groups.tsx";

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
  const all = list.data?.groups ?? [];
  const findingsOf = useFindingsBy("group");
  const topicsOf = (id: string): string => topicList(lags.get(id)?.topics ?? []);
  const active = isPaged ? counts.active : all.filter(({ members }) => (members ?? 0) > 0).length;
  const inZooKeeper = useZooKeeperGroups({ search });
  const rows = all.filter(({ id }) => includes(id, search) || includes(topicsOf(id), search));
  const areAllInZooKeeper = list.isSuccess && rows.length === 0 && inZooKeeper.counts.matching > 0;
  const hasShareGroups = all.some(({ type }) => type === "share");
  const showsDropped = [...lags.values()].some(hasDropped);
  const countColumn = (count: "redeliveries" | "dropped") =>
    ({
      id: count,
      secondary: true,
      header: share[count],
      align: "right",
      sort: ({ id }: GroupSummary) => lags.get(id)?.[count] ?? -1,
      cell: ({ id, type }: GroupSummary) =>
        type === "share" && <Pending value={lags.get(id)?.[count]} format={format.number} />,
    }) as const;
  return (
    <Page
      title={t.groups.title}
      description={
        list.data &&
        t.groups.summary(
          format.number(counts.all + inZooKeeper.counts.all),
          format.number(active + inZooKeeper.counts.active),
        )
      }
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
      <Pager offset={offset} size={PAGE_GROUPS} total={counts.matching} onChange={setOffset} />
      {!areAllInZooKeeper && (
        <Card flush>
          <Loaded query={list}>
            {() => (
              <Table
                label={t.groups.title}
                sortParam="sort"
                defaultSort="group"
                onOpen={({ id }) => navigate(links.group(id))}
                rows={rows}
                rowKey={({ id }) => id}
                empty={
                  counts.all + inZooKeeper.counts.all === 0 ? (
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
                    minWidth: "max-content",
                    sort: ({ id, state }) => `${findingsOf(id).length > 0 ? "a" : "b"} ${state}`,
                    cell: ({ id, state }) => (
                      <span className="row">
                        <GroupState state={state} />
                        <FindingBadges findings={findingsOf(id)} />
                      </span>
                    ),
                  },
                  {
                    id: "topics",
                    secondary: true,
                    header: t.groups.topics,
                    cell: ({ id }) => <span className="muted">{topicsOf(id)}</span>,
                  },
                  {
                    id: "members",
                    secondary: true,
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
                    sort: ({ id }) => lags.get(id)?.lagMax ?? -1,
                    cell: ({ id }) => (
                      <Lag of={lags.get(id)} isStuck={findingsOf(id).some(({ code }) => code === "partition-stuck")} />
                    ),
                  },
                ]}
              />
            )}
          </Loaded>
        </Card>
      )}
      <ZooKeeperGroups {...inZooKeeper} />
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
      topics.filter((one) => one.topic === topic).map((lag) => ({ id, ...lag, isShare: redeliveries !== undefined })),
    ) ?? [];
  const total = query.data?.counts?.all ?? 0;
  const inZooKeeper = useZooKeeperGroups({ topic });
  const areAllInZooKeeper = query.isSuccess && rows.length === 0 && inZooKeeper.counts.matching > 0;
  return (
    <>
      <Pager offset={offset} size={PAGE_GROUPS} total={total} onChange={setOffset} />
      {!areAllInZooKeeper && (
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
                    sort: ({ lagMax }) => lagMax ?? -1,
                    cell: (row) => <Lag of={row} />,
                  },
                ]}
              />
            )}
          </Loaded>
        </Card>
      )}
      <ZooKeeperGroups {...inZooKeeper} />
    </>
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
