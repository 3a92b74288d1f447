import { replaceTextFile } from "../../../host/durable-file.ts";
import type { Host } from "../../../host/host.ts";
import type { TopicDescription } from "../../../kafka/client/admin/cluster-admin.ts";
import { groupByLeader } from "../../../kafka/client/by-leader.ts";
import { brokerError } from "../../../kafka/client/kafka-client.ts";
import { REPLACED_MARK } from "../../../kafka/marks/closed.ts";
import { STANDBY_CONFIG } from "../../../kafka/marks/standby.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import { deleteTopics } from "../../../kafka/protocol/messages/delete-topics.ts";
import { must } from "../../../lib/assert.ts";
import { ignoreOperational, OperationalError } from "../../../lib/error.ts";
import { joined } from "../../../lib/text/printable.ts";
import { shellWord } from "../../../lib/text/shell-word.ts";
import { someOf } from "../../../lib/text/wording.ts";
import { readManifest, type TopicCopy } from "../../backup/format/manifest.ts";
import { backUp } from "../../backup/save/backup.ts";
import type { Transfer } from "../../backup/transfer.ts";
import { sendAppends, type ClosedPartition } from "../../writer/copy-requests.ts";
import { awaitClosed, removeMarks } from "../../writer/open.ts";
import { isSavedTopic, SAVED_TOPIC_FILE } from "../survey/saved-topic.ts";
import type { Replacement } from "../survey/reservations.ts";

/** Closes, saves and deletes the topic that is replaced. Each step is safe to repeat. */

/** The first of the directories in which this user can write. */
export async function firstWritable(
  { disk, random }: Host,
  directories: readonly string[],
): Promise<string | undefined> {
  for (const directory of directories) {
    const trial = `${directory}/.odradek-${random.bytes(8).toString("hex")}`;
    if ((await disk.makeDirectory(trial).then(() => true, ignoreOperational)) === undefined) continue;
    await disk.removeDirectory(trial);
    return directory;
  }
  return undefined;
}

export function undoCommand({ saved, topic }: Replacement): string {
  return `odradek restore ${shellWord(saved)} --topic ${topic}`;
}

function closedPartitionsOf({ name, partitions }: TopicDescription): ClosedPartition[] {
  return partitions.map(({ index }) => ({ topic: name, partition: index, mark: REPLACED_MARK }));
}

/** The mark also stops retention. */
export async function closeTopic(transfer: Transfer, topic: TopicDescription, { saved }: Replacement): Promise<void> {
  const { admin, options, host } = transfer;
  // Somebody may have opened the topic since an earlier run saved it.
  if (await isSavedTopic(host.disk, saved)) {
    await host.disk.remove(`${saved}/${SAVED_TOPIC_FILE}`);
    await host.disk.syncDirectory(saved);
  }
  const mark = { kind: "set", name: STANDBY_CONFIG, value: REPLACED_MARK } as const;
  const { code, message } = await admin.cluster.alterConfigs({ type: "topic", name: topic.name }, [mark]);
  if (code !== ErrorCode.NONE) throw brokerError(`failed to close topic ${topic.name}`, code, message);
  if ((await awaitClosed({ ...options, admin }, closedPartitionsOf(topic))).length === 0)
    throw new OperationalError("ERR_RESTORE", `not all leaders of topic ${topic.name} confirm that it is closed`);
}

/** Returns whether the topic takes writes again. */
export async function reopenTopic({ admin, options }: Transfer, topic: TopicDescription): Promise<boolean> {
  return (await removeMarks({ ...options, admin }, closedPartitionsOf(topic))).length > 0;
}

/** Throws unless the directory has every committed record of the closed topic, and no other can still be committed. */
export async function saveTopic(transfer: Transfer, replacement: Replacement): Promise<void> {
  const { admin, host } = transfer;
  const { topic, saved } = replacement;
  const { timeoutMs, bytesPerSecond, zookeeper, onProgress } = transfer.options;
  const options = { directory: saved, topics: [topic], timeoutMs, bytesPerSecond, zookeeper, onProgress };
  const obstacles = await admin.client.retry<readonly string[]>(
    { again: (found) => found.length > 0, retryTimeoutMs: timeoutMs },
    async () => {
      const { reachedCut, problems } = await backUp(admin, options);
      return reachedCut ? findUnsaved(transfer, await readSaved(transfer, replacement)) : problems;
    },
  );
  if (obstacles.length > 0)
    throw new OperationalError("ERR_RESTORE", joined([`failed to save topic ${topic}:`, ...obstacles], "\n  "));
  const text = `This is a backup of topic ${topic} from before a restore replaced it. To put it back, run:\n`;
  await replaceTextFile(host.disk, saved, SAVED_TOPIC_FILE, `${text}${undoCommand(replacement)}\n`);
}

/** A leader accepts an empty append only at its log's end, which counts the records that no consumer can read yet. */
async function findUnsaved({ admin, options }: Transfer, copy: TopicCopy): Promise<string[]> {
  const probes = copy.partitions.map(({ next }, partition) => {
    return { topic: copy.name, partition, mark: REPLACED_MARK, expectedEnd: next, batches: Buffer.alloc(0) };
  });
  const unsaved: string[] = [];
  for (const { leader, items } of groupByLeader(admin.client, probes)) {
    const outcomeOf = await sendAppends({ ...options, admin }, leader, items);
    for (const one of items) if (outcomeOf(one).code !== ErrorCode.NONE) unsaved.push(`${one.topic}-${one.partition}`);
  }
  if (unsaved.length === 0) return [];
  return [
    `The last records of ${someOf(unsaved)} are in an open transaction, or not yet replicated. ` +
      "Wait longer with --timeout, or find the transaction with odradek transactions list.",
  ];
}

/** Throws ERR_RESTORE if the directory is not on this machine. */
export async function readSaved({ host }: Transfer, { topic, topicId, saved }: Replacement): Promise<TopicCopy> {
  const copy = (await readManifest(host.disk, saved))?.topics.findLast((one) => one.topicId === topicId);
  if (copy !== undefined) return copy;
  throw new OperationalError(
    "ERR_RESTORE",
    `an unfinished restore has saved topic ${topic} in ${saved}, which is not there. Run the restore on the machine that has ` +
      "that directory. If you have moved it, name its new parent with --save-to",
  );
}

/** By its ID, so that a request which arrives late cannot delete the restored topic. Waits until the name is free. */
export async function deleteTopic({ admin, options }: Transfer, { topic, topicId }: Replacement): Promise<void> {
  const { client, cluster } = admin;
  const { timeoutMs } = options;
  const request = { topics: [{ name: null, topicId }], timeoutMs };
  const trial = {
    name: topic,
    partitions: 1,
    replicationFactor: 1,
    configs: new Map([[STANDBY_CONFIG, REPLACED_MARK]]),
  };
  const isFree = await client.retry<boolean>(
    { again: (done) => !done, onAgain: () => client.forgetController(), retryTimeoutMs: timeoutMs },
    async () => {
      const { response } = await client.send("controller", deleteTopics, () => request, { timeoutMs: 2 * timeoutMs });
      const { errorCode } = must(response.responses[0], "the deletion's result");
      if (errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED || errorCode === ErrorCode.TOPIC_DELETION_DISABLED)
        throw brokerError(`failed to delete topic ${topic}`, errorCode);
      return (await cluster.createTopic(trial, { validateOnly: true })).code !== ErrorCode.TOPIC_ALREADY_EXISTS;
    },
  );
  if (!isFree)
    throw new OperationalError(
      "ERR_RESTORE",
      `the deletion of topic ${topic} has not finished. Check that all brokers are up`,
    );
}
