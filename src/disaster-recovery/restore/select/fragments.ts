import { isClosedByRestore, isRestoreId } from "../../../kafka/marks/marks.ts";
import type { Host } from "../../../host/host.ts";
import { batchProducerId } from "../../../kafka/records/batch.ts";
import { fragmentProblem, type FileProblem } from "../../backup/check.ts";
import { ignoreDamage, MANIFEST, partitionDirectory, type TopicCopy } from "../../backup/format/manifest.ts";
import { readLastBatch } from "../../backup/format/record-files.ts";
import { isFragment, newestFragments } from "../../backup/unfinished-restores.ts";
import type { Backup } from "./selection.ts";

/** A restore is incomplete if it takes a half-restored copy, or passes over one to which applications have written. */
export async function findFragmentProblems(backup: Backup, chosen: readonly TopicCopy[]): Promise<FileProblem[]> {
  const { reader, manifest } = backup;
  const { directory, copy: namedCopy, untilMs = Infinity } = backup.options;
  const problems = chosen.filter((copy) => isFragment(manifest, copy)).map((copy) => fragmentProblem(directory, copy));
  if (namedCopy !== undefined) return problems;
  for (const { fragment, substitute } of newestFragments(manifest)) {
    const taken = chosen.find(({ number }) => number === substitute?.number);
    if (taken === undefined || untilMs <= taken.seenMs) continue;
    if (await hasApplicationRecords(reader.host, directory, fragment))
      problems.push({
        kind: "incomplete",
        file: `${directory}/${MANIFEST}`,
        problem:
          `copy ${taken.number} of topic ${taken.name} lacks the records that applications wrote during an unfinished ` +
          `restore. They are in copy ${fragment.number}`,
      });
  }
  return problems;
}

/** A restore stops at another producer's record, so the last batches tell. */
async function hasApplicationRecords(host: Host, root: string, copy: TopicCopy): Promise<boolean> {
  if (isClosedByRestore(copy.configs)) return false;
  for (const [index, partition] of copy.partitions.entries()) {
    const batch = await readLastBatch(host, partitionDirectory(root, copy, index), partition).catch(ignoreDamage);
    if (batch === undefined) continue;
    const writer = batchProducerId(batch, 0);
    host.buffers.release(batch);
    if (!isRestoreId(writer)) return true;
  }
  return false;
}
