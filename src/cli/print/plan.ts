import { partitionName } from "../../admin/partitions.ts";
import { addedBy, bytesToCopy, concentratingMoves, type Plan } from "../../admin/rebalance/plan.ts";
import { counted, lineIf, sizeText, someOf } from "../../lib/text/wording.ts";
import { MISSING, tableLines } from "./table.ts";

/** The moves, each broker's load before and after them, and a summary. */
export function planLines({ moves, brokers }: Plan): string[] {
  const loads = table(
    ["BROKER", "RACK", "REPLICAS", "LEADERS", "SIZE"],
    brokers.map(({ id, rack, before, after }) => [
      String(id),
      rack ?? MISSING,
      change(String(before.replicas), String(after.replicas)),
      change(String(before.leaders), String(after.leaders)),
      change(sizeText(before.bytes), sizeText(after.bytes)),
    ]),
  );
  if (moves.length === 0) return [...loads, "", "Nothing to move."];
  const concentrated = concentratingMoves({ moves, brokers }).map(partitionName);
  const copies = moves.flatMap(addedBy).length;
  return [
    ...table(
      ["PARTITION", "REPLICAS", "TO COPY"],
      moves.map((move) => [
        partitionName(move),
        change(move.from.join(","), move.to.join(",")),
        addedBy(move).length === 0 ? MISSING : sizeText(bytesToCopy([move])),
      ]),
    ),
    "",
    ...loads,
    "",
    `${counted(moves.length, "partition")} to change, ${counted(copies, "replica")} to copy (${sizeText(bytesToCopy(moves))}).`,
    ...lineIf(
      concentrated.length > 0,
      `Warning: ${counted(concentrated.length, "partition")} will have more replicas in one rack, and may not survive its loss: ` +
        `${someOf(concentrated)}. Too few servers remain in the other racks: add one there, and run odradek rebalance --execute.`,
    ),
  ];
}

function change(before: string, after: string): string {
  return before === after ? before : `${before} -> ${after}`;
}

function table(titles: readonly string[], rows: readonly (readonly string[])[]): string[] {
  const columns = titles.map((title, index) => ({
    title,
    width: rows.reduce((widest, row) => Math.max(widest, row[index]?.length ?? 0), title.length) + 1,
  }));
  return tableLines(columns, rows);
}
