import { isDeepStrictEqual } from "node:util";
import type { Metadata } from "../report.ts";
import type { Inventory } from "./inventory.ts";

/** Decides between ZooKeeper's and the backup's version of one setting: a topic's configs, a resource's ACLs, a user. */

export type Values<T = string> = Readonly<Record<string, T>>;

export interface Comparison extends Inventory {
  /** ZooKeeper's data is known to have every change to a setting up to this time. */
  readonly storedMs: number;
  /** ZooKeeper's data at that time. It differs from `metadata` by what the operator has changed since a recovery. */
  readonly baseline: Metadata | undefined;
  /** A stopped cluster is being recovered. A running one has been, and only gets what the backup adds. */
  readonly cluster: "stopped" | "running";
}

/** `copiedMs` is when the backup last read this kind of setting. */
export function isBackupNewer({ backup, storedMs }: Comparison, copiedMs = 0): boolean {
  return backup !== undefined && copiedMs >= storedMs;
}

interface Versions<T> {
  readonly baseline: Values<T>;
  readonly stored: Values<T>;
  readonly copied: Values<T>;
}

/** The backup's values, except for the keys that the operator has set or removed since the baseline. */
export function mergeNewerBackup<T>({ baseline, stored, copied }: Versions<T>): Values<T> {
  const merged: Record<string, T> = {};
  for (const key of Object.keys({ ...copied, ...stored })) {
    const isUntouched = isDeepStrictEqual(stored[key], baseline[key]);
    const value = isUntouched ? copied[key] : stored[key];
    if (value !== undefined) merged[key] = value;
  }
  return merged;
}

/** False if the report lacks ZooKeeper's users, ACLs and quotas. The backup's are then only added where there are none. */
export function isCompared({ metadata }: Inventory): boolean {
  return metadata === undefined || metadata.access !== undefined;
}
