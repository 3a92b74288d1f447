import type { Disk } from "../../../host/disk.ts";
import { ignoreOperational } from "../../../lib/error.ts";

/** Marks a backup that a replacement has saved. A restore from it brings back exactly that state. */
export const SAVED_TOPIC_FILE = "replaced-topic.txt";

export async function isSavedTopic(disk: Disk, directory: string): Promise<boolean> {
  return (await disk.stat(`${directory}/${SAVED_TOPIC_FILE}`).catch(ignoreOperational)) !== undefined;
}
