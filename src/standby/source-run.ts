import { backUp, type BackupResult } from "../backup/save/backup.ts";
import type { Upkeep } from "../backup/save/store.ts";
import type { TransferOptions } from "../backup/transfer.ts";
import { requireSource, type Source } from "./site.ts";

export type RunOptions = Omit<TransferOptions, "topics" | "zookeeper"> &
  Upkeep & { readonly wholeTransactions?: boolean };

/** Adds what is new at the source to the directory. */
export async function backUpSource(source: Source, clusterId: string, options: RunOptions): Promise<BackupResult> {
  await requireSource(source, clusterId);
  const passwordAdvice = "add --from-zookeeper, or set them on the standby.";
  return backUp(source.admin, { ...options, zookeeper: source.zookeeper, mayLackRights: true, passwordAdvice });
}
