import * as z from "zod/mini";
import { replaceTextFile } from "../../../host/durable-file.ts";
import { must } from "../../../lib/assert.ts";
import { maxOf } from "../../../lib/collections/lists.ts";
import { ignoreCodes, OperationalError } from "../../../lib/error.ts";
import { reservationOf } from "../../../kafka/marks/replacement.ts";
import { readNotes } from "../survey/earlier-restores.ts";
import { withOldEnds } from "../survey/old-ends.ts";
import type { OldEnd, Selection } from "../select/selection.ts";
import type { Search } from "../survey/replacements.ts";
import type { Replacement } from "../survey/reservations.ts";
import type { PresentTopic } from "../plan/replacement.ts";

/**
 * Where a replaced topic's partitions go on. A recreated topic's newer records begin there, so every run must use the same
 * offsets, although the margin grows with time. They are stored beside the saved topic.
 */

const OLD_ENDS_FILE = "old-ends.json";

const oldEndsSchema = z.array(z.object({ knownEnd: z.int(), margin: z.int() }));

export async function withReplacedEnds(
  { transfer, manifest }: Search,
  selection: Selection,
  { topicId, kind }: Replacement,
  { partitions }: PresentTopic,
): Promise<Selection> {
  const ends = partitions.map(({ next }) => next);
  return withOldEnds(transfer, selection, manifest, { topicId, ends, isRecreated: kind === "recreated" });
}

/** Call when the topic is saved, and before the restored one gets a record. `isCreated`: whether an earlier run has begun that. */
export async function decideOldEnds(
  search: Search,
  { selection, replacement, isCreated }: { selection: Selection; replacement: Replacement; isCreated: boolean },
  saved: PresentTopic,
): Promise<readonly OldEnd[]> {
  const { disk } = search.transfer.host;
  const topic = must(selection.topics[0], "the selected topic");
  const isRecreated = replacement.kind === "recreated";
  if (isRecreated && replacement.offsetGap !== undefined) {
    const oldEnd = { knownEnd: await findEarlierEnd(search, replacement, saved), margin: replacement.offsetGap };
    return topic.partitions.map(() => oldEnd);
  }
  if (isRecreated && isCreated) return readOldEnds(search, replacement);
  const oldEnds = (await withReplacedEnds(search, selection, replacement, saved)).topics[0]?.oldEnds ?? [];
  if (isRecreated) await replaceTextFile(disk, replacement.saved, OLD_ENDS_FILE, `${JSON.stringify(oldEnds)}\n`);
  return oldEnds;
}

async function readOldEnds({ transfer }: Search, { topic, saved }: Replacement): Promise<OldEnd[]> {
  const path = `${saved}/${OLD_ENDS_FILE}`;
  const bytes = await transfer.host.disk.readFile(path).catch(ignoreCodes("ENOENT"));
  try {
    return oldEndsSchema.parse(JSON.parse(bytes?.toString() ?? ""));
  } catch {
    throw new OperationalError(
      "ERR_RESTORE",
      `${path} is missing or damaged, so the unfinished restore of topic ${topic} cannot go on. Delete topic ${topic}, ` +
        `but not ${reservationOf(topic)}, and run the restore again`,
    );
  }
}

/** 0.12.0 took the highest end of any partition, and read the notes only in the backup's own cluster. */
async function findEarlierEnd(
  { transfer, manifest, options, isSource, listed }: Search,
  { topic, copies }: Replacement,
  saved: PresentTopic,
): Promise<number> {
  const notes = isSource
    ? await readNotes(
        transfer,
        options.directory,
        listed.map(({ id }) => id),
      )
    : [];
  const topics = [saved, ...manifest.topics.slice(0, copies).filter(({ name }) => name === topic)];
  return maxOf([
    ...topics.flatMap(({ partitions }) => partitions.map(({ next }) => next)),
    ...notes.flatMap((note) => (note.topic === topic && note.copied === undefined ? note.offsets : [])),
  ]);
}
