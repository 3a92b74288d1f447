import type { PageEntry } from "../../ui/index.ts";

export const clusterPages: readonly PageEntry[] = [];
