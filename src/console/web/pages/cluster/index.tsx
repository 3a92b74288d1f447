import { Activity, FolderTree, Server } from "lucide-react";
import type { PageEntry } from "../../ui/index.ts";
import { BrokerPage } from "./broker.tsx";
import { BrokersPage } from "./brokers.tsx";
import { OverviewPage } from "./overview.tsx";
import { ZooKeeperPage } from "./zookeeper.tsx";
import "./cluster.css";

export const clusterPages: readonly PageEntry[] = [
  {
    path: "/",
    component: OverviewPage,
    nav: { label: { en: "Overview", zh: "概览" }, icon: Activity, order: 1, key: "o" },
  },
  {
    path: "/brokers",
    component: BrokersPage,
    nav: { label: { en: "Brokers", zh: "Broker" }, icon: Server, order: 5, key: "b" },
  },
  { path: "/brokers/:id", component: BrokerPage },
  {
    path: "/zookeeper",
    component: ZooKeeperPage,
    nav: { label: { en: "ZooKeeper", zh: "ZooKeeper" }, icon: FolderTree, order: 7, key: "z" },
  },
];
