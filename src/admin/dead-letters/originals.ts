import type { ConsumedRecord } from "../../kafka/client/fetch/fetched-batches.ts";
import type { FoundRecord } from "../records-at.ts";

/** How far a producer's clock may be ahead of the broker's. */
const CLOCK_SKEW_MS = 5000;

export type Job =
  /** A copy has the key and the value, but not the headers. */
  | { readonly kind: "original" | "copy"; readonly content: Pick<ConsumedRecord, "key" | "value" | "headers"> }
  | { readonly kind: "skipped"; readonly reason: string };

/**
 * Decides what is queued for a letter. `found` is the record at the offset that it names, which after a restore, or in a
 * recreated topic, may be another one.
 */
export function jobOf(letter: FoundRecord, found: FoundRecord | undefined): Job {
  const hasCopy = letter.key !== null || letter.value !== null;
  if (hasCopy && (found === undefined || !haveSameContent(found, letter)))
    return { kind: "copy", content: { key: letter.key, value: letter.value, headers: [] } };
  if (found === undefined) return skipped("its record is gone, and its dead letter has no copy");
  if (!hasCopy && (letter.isRestored || found.isRestored))
    return skipped("a restore has renumbered the records, and its dead letter has no copy");
  if (!hasCopy && Number(found.timestamp) > Number(letter.timestamp) + CLOCK_SKEW_MS)
    return skipped("the record there is newer than the dead letter, which has no copy");
  return found.isAborted ? skipped("its transaction was aborted") : { kind: "original", content: found };
}

function skipped(reason: string): Job {
  return { kind: "skipped", reason };
}

function haveSameContent(a: ConsumedRecord, b: ConsumedRecord): boolean {
  const isSame = (one: Buffer | null, other: Buffer | null): boolean =>
    one === null || other === null ? one === other : one.equals(other);
  return isSame(a.key, b.key) && isSame(a.value, b.value);
}
