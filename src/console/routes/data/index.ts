import type { Routes } from "../../server/route.ts";
import { groupRoutes } from "./groups.ts";
import { recordRoutes } from "./records.ts";
import { topicRoutes } from "./topics.ts";
import { transactionRoutes } from "./transactions.ts";

export const dataRoutes = { ...topicRoutes, ...recordRoutes, ...groupRoutes, ...transactionRoutes } satisfies Routes;
