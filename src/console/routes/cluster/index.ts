import type { Routes } from "../../server/route.ts";
import { brokerRoutes } from "./brokers.ts";
import { overviewRoutes } from "./overview.ts";
import { zookeeperRoutes } from "./zookeeper.ts";

export const clusterRoutes = { ...overviewRoutes, ...brokerRoutes, ...zookeeperRoutes } satisfies Routes;
