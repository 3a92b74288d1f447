import type { Inventory } from "./inventory.ts";

/** Decides between ZooKeeper's and the backup's version of one setting: a topic's configs, a resource's ACLs, a user. */

export type Values<T = string> = Readonly<Record<string, T>>;

export interface Comparison extends Inventory {
  /** ZooKeeper's data is known to have every change to a setting up to this time. */
  readonly storedMs: number;
  /** A stopped cluster is being recovered. A running one has been, and only gets what the backup adds. */
  readonly cluster: "stopped" | "running";
}

/** `both`: a recovery lacked the backup's version, and the operator has changed the setting since. */
type Precedence = "zookeeper" | "backup" | "both";

/** `copiedMs` is when the backup last read this kind of setting. `changedMs` is when the setting's znode last changed. */
export function precedenceOf({ backup, storedMs }: Comparison, copiedMs = 0, changedMs = 0): Precedence {
  if (backup === undefined || copiedMs < storedMs) return "zookeeper";
  return changedMs > copiedMs ? "both" : "backup";
}

export function combine<T>(precedence: Precedence, stored: Values<T>, copied: Values<T>): Values<T> {
  switch (precedence) {
    case "zookeeper":
      return stored;
    case "backup":
      return copied;
    case "both":
      return { ...copied, ...stored };
  }
}

/** False if the report lacks ZooKeeper's users, ACLs and quotas. The backup's are then only added where there are none. */
export function isCompared({ metadata }: Inventory): boolean {
  return metadata === undefined || metadata.access !== undefined;
}
