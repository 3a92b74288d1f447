import type { Host } from "../../host/host.ts";
import { errorCode, toError } from "../../lib/error.ts";
import { toHex, type Zxid } from "../protocol/ids.ts";
import { applyTransaction } from "../tree/apply.ts";
import type { DataTree } from "../tree/tree.ts";
import { follows, type DatabaseOptions } from "./database.ts";
import { filesFrom, listFiles } from "./file-names.ts";
import { LogFileReader } from "./log-format.ts";
import { requireTornWrite, type Directories } from "./maintenance.ts";
import { loadNewestSnapshot } from "./snapshots.ts";

export interface StoredHistory {
  /** As far as the files can be read. */
  readonly tree: DataTree;
  /** Why a member would not start on them. */
  readonly damage: string | undefined;
}

/** Unlike `Database.open`, it changes no file, and stops at damage instead of failing. */
export async function readHistory(
  host: Host,
  { snapshots, logs }: Directories,
  options: Pick<DatabaseOptions, "limits" | "newTree">,
): Promise<StoredHistory> {
  const { fieldBytesMax, transactionBytesMax: entryBytesMax } = options.limits;
  let tree = options.newTree();
  try {
    const snapshot = await loadNewestSnapshot(host, snapshots, { fieldBytesMax, newTree: () => options.newTree() });
    tree = snapshot?.tree ?? tree;
    const files = filesFrom(await listFiles(host.disk, logs, "log"), (tree.lastZxid + 1) as Zxid);
    for (const [index, { name }] of files.entries()) {
      const path = `${logs}/${name}`;
      const reader = await LogFileReader.open(host.disk, path, { payloadBytesMax: entryBytesMax });
      const isContinuous = await replay(reader, tree);
      if (!isContinuous) return { tree, damage: `${path}: transactions are missing after 0x${toHex(tree.lastZxid)}` };
      const { end, position: validBytes } = reader;
      if (end?.kind === "corrupt")
        await requireTornWrite(host, path, {
          validBytes,
          last: index === files.length - 1,
          what: end.what,
          entryBytesMax,
        });
    }
    const lacksSnapshot = snapshot?.corrupt.some((zxid) => zxid > tree.lastZxid) ?? files.length > 0;
    return { tree, damage: lacksSnapshot ? `${snapshots}: a snapshot is missing or corrupt` : undefined };
  } catch (error) {
    if (errorCode(error) !== "ZK_LOG" && errorCode(error) !== "ZK_SNAPSHOT") throw error;
    return { tree, damage: toError(error).message };
  }
}

/** Closes the reader. False at a gap. */
async function replay(reader: LogFileReader, tree: DataTree): Promise<boolean> {
  try {
    for (let batch = await reader.next(); batch !== undefined; batch = await reader.next()) {
      for (const transaction of batch) {
        if (transaction.header.zxid <= tree.lastZxid) continue;
        if (!follows(tree.lastZxid, transaction.header.zxid)) return false;
        applyTransaction(tree, transaction);
      }
    }
    return true;
  } finally {
    await reader.close();
  }
}
