import { deletePartitionRecords, partitionName } from "../../../admin/partitions.ts";
import type { Host } from "../../../host/host.ts";
import type { Contents } from "../../backup/check.ts";
import { locate, readSettings } from "../../backup/cluster-reads.ts";
import { partitionDirectory } from "../../backup/format/manifest.ts";
import { REQUESTS_AT_ONCE } from "../../backup/transfer.ts";
import { brokerError } from "../../../kafka/client/kafka-client.ts";
import { STANDBY_CONFIG } from "../../../kafka/marks/standby.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import { must } from "../../../lib/assert.ts";
import { forEach } from "../../../lib/async/for-each.ts";
import { OperationalError } from "../../../lib/error.ts";
import { someOf } from "../../../lib/text/wording.ts";
import type { ClosedPartition, Writing } from "../../writer/copy-requests.ts";
import { readSourceEpoch, type EpochToRaise } from "../../writer/epochs.ts";
import { fillCompletely } from "../../writer/fill.ts";
import type { RestoredPartition } from "../../writer/loss-records.ts";
import { markerSource } from "../../writer/marker-source.ts";
import { mergedSource } from "../../writer/merged-source.ts";
import { awaitClosed, openTopics, removeMarks, skipOffsets, topicsOf } from "../../writer/open.ts";
import { joinedSource, StoredSource, type BatchSource } from "../../writer/sources.ts";
import { skipsOffsets, type Layout } from "../plan/layout.ts";
import { hasMargin } from "../plan/old-ends.ts";
import { stepsOf, type StepOf } from "../plan/actions.ts";
import type { Sending } from "./settings.ts";
import { noteRestore } from "../survey/earlier-restores.ts";
import { holdsSelection } from "../survey/held-records.ts";
import { isSavedTopic } from "../survey/saved-topic.ts";

/** Feeds the writer of original offsets with a restore's selection. */

type Copy = StepOf<"copy-topic">;

const GAP_LINE =
  "The restore has skipped offsets, so that no new record gets the offset of a lost one. " +
  'Some applications need a step first: see "What applications need" in docs/operate/take-over.md.';

/** Writes the records, skips the gap and moves the logs' starts. The topics stay closed. */
export async function copyTopics(sending: Sending): Promise<Pick<Contents, "records" | "bytes">> {
  const { transfer, plan, options } = sending;
  const steps = stepsOf(plan, "copy-topic");
  const [writing, closed] = [writingOf(sending), steps.flatMap(partitionsOf)];
  if (closed.length === 0) return { records: 0, bytes: 0 };
  const others = topicsOf(closed, await awaitClosed(writing, closed));
  if (others.length > 0)
    throw restoreError(
      `${someOf(others)} has no leader, or another client has created or changed it during the restore`,
    );
  const closing = stepsOf(plan, "prepare-topic").filter(({ changes }) =>
    changes.some(({ name }) => name === STANDBY_CONFIG),
  );
  const wereOpen = new Set(closing.map(({ topic }) => topic));
  for (const step of steps) if (wereOpen.has(step.topic.name)) await requireNoOtherRecords(sending, step);

  const fills = closed.map((one) => ({
    ...one,
    source: sourceOfLayout(transfer.host, one),
    reached: 0,
  }));
  const written = await fillCompletely({ ...writing, ...options, throttle: transfer }, fills);
  const isChosen =
    (options.untilMs ?? options.untilOffsets) !== undefined || steps.some(({ topic }) => topic.sequel !== undefined);
  const gaps = fills.map((fill) => ({ ...fill, filledEnd: fill.reached, toOf: () => fill.to, isChosen }));
  const unskipped = topicsOf(closed, await skipOffsets(writing, gaps));
  if (unskipped.length > 0) throw restoreError(`a partition of ${someOf(unskipped)} has become unavailable`);
  // Before the topics open, because a rerun would find them finished.
  if (closed.some(skipsOffsets)) transfer.notice(GAP_LINE);
  // An interrupted run may have skipped further.
  const ends = new Map(fills.map((fill) => [partitionName(fill), Math.max(fill.to, fill.reached)]));
  await noteMargins(sending, steps, ends);
  const starts = closed
    .filter(({ start }) => start > 0)
    .map(({ topic, partition, start }) => ({ topic, partition, offset: start }));
  const results =
    starts.length === 0 ? [] : await deletePartitionRecords(writing.admin.client, starts, options.timeoutMs);
  const failed = results.find(({ code }) => code !== ErrorCode.NONE);
  if (failed !== undefined) throw brokerError(`failed to set the start of ${partitionName(failed)}`, failed.code);
  return written;
}

/** The gap behind the last range is left to `skipOffsets`. */
function sourceOfLayout(host: Host, { ranges }: Layout): BatchSource {
  const nowMs = Math.floor(host.clock.wallMs());
  return joinedSource(
    ranges.flatMap((range, index) => [
      mergedSource(host, new StoredSource(host, range)),
      markerSource(range.visibleEnd, ranges[index + 1]?.start ?? range.visibleEnd, nowMs),
    ]),
  );
}

/** An undo leaves no note, because a later restore does not read its directory. */
async function noteMargins(
  { transfer, options: { directory } }: Sending,
  steps: readonly Copy[],
  ends: ReadonlyMap<string, number>,
): Promise<void> {
  const { disk, clock } = transfer.host;
  const restored = steps
    .filter(({ topic }) => hasMargin(topic))
    .map(({ topic: { name, copy }, partitions }) => ({
      topic: name,
      offsets: partitions.map((_, partition) => must(ends.get(partitionName({ topic: name, partition })), "its end")),
      // The backup host's clock may be ahead of this one.
      copied:
        copy.topicId === null
          ? undefined
          : { topicId: copy.topicId, restoredMs: Math.max(clock.wallMs(), copy.seenMs) },
    }));
  if (restored.length > 0 && !(await isSavedTopic(disk, directory))) await noteRestore(transfer, directory, restored);
}

/** Returns the steps of the topics that now take writes. Those that are `waiting` for a group stay closed. */
export async function openCopies(sending: Sending, waiting: ReadonlySet<string>): Promise<Copy[]> {
  const { transfer, plan, options } = sending;
  const all = stepsOf(plan, "copy-topic");
  const kept = all.map(({ topic }) => topic.name).filter((name) => waiting.has(name));
  if (kept.length > 0)
    transfer.problems.push(
      `These topics have their records, but take no writes until their groups are restored: ${someOf(kept)}.`,
    );
  const steps = all.filter(({ topic }) => !waiting.has(topic.name));
  const partitions: (ClosedPartition & EpochToRaise & RestoredPartition)[] = [];
  await forEach(steps, REQUESTS_AT_ONCE, async (step) => {
    const { copy } = step.topic;
    for (const one of partitionsOf(step)) {
      const directory = partitionDirectory(options.directory, copy, one.partition);
      const stored = must(copy.partitions[one.partition], "the partition's copy");
      const loss = { cause: "restore", from: one.end, knownEnd: one.knownEnd, holes: one.holes } as const;
      const sourceEpoch = await readSourceEpoch(transfer.host, directory, stored);
      partitions.push({ ...one, sourceEpoch, lossOf: () => loss });
    }
  });
  const left = topicsOf(partitions, await openTopics(writingOf(sending), partitions));
  // Another run of the same restore may have opened them.
  const unopened = [...(await readSettings(transfer.admin, left))]
    .filter(([, { code, overrides }]) => code !== ErrorCode.NONE || STANDBY_CONFIG in overrides)
    .map(([name]) => name);
  if (unopened.length > 0) throw restoreError(`${someOf(unopened)} may still refuse writes`);
  return steps;
}

/** A producer may have written to an empty topic before the brokers closed it. It then gets its topic back. */
async function requireNoOtherRecords(sending: Sending, step: Copy): Promise<void> {
  const partitions = partitionsOf(step);
  const located = await locate(sending.transfer, partitions);
  const used = located.map(({ target, bounds }) => ({
    ...bounds,
    partition: target.partition,
    writer: "other" as const,
  }));
  const found = { overrides: { [STANDBY_CONFIG]: step.mark }, used };
  const surveyed = { ...sending, isSource: false, losses: undefined };
  if (await holdsSelection(sending.transfer, surveyed, step.topic, found, { mayBePruned: false })) return;
  await removeMarks(writingOf(sending), partitions);
  throw new OperationalError(
    "ERR_RESTORE",
    `another producer wrote to ${step.topic.name} before the restore could close it. Its records are kept. Run the restore again`,
  );
}

function partitionsOf({ topic, mark, partitions }: Copy): (Layout & ClosedPartition)[] {
  return partitions.map((layout, partition) => ({ ...layout, topic: topic.name, partition, mark }));
}

function writingOf({ transfer, options }: Sending): Writing {
  return { admin: transfer.admin, timeoutMs: options.timeoutMs };
}

function restoreError(problem: string): OperationalError {
  return new OperationalError("ERR_RESTORE", `${problem}. Check that the brokers are up, and run the restore again`);
}
