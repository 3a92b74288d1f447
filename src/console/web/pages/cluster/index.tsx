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
    nav: { name: "overview", icon: Activity, order: 1, key: "o" },
  },
  {
    path: "/brokers",
    component: BrokersPage,
    nav: { name: "brokers", icon: Server, order: 5, key: "b" },
  },
  { path: "/brokers/:id", component: BrokerPage },
  {
    path: "/zookeeper",
    component: ZooKeeperPage,
    nav: { name: "zookeeper", icon: FolderTree, order: 7, key: "z" },
  },
];
