import { partitionName } from "../../admin/partitions.ts";
import { REQUESTS_AT_ONCE } from "../backup/transfer.ts";
import { groupByLeader } from "../../kafka/client/by-leader.ts";
import { STANDBY_CONFIG } from "../../kafka/marks/standby.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { TAKE_OVER_EPOCH_STEP } from "../../kafka/protocol/extensions.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { gapMarker } from "../../kafka/records/gap-marker.ts";
import { must } from "../../lib/assert.ts";
import { forEach } from "../../lib/async/for-each.ts";
import { sendAppends, type Append, type ClosedPartition, type Writing } from "./copy-requests.ts";
import { raiseEpochs, type EpochToRaise } from "./epochs.ts";
import { recordRestores, type RestoredPartition } from "./loss-records.ts";

/**
 * What follows the records: `skipOffsets`, then the caller sets the groups, and then `openTopics`. Each is safe to repeat,
 * and returns the partitions of those topics for which it has succeeded. It waits for the others until the timeout.
 */

/** The brokers learn of a new mark or epoch within milliseconds. */
const FIRST_BACKOFF_MS = 5;
/** Before this time has passed, a broker may ask a ZooKeeper member that does not have a new mark yet. */
const MARK_SPREADS_MS = 5000;

export interface Gap extends ClosedPartition {
  /** The partition must have reached this end. */
  readonly filledEnd: number;
  /** Where the partition goes on, given its present end. */
  readonly toOf: (end: number) => number;
  /** Whether the operator wants to be rid of the records that had these offsets. */
  readonly isChosen?: boolean;
}

/** A consumer may have read beyond the restored records. If new records got those offsets, it would pass over them. */
export function skipOffsets<T extends Gap>(writing: Writing, partitions: readonly T[]): Promise<T[]> {
  const { client, cluster } = writing.admin;
  return completeWhileMarked(writing, partitions, async (left) => {
    const ends = await cluster.offsets(left, "latest", { retryTimeoutMs: 0 });
    const nowMs = client.host.clock.wallMs();
    const unavailable: T[] = [];
    const appends: (T & Append)[] = [];
    for (const [index, one] of left.entries()) {
      const { code, offset: end } = must(ends[index], "the partition's end");
      const to = one.toOf(end);
      if (code !== ErrorCode.NONE || end < one.filledEnd) unavailable.push(one);
      else if (end < to) appends.push({ ...one, expectedEnd: end, batches: gapMarker(end, to, nowMs, one) });
    }
    return [...unavailable, ...(await withOtherOutcome(writing, appends, ErrorCode.NONE))];
  });
}

/** Waits until the leaders know the marks. From then on, no other client adds to the partitions. */
export function awaitClosed<T extends ClosedPartition>(writing: Writing, partitions: readonly T[]): Promise<T[]> {
  return completeWhileMarked(writing, partitions, (left) => probe(writing, left, ErrorCode.OFFSET_OUT_OF_RANGE));
}

/**
 * Records the restore, raises the leader epochs, and removes the marks. A client ignores a leader whose epoch is below one
 * that it has seen, and the leaders read the record when they get the new epoch.
 */
export async function openTopics<T extends ClosedPartition & EpochToRaise & RestoredPartition>(
  writing: Writing,
  partitions: readonly T[],
): Promise<T[]> {
  const { admin } = writing;
  // A topic that has another mark by now is not this caller's to open.
  const own = await awaitClosed(writing, partitions);
  const epochOf = (one: T): number => Math.max(one.sourceEpoch, admin.client.partition(one)?.leaderEpoch ?? 0);
  const wanted = new Map(own.map((one) => [partitionName(one), epochOf(one) + TAKE_OVER_EPOCH_STEP]));
  const epochsOf = (partition: T): { afterEpoch: number; restoredEpoch: number } => {
    const restoredEpoch = must(wanted.get(partitionName(partition)), "the epoch");
    return { afterEpoch: restoredEpoch - TAKE_OVER_EPOCH_STEP, restoredEpoch };
  };
  const recorded = await complete(writing, own, (left) => recordRestores(admin, left, epochsOf));
  const raised = await complete(writing, recorded, (left) => raiseEpochs(admin, left));
  const led = await complete(writing, raised, async (left) => {
    const ends = await admin.cluster.offsets(left, "latest", { retryTimeoutMs: 0 });
    return left.filter((one, at) => (ends[at]?.leaderEpoch ?? -1) < epochsOf(one).restoredEpoch);
  });
  return removeMarks(writing, led);
}

/** A topic that has another mark by now keeps it. */
export async function removeMarks<T extends ClosedPartition>(writing: Writing, partitions: readonly T[]): Promise<T[]> {
  const unmarked = await complete(writing, partitions, async (left) => {
    const failed = new Set<string>();
    const marks = new Map(left.map(({ topic, mark }) => [topic, mark]));
    await forEach([...marks], REQUESTS_AT_ONCE, async ([name, mark]) => {
      const removal = { kind: "delete", name: STANDBY_CONFIG } as const;
      const { code } = await writing.admin.cluster.alterConfigs({ type: "topic", name }, [removal], {
        onlyIf: { mark },
      });
      if (code !== ErrorCode.NONE) failed.add(name);
    });
    return left.filter(({ topic }) => failed.has(topic));
  });
  return complete(writing, unmarked, (left) => probe(writing, left, ErrorCode.POLICY_VIOLATION));
}

/** Waits while leaders still have marks that an interrupted run has removed. The topics may be gone by now. */
export function awaitUnmarked<T extends ClosedPartition>(writing: Writing, partitions: readonly T[]): Promise<T[]> {
  return complete(writing, partitions, async (left) => {
    const unmarked = new Set((await probe(writing, left, ErrorCode.OFFSET_OUT_OF_RANGE)).map(partitionName));
    return left.filter((one) => !unmarked.has(partitionName(one)));
  });
}

/** The topics of `partitions`, without those that are `done`. */
export function topicsOf(partitions: readonly TopicPartition[], done: readonly TopicPartition[] = []): string[] {
  const topics = new Set(partitions.map(({ topic }) => topic));
  for (const { topic } of done) topics.delete(topic);
  return [...topics];
}

/** For a step that needs the marks. It stops waiting once those are gone, as when another run has opened the topics. */
function completeWhileMarked<T extends ClosedPartition>(
  writing: Writing,
  partitions: readonly T[],
  step: (left: readonly T[]) => Promise<T[]>,
): Promise<T[]> {
  const { clock } = writing.admin.client.host;
  const spreadMs = clock.monotonicMs() + MARK_SPREADS_MS;
  const isInVain = async (left: readonly T[]): Promise<boolean> =>
    clock.monotonicMs() >= spreadMs && (await haveLostMarks(writing, left));
  return complete(writing, partitions, step, isInVain);
}

async function haveLostMarks({ admin }: Writing, partitions: readonly ClosedPartition[]): Promise<boolean> {
  for (const [name, mark] of new Map(partitions.map((one) => [one.topic, one.mark]))) {
    const same = { kind: "set", name: STANDBY_CONFIG, value: mark } as const;
    // Unlike a description of the configs, a condition is checked against ZooKeeper.
    const trial = { onlyIf: { mark }, validateOnly: true };
    const { code } = await admin.cluster.alterConfigs({ type: "topic", name }, [same], trial);
    if (code !== ErrorCode.INVALID_UPDATE_VERSION) return false;
  }
  return true;
}

/** Repeats a step, which returns the partitions that still need it, unless it `isInVain` for those. */
async function complete<T extends TopicPartition>(
  { admin, timeoutMs }: Writing,
  partitions: readonly T[],
  step: (left: readonly T[]) => Promise<T[]>,
  isInVain?: (left: readonly T[]) => Promise<boolean>,
): Promise<T[]> {
  let left = partitions;
  const policy = { again: (goesOn: boolean) => goesOn, retryTimeoutMs: timeoutMs, firstBackoffMs: FIRST_BACKOFF_MS };
  if (left.length > 0)
    await admin.client.retry(policy, async () => {
      left = await step(left);
      return left.length > 0 && (await isInVain?.(left)) !== true;
    });
  const unavailable = new Set(topicsOf(left));
  return partitions.filter(({ topic }) => !unavailable.has(topic));
}

/** A leader refuses an append that expects no possible end. Its error tells whether it has the mark. */
async function probe<T extends ClosedPartition>(
  writing: Writing,
  partitions: readonly T[],
  code: number,
): Promise<T[]> {
  await writing.admin.client.metadata(topicsOf(partitions));
  const probes = partitions.map((one) => ({ ...one, expectedEnd: -1, batches: Buffer.alloc(0) }));
  return withOtherOutcome(writing, probes, code);
}

/** Sends the appends once. Returns those whose outcome is not `code`. */
export async function withOtherOutcome<T extends Append>(
  writing: Writing,
  appends: readonly T[],
  code: number,
): Promise<T[]> {
  const others: T[] = [];
  await forEach(groupByLeader(writing.admin.client, appends), REQUESTS_AT_ONCE, async ({ leader, items }) => {
    const outcomeOf = await sendAppends(writing, leader, items);
    for (const one of items) if (outcomeOf(one).code !== code) others.push(one);
  });
  return others;
}
