import { partitionName } from "../../../admin/partitions.ts";
import { DECOMPRESSED_BYTES_MAX, readBatchesOf } from "../../backup/format/record-files.ts";
import { hasCompaction } from "../../backup/topic-configs.ts";
import type { Transfer } from "../../backup/transfer.ts";
import { RecordReader } from "../../../kafka/records/record-reader.ts";
import { must } from "../../../lib/assert.ts";
import { committedByPartition, untranslated } from "../plan/refill-groups.ts";
import { judgeLoss } from "../plan/refill.ts";
import { nextPosition, type LiveTopic, type Loss, type LossScan, type TargetSurvey } from "../plan/survey.ts";
import { SelectedRecords } from "../select/selected-records.ts";
import { positionsOf, type RestoreOptions } from "../select/selection.ts";

/** Reads and verifies the copy of each partition that may be refilled. Throws a DamagedFile. */
export async function scanLosses(
  transfer: Transfer,
  survey: Pick<TargetSurvey, "live" | "topics" | "groups">,
  options: RestoreOptions,
): Promise<LiveTopic[]> {
  if (survey.live.length === 0) return [];
  const committed = committedByPartition(survey.groups);
  const topics: LiveTopic[] = [];
  for (const topic of survey.live) {
    const found = must(survey.topics.get(topic.name), "the live topic");
    const partitions = [...topic.partitions];
    for (const [index, live] of partitions.entries()) {
      const { loss } = live;
      if (loss === undefined) continue;
      if (!judgeLoss({ notices: [], problems: [] }, { topic, found, live, loss }, options)) continue;
      const stored = positionsOf(loss.copy, options).filter(({ partition }) => partition === live.partition);
      const offsets = [
        ...stored.map(({ offset }) => offset),
        ...Array.from(
          committed.get(partitionName(live))?.values() ?? [],
          (one) => untranslated(loss, one) ?? one.offset,
        ),
      ];
      const scan = await scanLoss(transfer, loss, offsets, { ...options, needsKeys: hasCompaction(found.effective) });
      partitions[index] = { ...live, loss: { ...loss, scan } };
    }
    topics.push({ ...topic, partitions });
  }
  return topics;
}

async function scanLoss(
  transfer: Transfer,
  loss: Loss,
  offsets: readonly number[],
  { skipDeleted = true, needsKeys }: RestoreOptions & { readonly needsKeys: boolean },
): Promise<LossScan> {
  const { partition } = loss.target;
  const { prunedRecords, sourceStart } = must(loss.copy.partitions[partition], "the partition's copy");
  const mayLackDeleted = sourceStart === undefined || loss.overlap.survivedEnd < sourceStart;
  // The planner has yet to choose each group's offset, so every candidate is translated under its own name.
  const candidates = offsets.map((offset) => ({ group: String(offset), partition, offset, metadata: "" }));
  const start = { prunedRecords, skipDeleted, sourceStart: mayLackDeleted ? sourceStart : 0 };
  const selected = new SelectedRecords(candidates, Infinity, start);
  const reader = new RecordReader();
  let lacksKeys = false;
  for await (const batch of readBatchesOf(transfer.host, loss.target.directory, loss.target.files)) {
    if (needsKeys) {
      reader.open(batch, 0, batch.length, DECOMPRESSED_BYTES_MAX);
      for (let position = selected.end; reader.next(); position++)
        lacksKeys ||= reader.keyLength < 0 && position >= nextPosition(loss);
    }
    selected.visit(batch, 0, batch.length);
  }
  return {
    selected,
    lacksKeys,
    positions: new Map(selected.groups.map(({ group, offset }) => [Number(group), offset])),
  };
}
