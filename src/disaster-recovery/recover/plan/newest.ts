import type { Metadata } from "../report.ts";
import type { Inventory } from "./inventory.ts";

/** Decides whether ZooKeeper's or the backup's version of a setting is the newer one. disaster-recovery/rules then merges the two. */

export interface SettingsComparison extends Inventory {
  /** ZooKeeper's data is known to have every change to a setting up to this time. */
  readonly storedMs: number;
  /** ZooKeeper's data at that time. It differs from `metadata` by what the operator has changed since a recovery. */
  readonly baseline: Metadata | undefined;
  /** A stopped cluster is being recovered. A running one has been, and only gets what the backup adds. */
  readonly cluster: "stopped" | "running";
}

/** `copiedMs` is when the backup last read this kind of setting. */
export function isBackupNewer({ backup, storedMs }: SettingsComparison, copiedMs = 0): boolean {
  return backup !== undefined && copiedMs >= storedMs;
}

/** False if the report lacks ZooKeeper's users, ACLs and quotas. The backup's are then only added where there are none. */
export function isCompared({ metadata }: Pick<Inventory, "metadata">): boolean {
  return metadata === undefined || metadata.access !== undefined;
}
