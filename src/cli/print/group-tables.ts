import { totalLag, type Lag } from "../../admin/group-lags.ts";
import type { OffsetRow } from "../../admin/groups.ts";
import { subtractLongs, type Long } from "../../lib/bytes/long.ts";
import { counted } from "../../lib/text/wording.ts";
import { narrowLayout } from "./narrow-table.ts";
import { tableLines, type Layout } from "./table.ts";

/** How `odradek groups describe` differs from Kafka's script on a terminal. */

/** The least useful columns come first. */
const EXPENDABLE = {
  offsets: ["CONSUMER-ID", "HOST", "GROUP", "LOG-END-OFFSET", "CLIENT-ID", "CURRENT-OFFSET", "START-OFFSET"],
  members: ["GROUP", "CONSUMER-ID", "CURRENT-EPOCH", "MEMBER-EPOCH", "#PARTITIONS", "HOST"],
  state: ["TARGET-ASSIGNMENT-EPOCH", "GROUP-EPOCH", "COORDINATOR (ID)", "ASSIGNMENT-STRATEGY"],
} as const;

/** `width` is that of the terminal. It is 0 if the terminal does not know it. */
export function groupLayout(table: keyof typeof EXPENDABLE, width: number | undefined, groupCount: number): Layout {
  if (width === undefined || width === 0) return tableLines;
  // A table of offsets is followed by a total that names its group.
  const needsGroup = groupCount > 1 && table !== "offsets";
  return narrowLayout(
    width,
    EXPENDABLE[table].filter((title) => title !== "GROUP" || !needsGroup),
  );
}

/** The lag as Kafka's script prints it. */
export function distanceToEnd({ committed, end }: OffsetRow): Long | undefined {
  return committed === undefined || end === undefined ? undefined : subtractLongs(end, committed);
}

/** One word, such as `12` or `<=5000`. */
export function lagCell({ lag, lagMax }: Lag): string | undefined {
  if (lag !== undefined) return String(lag);
  return lagMax === undefined ? undefined : `<=${lagMax}`;
}

export function totalLagLine(group: string, rows: readonly Lag[]): string {
  const known = rows.filter(({ lag }) => lag !== undefined);
  const unknown = rows.length - known.length;
  const { lagMax } = totalLag(rows);
  const title = `total lag of ${group}:`;
  if (unknown === 0) return `${title} ${lagMax} on ${counted(rows.length, "partition")}`;
  if (lagMax !== undefined)
    return `${title} unknown, up to ${lagMax}, because it has no offset in ${counted(unknown, "partition")} with records`;
  if (known.length === 0) return `${title} unknown`;
  return `${title} ${totalLag(known).lag} on ${counted(known.length, "partition")}, and unknown on ${unknown} more`;
}
