import type { Disk } from "../../../host/disk.ts";
import { readTextFile } from "./checkpoint.ts";
import { TOPIC_ID_FILE } from "./names.ts";

/** Undefined unless Kafka 2.8 or later has served the log. Source: PartitionMetadataFile at 2.8.2. */
export async function readTopicId(disk: Disk, directory: string): Promise<string | undefined> {
  return /^topic_id: ([\w-]{22})\s*$/m.exec(await readTextFile(disk, `${directory}/${TOPIC_ID_FILE}`))?.[1];
}
