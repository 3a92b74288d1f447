import { GitCommitHorizontal, Layers, ScrollText, Users } from "lucide-react";
import type { ReactNode } from "react";
import { useSearch } from "wouter/use-browser-location";
import { useParams, type PageEntry } from "../../ui/index.ts";
import { GroupPage } from "./group-page.tsx";
import { GroupsPage } from "./groups-page.tsx";
import { RecordsPage } from "./records-page.tsx";
import { TopicPage } from "./topic-page.tsx";
import { TopicsPage } from "./topics-page.tsx";
import { TransactionsPage } from "./transactions-page.tsx";
import "./data.css";

function Topic(): ReactNode {
  return <TopicPage topic={useParams()["topic"] ?? ""} />;
}

function Groups(): ReactNode {
  const inPath = useParams()["id"];
  const params = new URLSearchParams(useSearch());
  const group = params.get("id") ?? inPath;
  const inZooKeeper = params.get("in") === "zookeeper";
  return group === undefined ? (
    <GroupsPage />
  ) : (
    <GroupPage key={`${inZooKeeper} ${group}`} group={group} inZooKeeper={inZooKeeper} />
  );
}

export const dataPages: readonly PageEntry[] = [
  {
    path: "/topics",
    component: TopicsPage,
    nav: { name: "topics", icon: Layers, order: 2, key: "t" },
  },
  { path: "/topics/:topic", component: Topic },
  {
    path: "/records",
    component: RecordsPage,
    nav: { name: "records", icon: ScrollText, order: 3, key: "r" },
  },
  {
    path: "/groups",
    component: Groups,
    nav: { name: "groups", icon: Users, order: 4, key: "g" },
  },
  { path: "/groups/:id", component: Groups },
  {
    path: "/transactions",
    component: TransactionsPage,
    nav: { name: "transactions", icon: GitCommitHorizontal, order: 6, key: "x" },
  },
];
