import type { ConsumedRecord } from "../../kafka/client/fetch/fetched-batches.ts";
import type { FoundRecord } from "../records-at.ts";

/** How far a producer's clock may be ahead of the broker's. */
const CLOCK_SKEW_MS = 5000;

type Content = Pick<ConsumedRecord, "key" | "value" | "headers">;

export type Job =
  | { readonly kind: "original"; readonly content: Content }
  /** A copy has no headers, and is unverified. `finding` says what the log has instead, as in "offset 5 is gone". */
  | { readonly kind: "copy"; readonly content: Content; readonly finding: string }
  | { readonly kind: "skipped"; readonly reason: string };

/** What the log has at the offset that a letter names. */
export type Lookup =
  /** After a restore, or in a recreated topic, this may be another record than the job's. */
  { readonly kind: "found"; readonly record: FoundRecord } | { readonly kind: "gone" | "pastTheEnd" };

const FINDINGS: Readonly<Record<Lookup["kind"], string>> = {
  found: "has another record",
  gone: "is gone",
  pastTheEnd: "is beyond the log's end",
};

/** Decides what is queued for a letter. */
export function jobOf(letter: FoundRecord, lookup: Lookup): Job {
  const hasCopy = letter.key !== null || letter.value !== null;
  return hasCopy ? jobWithCopy(letter, lookup) : jobWithoutCopy(letter, lookup);
}

/** A forged letter looks like a real one of a recreated topic. Timestamps cannot tell them apart, because clients choose them. */
function jobWithCopy(letter: FoundRecord, lookup: Lookup): Job {
  if (lookup.kind === "found" && haveSameContent(lookup.record, letter)) return original(lookup.record);
  return {
    kind: "copy",
    content: { key: letter.key, value: letter.value, headers: [] },
    finding: FINDINGS[lookup.kind],
  };
}

function jobWithoutCopy(letter: FoundRecord, lookup: Lookup): Job {
  if (lookup.kind !== "found") return skipped(`its record ${FINDINGS[lookup.kind]}, and its dead letter has no copy`);
  const { record } = lookup;
  if (letter.isRestored || record.isRestored)
    return skipped("a restore has renumbered the records, and its dead letter has no copy");
  if (Number(record.timestamp) > Number(letter.timestamp) + CLOCK_SKEW_MS)
    return skipped("the record there is newer than the dead letter, which has no copy");
  return original(record);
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
