import { problem, type Finding } from "../finding.ts";
import { closedByRestores, UNFINISHED_RESTORE_FIX, unfinishedRestoreText } from "../health/unfinished-restores.ts";
import type { Facts } from "./facts.ts";

export function checkRestores({ cluster }: Facts): Finding[] {
  const closed = closedByRestores(cluster?.topics ?? []);
  if (closed === undefined) return [];
  return [problem("restore-unfinished", unfinishedRestoreText(closed), UNFINISHED_RESTORE_FIX)];
}
