import { partitionName } from "../../../admin/partitions.ts";
import { CLOSING_PRODUCER_ID, closingMarker } from "../../backup/closing-marker.ts";
import { DamagedFile, partitionDirectory, type PartitionCopy, type TopicCopy } from "../../backup/format/manifest.ts";
import { batchesIn } from "../../backup/format/record-files.ts";
import { Meter, REQUESTS_AT_ONCE } from "../../backup/transfer.ts";
import { followingMark } from "../../../kafka/marks/standby.ts";
import { outcomeText } from "../../../kafka/client/admin/cluster-admin.ts";
import { groupByLeader } from "../../../kafka/client/by-leader.ts";
import { fetchPartition } from "../../../kafka/client/fetch/fetch-partition.ts";
import { ErrorCode, errorName } from "../../../kafka/protocol/error-codes.ts";
import type { TopicPartition } from "../../../kafka/protocol/topic-partition.ts";
import {
  BATCH_HEADER_BYTES,
  batchBaseOffset,
  batchLastOffset,
  batchProducerId,
  batchRecordCount,
  clearBatchProducer,
} from "../../../kafka/records/batch.ts";
import { must } from "../../../lib/assert.ts";
import { forEach } from "../../../lib/async/for-each.ts";
import { grouped, sumOf } from "../../../lib/collections/lists.ts";
import { isOperational, toError } from "../../../lib/error.ts";
import { someOf } from "../../../lib/text/wording.ts";
import { stoppedLine } from "../plan/topics.ts";
import type { Applying, Outcome } from "./context.ts";
import { sendAppends, type Append } from "./copy-requests.ts";
import { bytesAfter, positionAtEnd, readOn, seek, START, type Position, type CopiedLog } from "./stored-log.ts";

/** Gives the standby's partitions the records that the source's had at the cut. */

interface Fill extends TopicPartition, CopiedLog {
  readonly mark: string;
  readonly atCut: PartitionCopy;
  /** Up to here, the standby is known to have had the source's records. */
  position: Position;
  failure?: string;
  isDamaged?: boolean;
}

/** A request takes partitions until it has this much, so it may be twice as large. */
const REQUEST_BYTES = 4 * 1024 * 1024;
const BROKERS_AT_ONCE = 6;
const READS_AT_ONCE = 8;
/** Enough for an election. A partition that takes longer must not hold up the others' next cut. */
const LEADER_WAIT_MS = 1000;

/** Returns the topics that have other records than the source's. */
export async function fillTopics(applying: Applying, copies: readonly TopicCopy[]): Promise<Set<string>> {
  const { standby, outcome, positions } = applying;
  const { client, cluster } = standby.admin;
  const fills = copies.flatMap((copy) => fillsOf(applying, copy));
  const ends = await cluster.offsets(fills, "latest", { retryTimeoutMs: LEADER_WAIT_MS });
  const diverged = new Set<string>();
  await forEach([...fills.entries()], REQUESTS_AT_ONCE, async ([index, fill]) => {
    const { code, offset } = must(ends[index], "the partition's end");
    if (code !== ErrorCode.NONE) fill.failure = errorName(code);
    else if ((await moveTo(applying, fill, offset).catch(failing(fill))) === "diverged") diverged.add(fill.topic);
  });

  const behind = fills.filter((fill) => isBehind(fill) && !diverged.has(fill.topic));
  const offsets = sumOf(behind, ({ atCut, position }) => atCut.next - position.offset);
  const meter = new Meter("copying", behind.length, offsets, applying.onProgress);
  await forEach(groupByLeader(client, behind), BROKERS_AT_ONCE, ({ leader, items }) =>
    fillBroker(applying, leader, items, meter),
  );

  positions.clear();
  for (const { directory, position } of fills) positions.set(directory, position);
  reportFailures(outcome, copies, fills);
  return diverged;
}

/** No retry repairs a damaged file, so it must not hold up the other topics. */
function reportFailures(outcome: Outcome, copies: readonly TopicCopy[], fills: readonly Fill[]): void {
  const damage = new Map(fills.filter(({ isDamaged }) => isDamaged).map(({ topic, failure }) => [topic, failure]));
  for (const copy of copies.filter(({ name }) => damage.has(name))) {
    outcome.damaged.push(copy);
    outcome.problems.push(stoppedLine(copy.name, `a file is damaged (${damage.get(copy.name)})`));
  }
  const others = fills.filter(({ topic, failure }) => failure !== undefined && !damage.has(topic));
  for (const [reason, failed] of grouped(others, ({ failure = "" }) => failure))
    outcome.failures.push(`Failed to fill ${someOf(failed.map(partitionName))} on the standby: ${reason}.`);
}

function fillsOf({ cut, applied, manifest, positions, directory: root }: Applying, copy: TopicCopy): Fill[] {
  return copy.partitions.map((atCut, partition) => {
    const directory = partitionDirectory(root, copy, partition);
    const { files } = must(manifest.topics[copy.number - 1]?.partitions[partition], "the partition's copy");
    const before = applied?.topics[copy.number - 1]?.partitions[partition];
    const [stored, reached] = [before === undefined ? START : positionAtEnd(before), positions.get(directory) ?? START];
    const position = reached.offset > stored.offset ? reached : stored;
    return { topic: copy.name, partition, mark: followingMark(cut, copy), directory, files, atCut, position };
  });
}

function isBehind({ failure, position, atCut }: Fill): boolean {
  return failure === undefined && position.offset < atCut.next;
}

function failing(fill: Fill): (error: unknown) => undefined {
  return (error) => {
    if (!isOperational(error)) throw error;
    fill.failure = toError(error).message;
    fill.isDamaged = error instanceof DamagedFile;
  };
}

/** An unexpected `end` is usually the work of an interrupted cycle. But a broker that ignores the mark accepts any producer. */
async function moveTo({ host, standby }: Applying, fill: Fill, end: number): Promise<"diverged" | undefined> {
  const { topic, partition, atCut } = fill;
  if (end > atCut.next) return "diverged";
  const { position, last } = await seek(host, fill, fill.position, end);
  if (end > fill.position.offset) {
    const query = { topic, partition, offset: end - 1, bytesMax: 1, readCommitted: false, channel: "compare" };
    const { bytes = Buffer.alloc(0) } = await fetchPartition(standby.admin.client, query);
    const [found] = batchesIn(bytes);
    if (found !== undefined && !isCopyOf(found, last)) return "diverged";
  }
  fill.position = position;
  return undefined;
}

function isCopyOf(found: Buffer, stored: Buffer | undefined): boolean {
  if (batchProducerId(found, 0) === CLOSING_PRODUCER_ID) return true;
  if (stored === undefined || batchBaseOffset(found, 0) !== batchBaseOffset(stored, 0)) return false;
  if (batchLastOffset(found, 0) !== batchLastOffset(stored, 0)) return false;
  const wasCompacted = batchRecordCount(found, 0) < batchRecordCount(stored, 0);
  return wasCompacted || found.subarray(BATCH_HEADER_BYTES).equals(stored.subarray(BATCH_HEADER_BYTES));
}

async function fillBroker(applying: Applying, leader: number, fills: readonly Fill[], meter: Meter): Promise<void> {
  const { host, standby, timeoutMs } = applying;
  for (let waiting = fills; waiting.length > 0; waiting = waiting.filter(isBehind)) {
    const appends: (Append & { fill: Fill; position: Position })[] = [];
    await forEach(forOneRequest(waiting), READS_AT_ONCE, async (fill) => {
      const next = await nextBatches(applying, fill).catch(failing(fill));
      if (next === undefined) return;
      const { topic, partition, mark } = fill;
      appends.push({ topic, partition, mark, expectedEnd: fill.position.offset, fill, ...next });
    });
    if (appends.length === 0) continue;
    const outcomeOf = await sendAppends(standby.admin.client, leader, appends, timeoutMs);
    for (const { fill, position, batches, expectedEnd } of appends) {
      const outcome = outcomeOf(fill);
      if (outcome.code === ErrorCode.NETWORK_EXCEPTION) {
        for (const other of waiting) other.failure ??= outcomeText(outcome);
        return;
      }
      host.buffers.release(batches);
      if (outcome.code === ErrorCode.NONE) fill.position = position;
      else fill.failure = outcomeText(outcome);
      meter.advance(fill.position.offset - expectedEnd, batches.length, Number(!isBehind(fill)));
    }
  }
}

function forOneRequest(waiting: readonly Fill[]): Fill[] {
  const chosen: Fill[] = [];
  let bytes = 0;
  for (const fill of waiting) {
    chosen.push(fill);
    bytes += bytesAfter(fill, fill.position);
    if (bytes >= REQUEST_BYTES) break;
  }
  return chosen;
}

async function nextBatches({ host, cut }: Applying, fill: Fill): Promise<{ batches: Buffer; position: Position }> {
  const end = fill.atCut.next;
  const read = await readOn(host, fill, fill.position, end);
  if (read === undefined)
    return { batches: closingMarker(end - 1, cut.startedMs), position: { ...fill.position, offset: end } };
  for (const batch of batchesIn(read.batches)) clearBatchProducer(batch, 0, batch.length);
  return read;
}
