import { listCopies } from "../../disaster-recovery/backup/copies.ts";
import { sizeText } from "../../lib/text/wording.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { fittedTable } from "../print/table.ts";
import { conclude, withProgress, type TransferArguments } from "./transfer.ts";

const TITLES = ["TOPIC", "COPY", "PARTITIONS", "RECORDS", "SIZE", "GROUPS", "LAST-SEEN", "STATE"];

/** `odradek backup --list`. */
export async function list(path: string, options: TransferArguments, io: AdminIo): Promise<number> {
  const copies = await withProgress(path, options, io, (common) => listCopies(io.host.disk, common));
  const rows = copies.map(({ topic, copy, partitions, records, bytes, groups, lastSeen, state, complete }) => [
    topic,
    copy,
    partitions,
    records,
    sizeText(bytes),
    groups,
    lastSeen,
    complete ? state : `${state}, incomplete`,
  ]);
  const result = { copies, problems: [] };
  return conclude(result, options, io, rows.length === 0 ? ["The backup has no topics."] : fittedTable(TITLES, rows));
}
