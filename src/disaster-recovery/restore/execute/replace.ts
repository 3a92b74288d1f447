import type { AdminOutcome } from "../../../kafka/client/admin/cluster-admin.ts";
import { encodeClosed } from "../../../kafka/marks/closed.ts";
import { closedMark } from "../../../kafka/marks/marks.ts";
import { STANDBY_CONFIG } from "../../../kafka/marks/standby.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import type { TopicCondition } from "../../../kafka/protocol/extensions.ts";
import { must } from "../../../lib/assert.ts";
import { ignoreOperational, OperationalError } from "../../../lib/error.ts";
import { lineIf } from "../../../lib/text/wording.ts";
import { storedRecordsOf } from "../../backup/copies.ts";
import type { ClosedPartition } from "../../writer/copy-requests.ts";
import { awaitClosed, awaitUnmarked } from "../../writer/open.ts";
import type { CopyAction, GroupChanges, ReplaceAction, ZooKeeperChange } from "../plan/actions.ts";
import { lostRecordsLines, separateTopicLine, unorderedLines } from "../plan/describe-replacement.ts";
import { offersOf } from "../plan/groups.ts";
import { copyOfReplacement, copyOfSaved } from "../plan/newer-records.ts";
import { hasChanged } from "../plan/replace.ts";
import { type Replacement } from "../plan/replacement.ts";
import { zookeeperChangesOf } from "../plan/zookeeper-groups.ts";
import { readSaved } from "../survey/saved-topic.ts";
import type { Execution } from "./execution.ts";
import { prepareNewerRecords, removeStaged } from "./newer-records.ts";
import { changeMark, deleteMarked, overtakenError, Ownership } from "./ownership.ts";
import { saveTopic, undoCommand } from "./save-topic.ts";

/** What the rest of the run writes in place of a deleted topic. */
export interface Successor {
  readonly copy: CopyAction;
  readonly offers: GroupChanges["offers"];
  readonly zookeeperMoves: readonly ZooKeeperChange[];
}

/** Carries out one `replace` action, except for the copy of its records. docs/internals/restore.md has the steps. */
export class Replacer {
  readonly action: ReplaceAction;
  readonly ownership: Ownership;
  readonly #execution: Execution;
  /** Of the topic while this run saves it. */
  readonly #closed: Required<TopicCondition>;
  #notices: string[] = [];

  constructor(execution: Execution, action: ReplaceAction) {
    this.action = action;
    this.#execution = execution;
    this.ownership = new Ownership(execution, firstNoteOf(action));
    const mark = encodeClosed({ kind: "replacement", owner: this.ownership.owner });
    this.#closed = { topicId: action.replacement.topicId, mark };
  }

  /** The mark also stops retention. */
  async close(): Promise<void> {
    const { topic, found } = this.action;
    await this.#mark(must(found, "the topic"), this.#closed.mark);
    if ((await awaitClosed(this.#execution, this.#closedPartitions())).length === 0)
      throw new OperationalError("ERR_RESTORE", `not all leaders of topic ${topic.name} confirm that it is closed`);
  }

  async save(): Promise<void> {
    const { transfer } = this.#execution;
    const { replacement, present } = this.action;
    await saveTopic(this.#execution, replacement, this.#closed.mark);
    if (hasChanged(present, await readSaved(transfer.host, replacement))) throw overtakenError(replacement.topic);
  }

  /** After a failure before any deletion. It deletes no saved topic, because another run may rely on that by now. */
  async giveUp(): Promise<void> {
    const { transfer } = this.#execution;
    const { topic, saved } = this.action.replacement;
    const isUndone = (await this.#undo().catch(ignoreOperational)) === true;
    transfer.notice(
      isUndone
        ? `Topic ${topic} is as it was, and takes writes again.`
        : `This run has not deleted topic ${topic}, but it may refuse writes. Run the same command again.`,
    );
    if ((await transfer.host.disk.stat(saved).catch(ignoreOperational)) !== undefined)
      transfer.notice(`Once topic ${topic} takes writes, you can delete what this run has saved in ${saved}.`);
  }

  async #undo(): Promise<boolean> {
    const { topic, reservation } = this.action;
    // An earlier run's deletion may be under way.
    if (this.ownership.progress !== undefined) return false;
    const isOpened = await changeMark(this.#execution, topic.name, this.#closed, "");
    if (isOpened || reservation === undefined) await this.ownership.release();
    return isOpened && (await awaitUnmarked(this.#execution, this.#closedPartitions())).length > 0;
  }

  #closedPartitions(): ClosedPartition[] {
    const { name: topic, partitions } = this.action.present;
    return partitions.map((_, partition) => ({ topic, partition, mark: this.#closed.mark }));
  }

  /** Deletes what has the topic's name, once the saved records that follow the restored ones have proved readable. */
  async clear(): Promise<Successor & { readonly separate: CopyAction | undefined }> {
    const { transfer } = this.#execution;
    const { action } = this;
    const { replacement, topic, stage, found } = action;
    const saved = await readSaved(transfer.host, replacement);
    const newer = await prepareNewerRecords(transfer.host, action, saved);
    if (stage === "present") await this.ownership.note({ progress: "saved", saved: replacement.saved });
    const mark = closedMark(topic.restoreId, "created", this.ownership.owner);
    // A half-filled topic gets this run's mark, so that the earlier run cannot open it just before it is deleted.
    if (found !== undefined) await this.#delete(stage === "present" ? this.#closed : await this.#mark(found, mark));
    await this.#awaitFreeName();

    const { copy, offsets } = copyOfReplacement(action, { saved, ranges: newer?.ranges ?? [], mark });
    const isSeparate = newer === undefined && storedRecordsOf(saved) > 0;
    this.#notices = [
      ...lineIf(isSeparate, separateTopicLine(replacement, saved)),
      ...lostRecordsLines(replacement, topic, saved),
      ...unorderedLines(replacement, newer?.unordered ?? []),
    ];
    const separate = isSeparate ? copyOfSaved(action, saved) : undefined;
    return { copy, separate, offers: offersOf(offsets), zookeeperMoves: zookeeperChangesOf(offsets, saved) };
  }

  async #mark(found: Required<TopicCondition>, mark: string): Promise<Required<TopicCondition>> {
    const { name } = this.action.topic;
    if (!(await changeMark(this.#execution, name, found, mark))) throw overtakenError(name);
    return { ...found, mark };
  }

  async #delete(own: Required<TopicCondition>): Promise<void> {
    const { topic, saved } = this.action.replacement;
    if (!(await deleteMarked(this.#execution, topic, own))) throw overtakenError(topic);
    this.#execution.transfer.notice(
      `Topic ${topic} is deleted, and ${saved} has its records. If this run stops, run the same command again.`,
    );
  }

  async #awaitFreeName(): Promise<void> {
    const { client, cluster } = this.#execution.admin;
    const { name } = this.action.topic;
    // Only a topic with a mark may have a reserved name.
    const trial = {
      name,
      partitions: 1,
      replicationFactor: 1,
      configs: new Map([[STANDBY_CONFIG, this.#closed.mark]]),
    };
    const again = ({ code }: AdminOutcome): boolean => code === ErrorCode.TOPIC_ALREADY_EXISTS;
    const policy = { again, retryTimeoutMs: this.#execution.timeoutMs };
    if (again(await client.retry(policy, () => cluster.createTopic(trial, { validateOnly: true }))))
      throw new OperationalError(
        "ERR_RESTORE",
        `the deletion of topic ${name} has not finished. Check that all brokers are up`,
      );
  }

  /** Call once the restored topic is open. */
  async release(): Promise<void> {
    const { transfer } = this.#execution;
    const { replacement } = this.action;
    await removeStaged(transfer.host, replacement.saved);
    await this.ownership.release();
    const { topic, saved } = replacement;
    const undo = `The replaced topic ${topic} is saved in ${saved}. To put it back, run ${undoCommand(replacement)}`;
    transfer.report({ notices: [...this.#notices, undo], problems: [] });
  }
}

function firstNoteOf({ replacement, stage, found, reservation }: ReplaceAction): Replacement {
  // 0.12.0 noted no progress.
  if (stage !== "present") return { ...replacement, progress: replacement.progress ?? "filled" };
  // An earlier run's save counts until this run has its own, unless the topic has been open since.
  const earlier = reservation?.replacement;
  return earlier?.progress !== undefined && found?.mark !== "" ? earlier : { ...replacement, progress: undefined };
}

/** Saves all topics before any is deleted. After a failure, they are as they were. */
export async function reserveAndSave(replacers: readonly Replacer[]): Promise<void> {
  const reserved: Replacer[] = [];
  try {
    for (const replacer of replacers) {
      await replacer.ownership.take(replacer.action);
      if (replacer.action.stage === "present") reserved.push(replacer);
    }
    for (const replacer of reserved) await replacer.close();
    for (const replacer of reserved) await replacer.save();
  } catch (error) {
    for (const replacer of reserved) await replacer.giveUp();
    throw error;
  }
}
