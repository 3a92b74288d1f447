import type { Routes } from "../../server/route.ts";
import { aclRoutes } from "./acls.ts";
import { quotaRoutes } from "./quotas.ts";
import { userRoutes } from "./users.ts";

export const securityRoutes = { ...userRoutes, ...aclRoutes, ...quotaRoutes } satisfies Routes;
