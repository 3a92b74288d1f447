import type { Host } from "../../../host/host.ts";
import { batchLastOffset } from "../../../kafka/records/batch.ts";
import { must } from "../../../lib/assert.ts";
import { partitionDirectory, type TopicCopy } from "../../backup/format/manifest.ts";
import { visitBatches } from "../../backup/format/record-files.ts";
import type { Transfer } from "../../backup/transfer.ts";
import { keepsOwnRecords } from "../plan/replacement.ts";
import type { FoundReplacement, PresentTopic, UncopiedRecords } from "../plan/survey.ts";
import { Evidence, requireNoContradiction, type Cut } from "../select/arrivals.ts";
import { SelectedRecords } from "../select/selected-records.ts";
import type { RestoreOptions } from "../select/selection.ts";
import { visitCommitted } from "./fetches.ts";

/** Reads those of a replaced topic's own records that follow the backup's, at their offsets. */

type Replacing = Pick<FoundReplacement, "replacement" | "topic">;

/** Undefined if the partition keeps none. */
function selectionOf(
  { replacement, topic: { copy, partitions } }: Replacing,
  partition: number,
): SelectedRecords | undefined {
  if (!keepsOwnRecords(replacement, copy) || partitions[partition]?.cutOffset !== undefined) return undefined;
  const { next } = must(copy.partitions[partition], "the partition's copy");
  const untilMs = replacement.kind === "rewound" ? replacement.timeMs : undefined;
  return new SelectedRecords([], untilMs, { sourceStart: next, skipDeleted: true, copiedEnd: next });
}

/** From the saved topic. Throws a DamagedFile. */
export async function readSavedUncopied(host: Host, replacing: Replacing, saved: TopicCopy): Promise<UncopiedRecords> {
  const partitions: (SelectedRecords | undefined)[] = [];
  for (const [partition, { files }] of saved.partitions.entries()) {
    const records = selectionOf(replacing, partition);
    partitions.push(records);
    if (records === undefined) continue;
    const newest = files.filter((_, index) => (files[index + 1]?.offset ?? Infinity) > records.sourceStart);
    await visitBatches(
      host,
      partitionDirectory(replacing.replacement.saved, saved, partition),
      newest,
      (buffer, at, size) => {
        if (batchLastOffset(buffer, at) >= records.sourceStart) records.visit(buffer, at, size);
      },
    );
  }
  return { partitions, compacted: 0 };
}

/** From the topic itself. */
export async function readUncopied(
  transfer: Transfer,
  replacing: Replacing,
  present: PresentTopic,
): Promise<UncopiedRecords> {
  const partitions = present.partitions.map((_, partition) => selectionOf(replacing, partition));
  let compacted = 0;
  await transfer.inLanes([...present.partitions.entries()], async ([partition, { sourceStart = 0, next }], channel) => {
    const records = partitions[partition];
    if (records === undefined) return;
    const wants = (offset: number): boolean => offset < next && records.cutOffset === undefined;
    const range = { topic: present.name, partition, from: Math.max(records.sourceStart, sourceStart), wants };
    const absent = await visitCommitted(transfer, range, channel, records.visit);
    compacted += absent ?? 0;
  });
  return { partitions, compacted };
}

/** The records arrived between the last backup and now, so their timestamps are checked like the backup's. Throws ERR_BACKUP. */
export function requirePlausibleUncopied(
  { copy }: Replacing["topic"],
  { partitions }: UncopiedRecords,
  options: RestoreOptions,
  nowMs: number,
): void {
  const cuts = partitions.flatMap((records, partition): Cut[] => {
    if (records === undefined || options.untilMs === undefined) return [];
    const { next, complete } = must(copy.partitions[partition], "the partition's copy");
    const evidence = new Evidence(records, options.untilMs);
    evidence.addRun(copy.seenMs, next, complete);
    evidence.addPresent(nowMs);
    return [{ name: `${copy.name}-${partition}`, next, evidence }];
  });
  requireNoContradiction(cuts, options);
}
