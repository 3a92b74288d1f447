import type { Routes } from "../../server/route.ts";

export const dataRoutes = {} satisfies Routes;
