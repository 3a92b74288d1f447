import { partitionName } from "../../../admin/partitions.ts";
import { OperationalError } from "../../../lib/error.ts";
import type { Contents } from "../../backup/check.ts";
import { locate, readLastWriter } from "../../backup/cluster-reads.ts";
import type { Transfer } from "../../backup/transfer.ts";
import type { RenumberAction } from "../plan/actions.ts";
import { appendRecords } from "./append-records.ts";

/** Each record's sequence number is its offset, so a partition's end says where to go on. */
export async function renumber(
  transfer: Transfer,
  actions: readonly RenumberAction[],
): Promise<Pick<Contents, "records" | "bytes">> {
  const all = actions.flatMap(({ fills }) =>
    fills.map(({ target, from }) => ({ ...target, from, position: from, shift: 0 })),
  );
  return appendRecords(transfer, all, async (appends, channel) => {
    for (const { target, bounds } of await locate(transfer, appends)) {
      // A producer that was waiting for the topic writes as soon as it exists. If the last batch is this restore's, so are all.
      const writer =
        bounds.end > target.from ? await readLastWriter(transfer.admin, target, bounds, channel) : "unknown";
      if (writer !== target.producerId && writer !== "unknown")
        throw new OperationalError(
          "ERR_RESTORE",
          `another producer wrote to ${partitionName(target)} during the restore. To keep its records, restore the ` +
            "topic under another name with --as. Otherwise stop the producer, delete the topic and restore again",
        );
      // A new leader can report an end below records that it has. Those before `from` may have another numbering.
      target.position = Math.min(Math.max(target.from, bounds.end), target.records);
    }
    return appends;
  });
}
