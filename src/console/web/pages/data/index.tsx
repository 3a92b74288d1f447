import type { PageEntry } from "../../ui/index.ts";

export const dataPages: readonly PageEntry[] = [];
