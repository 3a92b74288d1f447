import * as z from "zod/mini";
import { replaceTextFile } from "../../../host/durable-file.ts";
import { forEach } from "../../../lib/async/for-each.ts";
import { maxOf } from "../../../lib/collections/lists.ts";
import { ignoreCodes, ignoreOperational } from "../../../lib/error.ts";
import { orFailure } from "../../backup/save/attempts.ts";
import { REQUESTS_AT_ONCE, type Transfer } from "../../backup/transfer.ts";
import type { SelectedTopic, Selection } from "../select/selection.ts";

/**
 * A restored topic may be deleted again before a backup has seen its gap, and the cluster keeps no trace of it. So a restore
 * into the backup's own cluster notes in the backup's directory where each partition goes on.
 */

/** Has a file for each restored topic, named after its ID, so restores that run at once share none. */
const NOTES = "restored-offsets";

const noteSchema = z.object({
  topic: z.string(),
  /** By partition. */
  offsets: z.array(z.int()),
});

export type RestoredOffsets = z.infer<typeof noteSchema>;

/** Adds how far the earlier topics of each name had come. The present one does not count, because a repeated run finds its own. */
export async function withEarlierRestores(transfer: Transfer, selection: Selection): Promise<Selection> {
  const { manifest, options } = selection;
  const folder = `${options.directory}/${NOTES}`;
  const entries = await orFailure(transfer.host.disk.readDirectory(folder).catch(ignoreCodes("ENOENT")));
  const { cluster } = transfer.admin;
  if (entries === undefined || (await cluster.cluster()).clusterId !== manifest.clusterId) return selection;
  if (entries instanceof Error) {
    transfer.notice(unreadableLine(folder));
    return selection;
  }
  const present = new Set((await cluster.topics({ internal: false })).map(({ id }) => fileOf(id)));
  const notes: RestoredOffsets[] = [];
  for (const { name } of entries.filter((entry) => entry.name.endsWith(".json") && !present.has(entry.name))) {
    const note = await readNote(transfer, `${folder}/${name}`);
    if (note === undefined) transfer.notice(unreadableLine(`${folder}/${name}`));
    else notes.push(note);
  }
  const byTopic = Map.groupBy(notes, ({ topic }) => topic);
  const withEnds = (topic: SelectedTopic): SelectedTopic => {
    const own = byTopic.get(topic.name) ?? [];
    const restoredEnds = topic.partitions.map((_, index) =>
      maxOf(
        own.map(({ offsets }) => offsets[index] ?? 0),
        0,
      ),
    );
    return { ...topic, restoredEnds };
  };
  return { ...selection, topics: selection.topics.map(withEnds) };
}

/** A read-only or full disk must not prevent the restore. */
export async function noteRestore(
  { host: { disk }, admin }: Transfer,
  directory: string,
  restored: readonly RestoredOffsets[],
): Promise<void> {
  const topics = await admin.client.retry({ again: () => false }, () => admin.cluster.topics({ internal: false }));
  const ids = new Map(topics.map(({ name, id }) => [name, id]));
  const folder = `${directory}/${NOTES}`;
  const write = async (): Promise<void> => {
    await disk.makeDirectory(folder);
    await disk.syncDirectory(directory);
    await forEach(restored, REQUESTS_AT_ONCE, async (note) => {
      const id = ids.get(note.topic);
      if (id !== undefined) await replaceTextFile(disk, folder, fileOf(id), `${JSON.stringify(note)}\n`);
    });
  };
  await write().catch(ignoreOperational);
}

function fileOf(topicId: string): string {
  return `${topicId}.json`;
}

async function readNote({ host }: Transfer, path: string): Promise<RestoredOffsets | undefined> {
  const bytes = await host.disk.readFile(path).catch(ignoreOperational);
  try {
    return noteSchema.safeParse(JSON.parse(bytes?.toString() ?? "")).data;
  } catch {
    return undefined;
  }
}

function unreadableLine(path: string): string {
  return (
    `${path} is unreadable or damaged, so this restore may go on at the same offsets as an earlier one. ` +
    "If no backup has run since that one, give a larger --offset-gap."
  );
}
