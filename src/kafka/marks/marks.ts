import { createHash } from "node:crypto";
import { closedByOf, encodeClosed } from "./closed.ts";

/**
 * What restores and recoveries leave in a cluster, for later runs to find. Apache's brokers must carry most of it too, so
 * those marks are values in Kafka's own fields.
 * The encodings must never change.
 */

type Configs = Readonly<Record<string, string>>;

export type Mark =
  /** In retention.bytes: the topic has the temporary configs of this restore, which either created it or found it. */
  | { readonly kind: "unfinished"; readonly restoreId: number; readonly topic: "created" | "existing" }
  /** In a limit of retention or compaction: it waits for the operator's confirmation. */
  | { readonly kind: "suspended"; readonly former: number | "unset" | "unset-maximum" }
  /** In retention.bytes: a recovery could not find the topic's configs. */
  | { readonly kind: "lost-configs" }
  /** In a batch's producer ID. */
  | ({ readonly kind: "numbering"; readonly restoreId: number } & Numbering)
  /** In an offset's metadata, in the configs group: the configs that the temporary ones have replaced. */
  | { readonly kind: "saved-configs"; readonly configs: Configs }
  /** In an offset's metadata, in any other group: its value before a refill, so that no run translates it twice. */
  | { readonly kind: "translated"; readonly restoreId: number; readonly original: number };

/** How a restore has numbered its records. */
export interface Numbering {
  /** How many earlier records of the copy the partition never got. A record's offset is its position minus this. */
  readonly skipped: number;
  /** Whether a run had --skip-deleted. */
  readonly skipsDeleted: boolean;
  /** The first records came from a snapshot. */
  readonly fromSnapshot?: boolean | undefined;
}

/** `odradek recover` closes resources with ACLs for this principal, until the operator has added the real ones. */
export const PLACEHOLDER_PRINCIPAL = "User:odradek-recover";

const RESTORE_ID_MIN = 2 ** 52;
const HASH_BYTES = 6;
/** Is added to a suspended value. It is 263,000 years or 8.3 PB, so brokers take the sum for a limit that is never reached. */
export const SUSPENDED = 8_300_000_000_000_000;
/** Larger values (3,000 years, 100 TB in a partition) delete nothing, and need no suspension. */
export const FORMER_MAX = 99_999_999_999_999;
const LOST = SUSPENDED - 2;
const UNSET = SUSPENDED - 1;
/** A maximum lag must not be below any suspended minimum lag. */
const UNSET_MAXIMUM = SUSPENDED + FORMER_MAX + 1;

export function encodeMark(mark: Mark): string {
  switch (mark.kind) {
    case "unfinished":
      return String(mark.restoreId + Number(mark.topic === "existing"));
    case "suspended":
      if (typeof mark.former === "number") return String(SUSPENDED + mark.former);
      return String(mark.former === "unset" ? UNSET : UNSET_MAXIMUM);
    case "lost-configs":
      return String(LOST);
    case "numbering": {
      const difference = 2 * mark.skipped + Number(mark.skipsDeleted);
      return String(mark.fromSnapshot === true ? mark.restoreId - 1 - difference : mark.restoreId + difference);
    }
    case "saved-configs":
      return JSON.stringify(mark.configs);
    case "translated":
      return `odradek-refill-${mark.restoreId}-${mark.original}`;
  }
}

export function markInConfig(text: string | undefined): Mark | undefined {
  const value = Number(text);
  if (isRestoreId(value))
    return { kind: "unfinished", restoreId: value - (value % 2), topic: value % 2 === 0 ? "created" : "existing" };
  if (value === LOST) return { kind: "lost-configs" };
  if (value === UNSET) return { kind: "suspended", former: "unset" };
  if (value === UNSET_MAXIMUM) return { kind: "suspended", former: "unset-maximum" };
  return value >= SUSPENDED && value < UNSET_MAXIMUM ? { kind: "suspended", former: value - SUSPENDED } : undefined;
}

/** Undefined unless the producer is this restore, of a partition whose copy ends at `endPosition`. */
export function markInProducerId(
  producerId: number,
  restoreId: number,
  endPosition: number,
): Extract<Mark, Numbering> | undefined {
  const fromSnapshot = producerId < restoreId;
  const difference = fromSnapshot ? restoreId - 1 - producerId : producerId - restoreId;
  const skipped = Math.floor(difference / 2);
  if (skipped > endPosition) return undefined;
  return {
    kind: "numbering",
    restoreId,
    skipped,
    skipsDeleted: difference % 2 === 1,
    ...(fromSnapshot && { fromSnapshot }),
  };
}

export function markInOffset(group: string, metadata = ""): Mark | undefined {
  const translated = /^odradek-refill-(\d+)-(\d+)$/.exec(metadata);
  if (translated !== null)
    return { kind: "translated", restoreId: Number(translated[1]), original: Number(translated[2]) };
  const hasConfigs = isRestoreGroup(group) && metadata.startsWith("{");
  return hasConfigs ? { kind: "saved-configs", configs: JSON.parse(metadata) as Configs } : undefined;
}

/** The `odradek.standby` of a topic that gets its original offsets. Only a run that selects the same `variant` goes on in it. */
export function closedMark(restoreId: number, topic: "created" | "existing", variant: string): string {
  const hash = createHash("sha256").update(variant).digest().toString("hex", 0, 4);
  return encodeClosed({ kind: "restore", id: encodeMark({ kind: "unfinished", restoreId, topic }), variant: hash });
}

/** Whether an unfinished restore gives the topic its original offsets. It then has its own configs, and no other writer. */
export function isClosedByRestore(configs: Configs): boolean {
  return closedMarkIn(configs) !== undefined;
}

function closedMarkIn(configs: Configs): Mark | undefined {
  const closed = closedByOf(configs);
  return closed?.kind === "restore" ? markInConfig(closed.id) : undefined;
}

function restoreMarkIn(configs: Configs): Extract<Mark, { kind: "unfinished" }> | undefined {
  const mark = closedMarkIn(configs) ?? markInConfig(configs["retention.bytes"]);
  return mark?.kind === "unfinished" ? mark : undefined;
}

/** Whether any unfinished restore has closed the topic, or given it temporary configs. */
export function hasRestoreMark(configs: Configs): boolean {
  return restoreMarkIn(configs) !== undefined;
}

/** Undefined unless the topic has the mark of this restore. */
export function unfinishedBy(restoreId: number, configs: Configs): "created" | "existing" | undefined {
  const mark = restoreMarkIn(configs);
  return mark?.restoreId === restoreId ? mark.topic : undefined;
}

/** A restore's ID is the same in every run. It is even, and far above the producer IDs that brokers give out. */
export function restoreIdOf(name: string): number {
  return RESTORE_ID_MIN + 2 * createHash("sha256").update(name).digest().readUIntBE(0, HASH_BYTES);
}

export function isRestoreId(value: number): boolean {
  return value >= RESTORE_ID_MIN && value < RESTORE_ID_MIN + 2 * 256 ** HASH_BYTES;
}

interface Backup {
  readonly id: string;
}

export function copyRestoreId(backup: Backup, copy: { readonly number: number }): number {
  return restoreIdOf(`${backup.id} ${copy.number}`);
}

export function topicRefillId(backup: Backup, topic: string): number {
  return restoreIdOf(`${backup.id} refill ${topic}`);
}

/** A copy that has grown since an earlier refill needs new sequence numbers, and so a new producer. */
export function partitionRefillId(backup: Backup, copy: { readonly number: number }, records: number): number {
  return restoreIdOf(`${backup.id} ${copy.number} refill ${records}`);
}

/** Holds the configs of topics that were there before the restore. */
export function configsGroupOf(backup: Backup): string {
  return `odradek-restore-${backup.id}`;
}

export function isRestoreGroup(group: string): boolean {
  return /^odradek-restore-[\da-f]{32}$/.test(group);
}
