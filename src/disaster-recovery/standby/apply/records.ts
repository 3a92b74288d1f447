import { partitionName } from "../../../admin/partitions.ts";
import { followingMark } from "../../../kafka/marks/closed.ts";
import { fetchBatch } from "../../backup/cluster-reads.ts";
import { partitionDirectory, type TopicCopy } from "../../backup/format/manifest.ts";
import { visibleEndOf } from "../../backup/format/visible-end.ts";
import { REQUESTS_AT_ONCE } from "../../backup/transfer.ts";
import {
  BATCH_HEADER_BYTES,
  batchBaseOffset,
  batchLastOffset,
  batchProducerId,
  batchRecordCount,
} from "../../../kafka/records/batch.ts";
import { CLOSING_PRODUCER_ID } from "../../../kafka/records/gap-marker.ts";
import { must } from "../../../lib/assert.ts";
import { forEach } from "../../../lib/async/for-each.ts";
import { someOf } from "../../../lib/text/wording.ts";
import { failureOf, fillOnce, findEnds, type Fill } from "../../writer/fill.ts";
import { markerSource } from "../../writer/marker-source.ts";
import { joinedSource, StoredSource } from "../../writer/sources.ts";
import { positionAtEnd, seek, START, type CopiedLog, type Position } from "../../writer/stored-log.ts";
import { stoppedLine } from "../plan/topics.ts";
import type { Applying, Outcome } from "./context.ts";

/** Gives the standby's partitions the records that the source's had at the cut. */

interface Followed extends Fill, CopiedLog {
  readonly stored: StoredSource;
  /** Up to here, the standby is known to have had the source's records. */
  position: Position;
}

/** Enough for an election. A partition that takes longer must not hold up the others' next cut. */
const LEADER_WAIT_MS = 1000;

/** Returns the topics that have other records than the source's. */
export async function fillTopics(applying: Applying, copies: readonly TopicCopy[]): Promise<Set<string>> {
  const { standby, outcome, positions, timeoutMs, onProgress } = applying;
  const filling = { admin: standby.admin, timeoutMs, ...(onProgress && { onProgress }) };
  const fills = copies.flatMap((copy) => fillsOf(applying, copy));
  await findEnds(filling, fills, LEADER_WAIT_MS);
  const diverged = new Set<string>();
  await forEach(fills, REQUESTS_AT_ONCE, async (fill) => {
    try {
      if (fill.failure === undefined && (await moveTo(applying, fill)) === "diverged") diverged.add(fill.topic);
    } catch (error) {
      fill.failure = failureOf(error);
    }
  });
  const following = fills.filter(({ topic }) => !diverged.has(topic));
  await fillOnce(filling, following);

  for (const fill of following) {
    const { stored, reached, failure } = fill;
    // After a failure, the source may have read more than the partition has got.
    if (failure === undefined) fill.position = { ...stored.position, offset: reached };
  }
  positions.clear();
  for (const { directory, position } of fills) positions.set(directory, position);
  reportFailures(outcome, copies, fills);
  return diverged;
}

/** No retry repairs a damaged file, so it must not hold up the other topics. */
function reportFailures(outcome: Outcome, copies: readonly TopicCopy[], fills: readonly Fill[]): void {
  const damage = new Map(
    fills.filter(({ failure }) => failure?.kind === "damage").map(({ topic, failure }) => [topic, failure?.reason]),
  );
  for (const copy of copies.filter(({ name }) => damage.has(name))) {
    outcome.damaged.push(copy);
    outcome.problems.push(stoppedLine(copy.name, `a file is damaged (${damage.get(copy.name)})`));
  }
  const others = fills.filter(({ topic, failure }) => failure !== undefined && !damage.has(topic));
  for (const [reason, failed] of Map.groupBy(others, ({ failure }) => failure?.reason ?? ""))
    outcome.failures.push(`Failed to fill ${someOf(failed.map(partitionName))} on the standby: ${reason}.`);
}

function fillsOf({ host, cut, applied, manifest, positions, directory: root }: Applying, copy: TopicCopy): Followed[] {
  return copy.partitions.map((atCut, partition) => {
    const { next: end } = atCut;
    const directory = partitionDirectory(root, copy, partition);
    const { files } = must(manifest.topics[copy.number - 1]?.partitions[partition], "the partition's copy");
    const before = applied?.topics[copy.number - 1]?.partitions[partition];
    const [noted, known] = [before === undefined ? START : positionAtEnd(before), positions.get(directory) ?? START];
    const position = known.offset > noted.offset ? known : noted;
    const stored = new StoredSource(host, { directory, files, start: 0, end });
    const markers = markerSource(visibleEndOf(atCut), end, cut.startedMs);
    const [mark, source] = [followingMark(cut, copy), joinedSource([stored, markers])];
    return { topic: copy.name, partition, mark, directory, files, stored, source, end, position, reached: 0 };
  });
}

/** An unexpected end is usually the work of an interrupted cycle. But a broker that ignores the mark accepts any producer. */
async function moveTo({ host, standby }: Applying, fill: Followed): Promise<"diverged" | undefined> {
  const { reached } = fill;
  if (reached > fill.end) return "diverged";
  const { position, last } = await seek(host, fill, fill.position, reached);
  if (reached > fill.position.offset) {
    const found = await fetchBatch(standby.admin.client, fill, reached - 1, { channel: "compare" });
    if (found !== undefined && !isCopyOf(found, last)) return "diverged";
  }
  fill.position = fill.stored.position = position;
  return undefined;
}

function isCopyOf(found: Buffer, stored: Buffer | undefined): boolean {
  if (batchProducerId(found, 0) === CLOSING_PRODUCER_ID) return true;
  if (stored === undefined || batchBaseOffset(found, 0) !== batchBaseOffset(stored, 0)) return false;
  if (batchLastOffset(found, 0) !== batchLastOffset(stored, 0)) return false;
  const wasCompacted = batchRecordCount(found, 0) < batchRecordCount(stored, 0);
  return wasCompacted || found.subarray(BATCH_HEADER_BYTES).equals(stored.subarray(BATCH_HEADER_BYTES));
}
