import type { Disk } from "../../../host/disk.ts";
import { replaceTextFile } from "../../../host/durable-file.ts";
import { ignoreCodes, ignoreOperational } from "../../../lib/error.ts";
import { maxOf } from "../../../lib/collections/lists.ts";
import type { Transfer } from "../../backup/transfer.ts";
import type { SelectedTopic, Selection } from "../select/selection.ts";

/**
 * A restored topic may be deleted again before a backup has seen its gap, and the cluster keeps no trace of it. So a restore
 * into the backup's own cluster notes in the backup's directory where each partition goes on.
 */

/** Each line has a topic's name, its ID, and an offset for each partition. */
const RESTORED_OFFSETS = "restored-offsets.txt";
const LINE = /^\S+ \S+(?: \d{1,15})+$/;

export interface RestoredOffsets {
  readonly topic: string;
  /** By partition. */
  readonly offsets: readonly number[];
}

/** Adds how far the earlier topics of each name had come. The present one does not count, because a repeated run finds its own. */
export async function withEarlierRestores({ host, admin }: Transfer, selection: Selection): Promise<Selection> {
  const { manifest, options } = selection;
  const lines = await readLines(host.disk, options.directory);
  if (lines.length === 0 || (await admin.cluster.cluster()).clusterId !== manifest.clusterId) return selection;
  const present = new Set((await admin.cluster.topics({ internal: false })).map(({ id }) => id));
  const entries = lines.map((line) => {
    const [topic, id = "", ...offsets] = line.split(" ");
    return { topic, id, offsets: offsets.map(Number) };
  });
  const earlier = Map.groupBy(
    entries.filter(({ id }) => !present.has(id)),
    ({ topic }) => topic,
  );
  const complete = (topic: SelectedTopic): SelectedTopic => {
    const own = earlier.get(topic.name) ?? [];
    const restoredEnds = topic.partitions.map((_, index) =>
      maxOf(
        own.map(({ offsets }) => offsets[index] ?? 0),
        0,
      ),
    );
    return { ...topic, restoredEnds };
  };
  return { ...selection, topics: selection.topics.map(complete) };
}

/** Returns whether it has noted all. A read-only or full disk must not prevent the restore. */
export async function noteRestore(
  { host, admin }: Transfer,
  directory: string,
  restored: readonly RestoredOffsets[],
): Promise<boolean> {
  const ids = new Map((await admin.cluster.topics({ internal: false })).map(({ name, id }) => [name, id]));
  const added = restored
    .filter(({ topic }) => ids.has(topic))
    .map(({ topic, offsets }) => [topic, ids.get(topic), ...offsets].join(" "));
  const lines = new Set([...(await readLines(host.disk, directory)), ...added]);
  const writing = replaceTextFile(host.disk, directory, RESTORED_OFFSETS, `${[...lines].join("\n")}\n`);
  return (await writing.then(() => added.length === restored.length, ignoreOperational)) === true;
}

async function readLines(disk: Disk, directory: string): Promise<string[]> {
  const bytes = await disk.readFile(`${directory}/${RESTORED_OFFSETS}`).catch(ignoreCodes("ENOENT"));
  return (bytes?.toString() ?? "").split(/\r?\n/).filter((line) => LINE.test(line));
}
