import * as z from "zod/mini";
import { replaceTextFile } from "../../../host/durable-file.ts";
import { forEach } from "../../../lib/async/for-each.ts";
import { ignoreCodes, ignoreOperational } from "../../../lib/error.ts";
import type { TopicCopy } from "../../backup/format/manifest.ts";
import { orFailure } from "../../backup/save/attempts.ts";
import { REQUESTS_AT_ONCE, type Transfer } from "../../backup/transfer.ts";

/**
 * A second restore from a backup must go on beyond the first, although the cluster of that one may be gone by then. So a
 * restore with a margin notes in the backup's directory where each partition goes on.
 */

/** Has a file for each restored topic, named after its ID, so restores that run at once share none. */
const NOTES = "restored-offsets";

const noteSchema = z.object({
  topic: z.string(),
  /** By partition. */
  offsets: z.array(z.int()),
  /** The topic that the backup had copied, and when it was restored. Missing in the notes of 0.12.0. */
  copied: z.optional(z.object({ topicId: z.string(), restoredMs: z.number() })),
});

export type RestoredOffsets = z.infer<typeof noteSchema>;

/** Without the notes of the topics that are present, because a repeated run would find its own. */
export async function readNotes(
  transfer: Transfer,
  directory: string,
  presentIds: Iterable<string>,
): Promise<RestoredOffsets[]> {
  const folder = `${directory}/${NOTES}`;
  const entries = await orFailure(transfer.host.disk.readDirectory(folder).catch(ignoreCodes("ENOENT")));
  if (entries instanceof Error) transfer.notice(unreadableLine(folder));
  if (entries === undefined || entries instanceof Error) return [];
  const present = new Set(Array.from(presentIds, fileOf));
  const notes: RestoredOffsets[] = [];
  for (const { name } of entries.filter((entry) => entry.name.endsWith(".json") && !present.has(entry.name))) {
    const note = await readNote(transfer, `${folder}/${name}`);
    if (note === undefined) transfer.notice(unreadableLine(`${folder}/${name}`));
    else notes.push(note);
  }
  return notes;
}

/** Whether a later run has seen the very topic that was copied, so that no application can have moved to the restored one. */
export function isDrill({ copied }: RestoredOffsets, copies: readonly TopicCopy[]): boolean {
  return copies.some(({ topicId, seenMs }) => topicId === copied?.topicId && seenMs > copied.restoredMs);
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
      if (id !== undefined) await replaceTextFile(disk, folder, fileOf(id), `${JSON.stringify(note)}\n`, "private");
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
    "If there was one, give a larger --offset-gap."
  );
}
