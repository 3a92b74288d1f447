import { partitionName } from "../../../admin/partitions.ts";
import { replaceTextFile } from "../../../host/durable-file.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import { OperationalError } from "../../../lib/error.ts";
import { joined } from "../../../lib/text/printable.ts";
import { shellWord } from "../../../lib/text/shell-word.ts";
import { someOf } from "../../../lib/text/wording.ts";
import { readManifest, type TopicCopy } from "../../backup/format/manifest.ts";
import { backUp } from "../../backup/save/backup.ts";
import type { Writing } from "../../writer/copy-requests.ts";
import { withOtherOutcome } from "../../writer/open.ts";
import type { Replacement } from "../plan/replacement.ts";
import { SAVED_TOPIC_FILE } from "../survey/saved-topic.ts";
import type { Execution } from "./execution.ts";
import { overtakenError } from "./ownership.ts";

export function undoCommand({ saved, topic }: Replacement): string {
  return `odradek restore ${shellWord(saved)} --topic ${topic}`;
}

/** Throws unless the directory has every committed record of the topic, which has `mark`, and no other can still be committed. */
export async function saveTopic(execution: Execution, replacement: Replacement, mark: string): Promise<void> {
  const { admin, host } = execution.transfer;
  const { topic, topicId, saved } = replacement;
  const { timeoutMs, bytesPerSecond, zookeeper, onProgress } = execution.options;
  const options = { directory: saved, topics: [topic], timeoutMs, bytesPerSecond, zookeeper, onProgress };
  const obstacles = await admin.client.retry<readonly string[]>(
    { again: (found) => found.length > 0, retryTimeoutMs: timeoutMs },
    async () => {
      const { reachedCut, problems } = await backUp(admin, options);
      const copy = (await readManifest(host.disk, saved))?.topics.at(-1);
      if (!reachedCut) return problems;
      if (copy?.topicId !== topicId) throw overtakenError(topic);
      return findUnsaved(execution, copy, mark);
    },
  );
  if (obstacles.length > 0)
    throw new OperationalError("ERR_RESTORE", joined([`failed to save topic ${topic}:`, ...obstacles], "\n  "));
  const text = `This is a backup of topic ${topic} from before a restore replaced it. To put it back, run:\n`;
  await replaceTextFile(host.disk, saved, SAVED_TOPIC_FILE, `${text}${undoCommand(replacement)}\n`, "private");
}

/** A leader accepts an empty append only at its log's end, which counts the records that no consumer can read yet. */
async function findUnsaved(writing: Writing, copy: TopicCopy, mark: string): Promise<string[]> {
  const probes = copy.partitions.map(({ next }, partition) => {
    return { topic: copy.name, partition, mark, expectedEnd: next, batches: Buffer.alloc(0) };
  });
  const unsaved = (await withOtherOutcome(writing, probes, ErrorCode.NONE)).map(partitionName);
  if (unsaved.length === 0) return [];
  return [
    `The last records of ${someOf(unsaved)} are in an open transaction, or not yet replicated. ` +
      "Wait longer with --timeout, or find the transaction with odradek transactions list.",
  ];
}
