import { dirname } from "node:path/posix";
import type { Disk } from "../../../host/disk.ts";
import type { Host } from "../../../host/host.ts";
import { reservationOf } from "../../../kafka/marks/replacement.ts";
import { must } from "../../../lib/assert.ts";
import { ignoreOperational, OperationalError } from "../../../lib/error.ts";
import { timeText } from "../../../lib/text/wording.ts";
import { readManifest, type TopicCopy } from "../../backup/format/manifest.ts";
import type { Replacement } from "../plan/replacement.ts";
import { refusal } from "../select/refusal.ts";
import type { RestoreOptions } from "../select/selection.ts";

/** Marks a backup that a replacement has saved. A restore from it brings back exactly that state. */
export const SAVED_TOPIC_FILE = "replaced-topic.txt";

export async function isSavedTopic(disk: Disk, directory: string): Promise<boolean> {
  return (await disk.stat(`${directory}/${SAVED_TOPIC_FILE}`).catch(ignoreOperational)) !== undefined;
}

const SAVED_FOLDER = "replaced";
/** Leaves room for the time in the name of a folder or a topic. */
const NAME_LENGTH_MAX = 200;

/** Throws ERR_RESTORE unless the directory is on this machine, and its save has finished. */
export async function readSaved({ disk }: Host, { topic, topicId, saved }: Replacement): Promise<TopicCopy> {
  const manifest = (await isSavedTopic(disk, saved)) ? await readManifest(disk, saved) : undefined;
  const copy = manifest?.topics.findLast((one) => one.topicId === topicId);
  if (copy !== undefined) return copy;
  throw new OperationalError(
    "ERR_RESTORE",
    `an unfinished restore has saved topic ${topic} in ${saved}, which is not there. Run the restore on the machine that has ` +
      "that directory. If you have moved it, name its new parent with --save-to. If it is lost, so are the records that are " +
      `newer than the backup: then delete the topics ${topic} and ${reservationOf(topic)}, and restore again`,
  );
}

/** A backup's disk lasts, also on a backup host or in a pod. But another cluster's topic does not belong there. */
export async function chooseSavedDirectory(
  host: Host,
  options: RestoreOptions,
  { topic, isSource }: { readonly topic: string; readonly isSource: boolean },
): Promise<string> {
  const { directory, replacing } = options;
  const isFromSaved = await isSavedTopic(host.disk, directory);
  const { saveTo, workingDirectory } = must(replacing, "the options of a replacement");
  // The operator deletes a saved topic as a whole, so the next one goes beside it.
  const nearby = isFromSaved ? dirname(directory) : directory;
  const places = isSource ? [nearby, workingDirectory] : [workingDirectory, nearby];
  const writable = saveTo ?? (await firstWritable(host, places));
  if (writable === undefined)
    throw refusal(
      `topic ${topic} must be saved before it is replaced, and neither ${places.join(" nor ")} ` +
        "is writable. Name another directory with --save-to",
    );
  const time = timeText(host.clock.wallMs()).slice(0, 19).replaceAll(/[-:]/g, "").replace("T", "-");
  const isFolderOfSaved = saveTo !== undefined || (isFromSaved && writable === nearby);
  const first = `${isFolderOfSaved ? writable : `${writable}/${SAVED_FOLDER}`}/${topic.slice(0, NAME_LENGTH_MAX)}-${time}`;
  let saved = first;
  for (let number = 2; (await host.disk.stat(saved)) !== undefined; number++) saved = `${first}-${number}`;
  return saved;
}

/** The first of the directories in which this user can write. */
async function firstWritable({ disk, random }: Host, directories: readonly string[]): Promise<string | undefined> {
  for (const directory of directories) {
    const trial = `${directory}/.odradek-${random.bytes(8).toString("hex")}`;
    if ((await disk.makeDirectory(trial).then(() => true, ignoreOperational)) === undefined) continue;
    await disk.removeDirectory(trial);
    return directory;
  }
  return undefined;
}

/** Of the disk that has, or will have, the directory. Infinity if that is unknown. */
export async function usableBytesAt({ disk }: Host, directory: string): Promise<number> {
  for (let path = directory; ; path = dirname(path)) {
    const space = await disk.space(path).catch(ignoreOperational);
    if (space !== undefined || path === dirname(path)) return space?.usableBytes ?? Infinity;
  }
}
