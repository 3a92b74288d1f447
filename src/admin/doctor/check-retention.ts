import { counted, someOf } from "../../lib/text/wording.ts";
import { warning, type Finding } from "../finding.ts";
import type { Facts } from "./facts.ts";

export function checkRetention({ cluster }: Facts): Finding[] {
  const names = (cluster?.topics ?? []).filter((topic) => topic.isRetentionSuspended).map(({ name }) => name);
  if (names.length === 0) return [];
  return [
    warning(
      "retention-suspended",
      `A recovery has suspended the retention and compaction of ${counted(names.length, "topic")}: ${someOf(names)}.`,
      "Confirm their settings before the disks fill. The command first shows what they will delete.",
      "odradek retention confirm",
    ),
  ];
}
