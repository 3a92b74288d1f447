import type { ConsumedRecord } from "../../kafka/client/fetch/fetched-batches.ts";
import { placeText, type FoundRecord } from "../records-at.ts";

/** How far a producer's clock may be ahead of the broker's. */
const CLOCK_SKEW_MS = 5000;

export type Job =
  /** A copy has the key and the value, but not the headers. It is unverified: the log neither confirms nor contradicts it. */
  | { readonly kind: "original" | "copy"; readonly content: Pick<ConsumedRecord, "key" | "value" | "headers"> }
  | { readonly kind: "skipped"; readonly reason: string };

/** What the log has at the offset that a letter names. */
export type Lookup =
  /** After a restore, or in a recreated topic, this may be another record than the job's. */
  | { readonly kind: "found"; readonly record: FoundRecord }
  | { readonly kind: "gone" }
  | { readonly kind: "pastTheEnd"; readonly oldest: FoundRecord | undefined };

/** Decides what is queued for a letter. */
export function jobOf(letter: FoundRecord, lookup: Lookup): Job {
  const hasCopy = letter.key !== null || letter.value !== null;
  return hasCopy ? jobWithCopy(letter, lookup) : jobWithoutCopy(letter, lookup);
}

function jobWithCopy(letter: FoundRecord, lookup: Lookup): Job {
  const contradicted = (fact: string): Job =>
    skipped(`${fact}, so the dead letter at ${placeText(letter)} may be forged`);
  if (lookup.kind === "found") {
    if (haveSameContent(lookup.record, letter)) return original(lookup.record);
    if (wasInLogBefore(lookup.record, letter)) return contradicted("the record there has another key or value");
  }
  if (lookup.kind === "pastTheEnd" && wasInLogBefore(lookup.oldest, letter))
    return contradicted("the partition has not reached this offset");
  return { kind: "copy", content: { key: letter.key, value: letter.value, headers: [] } };
}

function jobWithoutCopy(letter: FoundRecord, lookup: Lookup): Job {
  if (lookup.kind !== "found") return skipped("its record is gone, and its dead letter has no copy");
  const { record } = lookup;
  if (letter.isRestored || record.isRestored)
    return skipped("a restore has renumbered the records, and its dead letter has no copy");
  if (Number(record.timestamp) > Number(letter.timestamp) + CLOCK_SKEW_MS)
    return skipped("the record there is newer than the dead letter, which has no copy");
  return original(record);
}

/** If not, the topic may have been recreated or restored since. A forger can backdate a letter, so that verifies nothing. */
function wasInLogBefore(record: FoundRecord | undefined, letter: FoundRecord): boolean {
  if (record === undefined || record.isRestored || letter.isRestored) return false;
  const hasTimestamp = record.timestamp >= 0;
  return hasTimestamp && record.timestamp <= letter.timestamp;
}

function original(record: FoundRecord): Job {
  return record.isAborted ? skipped("its transaction was aborted") : { kind: "original", content: record };
}

function skipped(reason: string): Job {
  return { kind: "skipped", reason };
}

function haveSameContent(a: ConsumedRecord, b: ConsumedRecord): boolean {
  const isSame = (one: Buffer | null, other: Buffer | null): boolean =>
    one === null || other === null ? one === other : one.equals(other);
  return isSame(a.key, b.key) && isSame(a.value, b.value);
}
