import { deletePartitionRecords, partitionName } from "../../../admin/partitions.ts";
import type { Host } from "../../../host/host.ts";
import { brokerError } from "../../../kafka/client/kafka-client.ts";
import { STANDBY_CONFIG } from "../../../kafka/marks/standby.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import { must } from "../../../lib/assert.ts";
import { forEach } from "../../../lib/async/for-each.ts";
import { OperationalError } from "../../../lib/error.ts";
import { someOf } from "../../../lib/text/wording.ts";
import type { Contents } from "../../backup/check.ts";
import { locate, readSettings } from "../../backup/cluster-reads.ts";
import { REQUESTS_AT_ONCE } from "../../backup/transfer.ts";
import type { ClosedPartition } from "../../writer/copy-requests.ts";
import { readSourceEpoch, type EpochToRaise } from "../../writer/epochs.ts";
import { fillCompletely, type Fill } from "../../writer/fill.ts";
import type { RestoredPartition } from "../../writer/loss-records.ts";
import { markerSource } from "../../writer/marker-source.ts";
import { mergedSource } from "../../writer/merged-source.ts";
import { awaitClosed, openTopics, removeMarks, skipOffsets, topicsOf } from "../../writer/open.ts";
import { joinedSource, StoredSource, type BatchSource } from "../../writer/sources.ts";
import type { CopyAction } from "../plan/actions.ts";
import { skipsOffsets, type Layout } from "../plan/layout.ts";
import { hasMargin } from "../plan/old-ends.ts";
import { noteRestore } from "../survey/earlier-restores.ts";
import { holdsSelection } from "../survey/held-records.ts";
import { isSavedTopic } from "../survey/saved-topic.ts";
import type { Execution } from "./execution.ts";
import { setUpTopics } from "./settings.ts";

/** Feeds the writer of original offsets with a restore's selection. */

const GAP_LINE =
  "The restore has skipped offsets, so that no new record gets the offset of a lost one. " +
  'Some applications need a step first: see "What applications need" in docs/operate/lost.md.';

/** Writes the records, skips the gap and moves the logs' starts. The topics stay closed. */
export async function copyTopics(
  execution: Execution,
  actions: readonly CopyAction[],
): Promise<Pick<Contents, "records" | "bytes">> {
  const { admin, transfer, options } = execution;
  const closed = actions.flatMap(partitionsOf);
  if (closed.length === 0) return { records: 0, bytes: 0 };
  const others = topicsOf(closed, await awaitClosed(execution, closed));
  if (others.length > 0)
    throw restoreError(
      `${someOf(others)} has no leader, or another client has created or changed it during the restore`,
    );
  for (const action of actions)
    if (action.setUp.kind === "alter" && action.setUp.onlyIf?.mark === "")
      await requireNoOtherRecords(execution, action);

  const fills = closed.map((one) => ({ ...one, source: sourceOfLayout(transfer.host, one), reached: 0 }));
  const written = await fillCompletely({ admin, ...options, throttle: transfer }, fills);
  const isChosen =
    (options.untilMs ?? options.untilOffsets) !== undefined || actions.some(({ topic }) => topic.sequel !== undefined);
  const gaps = fills.map((fill) => ({ ...fill, filledEnd: fill.reached, toOf: () => fill.to, isChosen }));
  const unskipped = topicsOf(closed, await skipOffsets(execution, gaps));
  if (unskipped.length > 0) throw restoreError(`a partition of ${someOf(unskipped)} has become unavailable`);
  // Before the topics open, because a rerun would find them finished.
  if (closed.some(skipsOffsets)) transfer.notice(GAP_LINE);
  await noteMargins(execution, actions, fills);
  const starts = closed
    .filter(({ start }) => start > 0)
    .map(({ topic, partition, start }) => ({ topic, partition, offset: start }));
  const results = starts.length === 0 ? [] : await deletePartitionRecords(admin.client, starts, options.timeoutMs);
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
  { transfer, options: { directory } }: Execution,
  actions: readonly CopyAction[],
  fills: readonly (Fill & Layout)[],
): Promise<void> {
  const { disk, clock } = transfer.host;
  const byTopic = Map.groupBy(fills, ({ topic }) => topic);
  const restored = actions
    .filter(({ topic }) => hasMargin(topic))
    .map(({ topic: { name, copy } }) => ({
      topic: name,
      // An interrupted run may have skipped further.
      offsets: must(byTopic.get(name), "its partitions").map(({ to, reached }) => Math.max(to, reached)),
      // The backup host's clock may be ahead of this one.
      copied:
        copy.topicId === null
          ? undefined
          : { topicId: copy.topicId, restoredMs: Math.max(clock.wallMs(), copy.seenMs) },
    }));
  if (restored.length > 0 && !(await isSavedTopic(disk, directory))) await noteRestore(transfer, directory, restored);
}

/** The topics that are `waiting` for a group stay closed. */
export async function openCopies(
  execution: Execution,
  all: readonly CopyAction[],
  waiting: ReadonlySet<string>,
): Promise<void> {
  const { transfer } = execution;
  const kept = all.map(({ topic }) => topic.name).filter((name) => waiting.has(name));
  if (kept.length > 0)
    transfer.problems.push(
      `These topics have their records, but take no writes until their groups are restored: ${someOf(kept)}.`,
    );
  const actions = all.filter(({ topic }) => !waiting.has(topic.name));
  const partitions: (ClosedPartition & EpochToRaise & RestoredPartition)[] = [];
  await forEach(actions, REQUESTS_AT_ONCE, async (action) => {
    const { copy } = action.topic;
    for (const one of partitionsOf(action)) {
      const { directory } = must(one.ranges[0], "the copied range");
      const stored = must(copy.partitions[one.partition], "the partition's copy");
      const loss = { cause: "restore", from: one.end, knownEnd: one.knownEnd, holes: one.holes } as const;
      const sourceEpoch = await readSourceEpoch(transfer.host, directory, stored);
      partitions.push({ ...one, sourceEpoch, lossOf: () => loss });
    }
  });
  const left = topicsOf(partitions, await openTopics(execution, partitions));
  // Another run of the same restore may have opened them.
  const unopened = await findClosed(execution, left);
  if (unopened.length > 0) throw restoreError(`${someOf(unopened)} may still refuse writes`);
}

/** For a topic without groups. An earlier run may have finished it. */
export async function copySeparately(execution: Execution, action: CopyAction): Promise<void> {
  await setUpTopics(execution, [action]);
  if ((await findClosed(execution, [action.topic.name])).length === 0) return;
  await copyTopics(execution, [action]);
  await openCopies(execution, [action], new Set());
}

/** Those of the topics that are not known to be open. */
async function findClosed({ admin }: Execution, topics: readonly string[]): Promise<string[]> {
  return [...(await readSettings(admin, topics))]
    .filter(([, { code, overrides }]) => code !== ErrorCode.NONE || STANDBY_CONFIG in overrides)
    .map(([name]) => name);
}

/** A producer may have written to an empty topic before the brokers closed it. It then gets its topic back. */
async function requireNoOtherRecords(execution: Execution, action: CopyAction): Promise<void> {
  const { transfer, options } = execution;
  const partitions = partitionsOf(action);
  const used = (await locate(execution, partitions)).map(({ target: { partition }, bounds }) => ({
    ...bounds,
    partition,
  }));
  const found = { overrides: { [STANDBY_CONFIG]: action.mark }, used };
  if (await holdsSelection(transfer, action.topic, found, { options, mayBePruned: false })) return;
  await removeMarks(execution, partitions);
  throw new OperationalError(
    "ERR_RESTORE",
    `another producer wrote to ${action.topic.name} before the restore could close it. Its records are kept. Run the restore again`,
  );
}

function partitionsOf({ topic, mark, partitions }: CopyAction): (Layout & ClosedPartition)[] {
  return partitions.map((layout, partition) => ({ ...layout, topic: topic.name, partition, mark }));
}

function restoreError(problem: string): OperationalError {
  return new OperationalError("ERR_RESTORE", `${problem}. Check that the brokers are up, and run the restore again`);
}
