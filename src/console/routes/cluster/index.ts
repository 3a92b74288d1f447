import type { Routes } from "../../server/route.ts";

export const clusterRoutes = {} satisfies Routes;
