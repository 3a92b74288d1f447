import { printRecordCommand } from "../../admin/applications/group-findings.ts";
import type { UnreadPartition } from "../../admin/applications/unread.ts";
import { CAUSE_TEXTS } from "../../admin/applications/rebalance-causes.ts";
import type { Finding } from "../../admin/finding.ts";
import type { RebalanceEvent } from "../../kafka/protocol/group-activity/types.ts";
import { formatted, joined, type Formatted } from "../../lib/text/printable.ts";
import { durationText, someOf } from "../../lib/text/wording.ts";
import { fittedTable, MISSING } from "./table.ts";

/** Oldest first, as in a log. A rebalance has a row for each member that had a part in causing it. */
export function rebalanceTable(events: readonly RebalanceEvent[], surveyedAtMs: number): Formatted {
  const rows = events.map(({ rebalance, ageMs, durationMs, clientId, host, cause, reason }) => [
    String(rebalance),
    new Date(surveyedAtMs - ageMs).toISOString().replace(/\.\d+Z$/, "Z"),
    durationMs === undefined ? "ongoing" : `${(durationMs / 1000).toFixed(1)} s`,
    clientId || MISSING,
    host || MISSING,
    reason === "" ? CAUSE_TEXTS[cause] : `${CAUSE_TEXTS[cause]}: "${reason}"`,
  ]);
  return table(["REBALANCE", "TIME", "DURATION", "CLIENT-ID", "HOST", "CAUSE"], rows);
}

export function unreadTable(unread: readonly UnreadPartition[]): Formatted {
  const rows = unread.map(({ topic, partition, lag, isCommitted, oldest, clientId }) => [
    topic,
    String(partition),
    isCommitted ? String(lag) : `<=${lag}`,
    String(oldest?.offset ?? MISSING),
    oldest?.ageMs === undefined ? MISSING : durationText(oldest.ageMs),
    clientId ?? MISSING,
  ]);
  return table(["TOPIC", "PARTITION", "LAG", "OLDEST-UNREAD", "AGE", "CLIENT-ID"], rows);
}

/** `unread` has the oldest first. */
export function oldestUnreadNote(group: string, unread: readonly UnreadPartition[]): string | undefined {
  const first = unread.find(({ isCommitted }) => isCommitted);
  if (first?.oldest?.ageMs === undefined) return undefined;
  const place = `offset ${first.oldest.offset} of ${first.topic}-${first.partition}`;
  return `the oldest unread record of group ${group} has a timestamp of ${durationText(first.oldest.ageMs)} ago (${place})`;
}

/** This is no finding, because many healthy consumers commit late or never. */
export function uncommittedNotes(group: string, unread: readonly UnreadPartition[]): string[] {
  const uncommitted = unread.filter(({ isCommitted }) => !isCommitted);
  const [first] = uncommitted;
  if (first === undefined) return [];
  const names = someOf(uncommitted.map(({ topic, partition }) => `${topic}-${partition}`));
  const hasMember = uncommitted.some(({ clientId }) => clientId !== undefined);
  const note =
    `note: Group ${group} has never committed an offset in ${names}, although there are records. ` +
    (hasMember
      ? "Its member may have begun at the latest offset, or may hang or fail before its first commit."
      : "No member reads there now. An earlier one may have begun at the latest offset, or may have hung or failed.");
  if (first.oldest === undefined) return [note];
  return [`${note} This prints the first records:`, `    ${printRecordCommand({ ...first, ...first.oldest }, 10)}`];
}

export function findingNotes({ message, fix, commands }: Finding): string[] {
  return [`warning: ${message}`, `  ${fix}`, ...commands.map((command) => `    ${command}`)];
}

function table(titles: readonly string[], rows: readonly string[][]): Formatted {
  return formatted`\n${joined(fittedTable(titles, rows), "\n")}\n`;
}
