import { isReservation } from "../../kafka/marks/replacement.ts";
import { counted, someOf } from "../../lib/text/wording.ts";
import { warning, type Finding } from "../finding.ts";
import type { Facts } from "./facts.ts";

/** A replaced topic is missing for a while, and then only its reservation shows the restore. */
export function checkRestores({ cluster }: Facts): Finding[] {
  const held = (cluster?.topics ?? []).filter(({ name, isBeingRestored }) => isBeingRestored || isReservation(name));
  if (held.length === 0) return [];
  return [
    warning(
      "restore-unfinished",
      `A restore has not finished, and keeps ${counted(held.length, "topic")} closed to writes: ${someOf(held.map(({ name }) => name))}.`,
      "If it is no longer running, run the same odradek restore command again.",
    ),
  ];
}
