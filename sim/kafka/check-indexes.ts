import { must } from "../../src/lib/assert.ts";
import { segmentFileName } from "../../src/kafka/log/files/names.ts";
import { batchLastOffset, batchMaxTimestamp, NO_TIMESTAMP, wholeBatchSize } from "../../src/kafka/records/batch.ts";
import type { StoredFiles } from "../stored-files.ts";
import { Violation } from "../zookeeper/violation.ts";
import { partitionDirectories, segmentsIn, logDirectoryOf } from "./stored-logs.ts";

// Checks the index files of a broker that has stopped cleanly. Invariants:
// 1. Every segment has an offset index and a time index.
// 2. Their entries are in order, and each one could be rebuilt from a batch of the segment.
// 3. A time index ends with its segment's largest timestamp.
//
// Indexes are sparse, so any subset of the batches may have entries.

const RULE = "indexes match their segments";
const OFFSET_ENTRY_BYTES = 8;
const TIME_ENTRY_BYTES = 12;

export function checkIndexes(files: StoredFiles): void {
  for (const name of partitionDirectories(files).filter((one) => !one.endsWith("-delete"))) {
    for (const baseOffset of segmentsIn(files, name)) {
      const pathOf = (kind: "log" | "index" | "timeindex"): string =>
        `${logDirectoryOf(files, name)}/${name}/${segmentFileName(baseOffset, kind)}`;
      const check = (
        kind: "index" | "timeindex",
        entryBytes: number,
        possible: readonly string[],
        last?: string,
      ): void => {
        const problem = indexProblem(files.read(pathOf(kind)), entryBytes, possible, last);
        if (problem !== undefined) throw new Violation(RULE, `${pathOf(kind)} of ${files.name} ${problem}`);
      };
      const { offsets, times } = possibleEntries(must(files.read(pathOf("log")), "segment"), baseOffset);
      check("index", OFFSET_ENTRY_BYTES, offsets);
      check("timeindex", TIME_ENTRY_BYTES, times, times.at(-1));
    }
  }
}

/** Every entry that the indexes could hold, as hex, in order. */
function possibleEntries(
  log: Buffer,
  baseOffset: number,
): { readonly offsets: readonly string[]; readonly times: readonly string[] } {
  const offsets: string[] = [];
  const times: string[] = [];
  let greatest = NO_TIMESTAMP;
  for (
    let at = 0, size = wholeBatchSize(log, at, log.length);
    size > 0;
    at += size, size = wholeBatchSize(log, at, log.length)
  ) {
    const offset = hex(batchLastOffset(log, at) - baseOffset, 4);
    if (at > 0) offsets.push(offset + hex(at, 4));
    if (batchMaxTimestamp(log, at) <= greatest) continue;
    greatest = Number(batchMaxTimestamp(log, at));
    times.push(hex(greatest, 8) + offset);
  }
  return { offsets, times };
}

function indexProblem(
  index: Buffer | undefined,
  entryBytes: number,
  possible: readonly string[],
  last: string | undefined,
): string | undefined {
  if (index === undefined) return "is missing";
  let passed = -1;
  for (let at = 0; at < index.length; at += entryBytes) {
    const entry = index.toString("hex", at, at + entryBytes);
    passed = possible.indexOf(entry, passed + 1);
    if (passed < 0) return `has ${entry} at byte ${at}, which matches no batch after the previous entry`;
  }
  return last === undefined || possible[passed] === last ? undefined : `does not end with ${last}`;
}

function hex(value: number, bytes: number): string {
  return value.toString(16).padStart(2 * bytes, "0");
}
