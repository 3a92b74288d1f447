import { keepPreviousData } from "@tanstack/react-query";
import { useEffect, useState, type ReactNode } from "react";
import type { ZooKeeperGroupPage } from "../../../views/zookeeper-groups.ts";
import { api, Card, ErrorText, Link, links, navigate, Table, useLoad } from "../../ui/index.ts";
import { GroupState, Lag, LAG_EVERY_MS, Pager } from "./group-parts.tsx";
import { topicList } from "./parts.tsx";
import { visible } from "./payload.ts";
import { useZooKeeperGroupText } from "./protocol-texts.ts";
import { useSettled } from "./settled.ts";
import { useText } from "./texts.ts";

const PAGE_GROUPS = 100;
/** Groups in ZooKeeper never expire, and a list reads them all, so a long one is refreshed less often. */
const REFRESH_MS_PER_GROUP = 10;
const RETRY_MS = 30_000;
const NO_GROUPS: ZooKeeperGroupPage = { groups: [], counts: { all: 0, active: 0, matching: 0 } };

interface Listing extends ZooKeeperGroupPage {
  readonly error: Error | null;
  readonly offset: number;
  readonly setOffset: (offset: number) => void;
}

export function useZooKeeperGroups(wanted: { readonly search?: string; readonly topic?: string }): Listing {
  const { search, topic } = useSettled(wanted);
  const [offset, setOffset] = useState(0);
  useEffect(() => setOffset(0), [search, topic]);
  const input = { search, topic, offset, limit: PAGE_GROUPS };
  const { data = NO_GROUPS, error } = useLoad({
    queryKey: ["GET /zookeeper-groups", input],
    queryFn: ({ signal }) => api("GET /zookeeper-groups", input, signal),
    placeholderData: keepPreviousData,
    refetchInterval: ({ state }) =>
      state.error === null ? LAG_EVERY_MS + REFRESH_MS_PER_GROUP * (state.data?.counts.all ?? 0) : RETRY_MS,
  });
  return { ...data, error, offset, setOffset };
}

/** Most clusters have no such groups, and many consoles may not reach ZooKeeper, so neither takes much room. */
export function ZooKeeperGroups({ groups, counts, error, offset, setOffset }: Listing): ReactNode {
  const [t, words] = [useText(), useZooKeeperGroupText()];
  if (error !== null)
    return (
      <details className="muted small">
        <summary>{words.unchecked}</summary>
        <ErrorText error={error} />
      </details>
    );
  if (counts.matching === 0) return null;
  return (
    <>
      <Pager offset={offset} size={PAGE_GROUPS} total={counts.matching} onChange={setOffset} />
      <Card flush title={words.title}>
        <Table
          label={words.title}
          rows={groups}
          rowKey={({ id }) => id}
          onOpen={({ id }) => navigate(links.zookeeperGroup(id))}
          columns={[
            {
              id: "group",
              header: t.groups.group,
              sort: ({ id }) => id,
              cell: ({ id }) => <Link href={links.zookeeperGroup(id)}>{visible(id)}</Link>,
            },
            { id: "state", header: t.common.state, cell: ({ state }) => <GroupState state={state} /> },
            {
              id: "topics",
              secondary: true,
              header: t.groups.topics,
              cell: ({ topics }) => <span className="muted">{visible(topicList(topics))}</span>,
            },
            {
              id: "members",
              secondary: true,
              header: t.groups.members,
              align: "right",
              cell: ({ members }) => members ?? "–",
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
      </Card>
    </>
  );
}
