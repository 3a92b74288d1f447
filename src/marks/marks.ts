import { createHash } from "node:crypto";

/** The producer IDs of restores. They are even, and far above the IDs that brokers give out. */

const PRODUCER_ID_MIN = 2 ** 52;
const HASH_BYTES = 6;

export function restoreIdOf(name: string): number {
  return PRODUCER_ID_MIN + 2 * createHash("sha256").update(name).digest().readUIntBE(0, HASH_BYTES);
}

/** Whether it is the producer ID of a restore of any backup, or that plus one. */
export function isRestoreId(value: number): boolean {
  return value >= PRODUCER_ID_MIN && value < PRODUCER_ID_MIN + 2 * 256 ** HASH_BYTES;
}

/** Whether these are the temporary configs of an unfinished restore. */
export function hasRestoreMark(configs: Readonly<Record<string, string>>): boolean {
  return isRestoreId(Number(configs["retention.bytes"]));
}
