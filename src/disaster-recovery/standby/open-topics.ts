import { partitionName } from "../../admin/partitions.ts";
import { ignoreDamage, partitionDirectory, type TopicCopy } from "../backup/format/manifest.ts";
import { readLastEpoch } from "../backup/format/record-files.ts";
import { REQUESTS_AT_ONCE } from "../backup/transfer.ts";
import { followingMark, STANDBY_CONFIG, standbyMarkOf } from "../../kafka/marks/standby.ts";
import { groupByLeader } from "../../kafka/client/by-leader.ts";
import { TAKE_OVER_EPOCH_STEP } from "../../kafka/log/files/leader-epochs.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { raiseLeaderEpochs } from "../../kafka/znodes/generation.ts";
import { must } from "../../lib/assert.ts";
import { forEach } from "../../lib/async/for-each.ts";
import { lineIf, someOf } from "../../lib/text/wording.ts";
import { replaceConfigKeys } from "./apply/config-znodes.ts";
import { emptyOutcome, type Applying, type ApplyOptions, type Outcome } from "./apply/context.ts";
import { sendAppends, type Append } from "./apply/copy-requests.ts";
import { applyGroups } from "./apply/groups.ts";
import { fillTopics } from "./apply/records.ts";
import { partitionsOf, surveyTopics } from "./apply/survey.ts";
import { batchBehindGap, saveOffsetGap } from "./gap.ts";

/** The second half of a take-over. It touches only topics that still have their mark, so it is safe to repeat. */

interface Closed extends TopicPartition {
  readonly mark: string;
  /** Undefined without the directory. */
  readonly copy: TopicCopy | undefined;
}

const TOPICS_AT_ONCE = 50;

/** Returns problems. A topic stays closed if one of its partitions is unavailable. */
export async function openTopics(
  options: ApplyOptions & { readonly force: boolean },
  applying: Applying | undefined,
  offsetGap: number,
): Promise<string[]> {
  const copies = new Map(
    applying?.cut.topics
      .filter(({ prunedMs }) => prunedMs === undefined)
      .map((copy) => [followingMark(applying.cut, copy), copy]),
  );
  let closed = [...(await surveyTopics(options.standby))].flatMap(([name, found]) => {
    const mark = standbyMarkOf(found);
    return mark === undefined
      ? []
      : partitionsOf(name, found).map((at): Closed => ({ ...at, mark, copy: copies.get(mark) }));
  });
  const unavailable = new Set<string>();
  /** Repeats a step, which returns the partitions that still need it. */
  const complete = async (step: (left: readonly Closed[]) => Promise<Closed[]>): Promise<void> => {
    let left = closed;
    await options.standby.admin.client.retry(
      { again: () => left.length > 0, retryTimeoutMs: options.timeoutMs },
      async () => {
        left = await step(left);
      },
    );
    for (const { topic } of left) unavailable.add(topic);
    closed = closed.filter(({ topic }) => !unavailable.has(topic));
  };

  if (applying !== undefined) await saveOffsetGap(options.host.disk, options.directory, offsetGap);
  await complete((left) => skipOffsets(options, applying, left, offsetGap));
  if (applying !== undefined) {
    const outcome = await options.standby.admin.client.retry<Outcome>(
      { again: ({ failures }) => failures.length > 0 },
      async () => {
        const found = emptyOutcome();
        await applyGroups({ ...applying, outcome: found }, copiesOf(closed), offsetGap);
        return found;
      },
    );
    if (outcome.failures.length > 0 && !options.force) return outcome.failures;
  }
  const epochs = await raiseEpochs(options, applying, closed);
  await complete((left) => withoutLeaderIn(options, left, epochs));
  await removeMarks(options, closed);
  await complete((left) => stillRefusing(options, left));
  return lineIf(
    unavailable.size > 0,
    `These topics may still refuse writes: ${someOf([...unavailable])}. Check that all brokers are up and run Odradek, and try again.`,
  );
}

function copiesOf(closed: readonly Closed[]): TopicCopy[] {
  return [...new Set(closed.flatMap(({ copy }) => copy ?? []))];
}

/** A consumer may have read beyond the cut at the source. If new records got those offsets, it would pass over them. */
async function skipOffsets(
  options: ApplyOptions,
  applying: Applying | undefined,
  closed: readonly Closed[],
  offsetGap: number,
): Promise<Closed[]> {
  const { standby } = options;
  // After --force, the standby may not have the cut yet.
  const diverged = applying === undefined ? [] : await fillTopics(applying, copiesOf(closed));
  const unfillable = new Set([...diverged, ...(applying?.outcome.damaged.map(({ name }) => name) ?? [])]);
  const ends = await standby.admin.cluster.offsets(closed, "latest", { retryTimeoutMs: 0 });
  const unavailable: Closed[] = [];
  const appends: (Closed & Append)[] = [];
  for (const [index, one] of closed.entries()) {
    const { code, offset: end } = must(ends[index], "the partition's end");
    const cutEnd = one.copy?.partitions[one.partition]?.next ?? end;
    const target = cutEnd + offsetGap;
    const awaitsRecords = end < cutEnd && !unfillable.has(one.topic);
    if (code !== ErrorCode.NONE || awaitsRecords) unavailable.push(one);
    else if (end < target)
      appends.push({ ...one, expectedEnd: end, batches: await batchBehindGap(standby.admin.client, one, end, target) });
  }
  return [...unavailable, ...(await withOtherOutcome(options, appends, ErrorCode.NONE))];
}

/** A client ignores a leader whose epoch is below one that it has seen. Returns the epoch that each partition reaches at least. */
async function raiseEpochs(
  { host, standby, directory }: ApplyOptions,
  applying: Applying | undefined,
  closed: readonly Closed[],
): Promise<Map<string, number>> {
  const logs: (TopicPartition & { latestEpoch: number })[] = [];
  await forEach(closed, REQUESTS_AT_ONCE, async ({ topic, partition, copy }) => {
    const stored = copy && applying?.manifest.topics[copy.number - 1]?.partitions[partition];
    const atSource =
      stored && (await readLastEpoch(host, partitionDirectory(directory, copy, partition), stored).catch(ignoreDamage));
    const here = standby.admin.client.partition({ topic, partition })?.leaderEpoch;
    // The source's leader may be in a much later epoch than its last batch, as after a take-over of its own.
    const ofLeader = stored?.compared?.leaderEpoch;
    logs.push({ topic, partition, latestEpoch: Math.max(atSource ?? 0, ofLeader ?? 0, here ?? 0) });
  });
  if (logs.length > 0) await standby.zookeeper.run(raiseLeaderEpochs(logs, TAKE_OVER_EPOCH_STEP));
  return new Map(logs.map((log) => [partitionName(log), log.latestEpoch + TAKE_OVER_EPOCH_STEP]));
}

async function withoutLeaderIn(
  { standby }: ApplyOptions,
  closed: readonly Closed[],
  epochs: ReadonlyMap<string, number>,
): Promise<Closed[]> {
  const ends = await standby.admin.cluster.offsets(closed, "latest", { retryTimeoutMs: 0 });
  return closed.filter(
    (one, index) => (ends[index]?.leaderEpoch ?? -1) < must(epochs.get(partitionName(one)), "the epoch"),
  );
}

function removeMarks({ standby }: ApplyOptions, closed: readonly Closed[]): Promise<void> {
  return forEach([...new Set(closed.map(({ topic }) => topic))], TOPICS_AT_ONCE, (name) =>
    standby.zookeeper.run(replaceConfigKeys({ type: "topics", name }, (key) => key === STANDBY_CONFIG, {})),
  );
}

/** A leader refuses even an empty copy once it has learnt that the mark is gone. */
async function stillRefusing(options: ApplyOptions, closed: readonly Closed[]): Promise<Closed[]> {
  await options.standby.admin.client.metadata(null);
  const probes = closed.map((one) => ({ ...one, expectedEnd: -1, batches: Buffer.alloc(0) }));
  return withOtherOutcome(options, probes, ErrorCode.POLICY_VIOLATION);
}

async function withOtherOutcome<T extends Append>(
  { standby, timeoutMs }: ApplyOptions,
  appends: readonly T[],
  code: number,
): Promise<T[]> {
  const { client } = standby.admin;
  const others: T[] = [];
  await forEach(groupByLeader(client, appends), REQUESTS_AT_ONCE, async ({ leader, items }) => {
    const outcomeOf = await sendAppends(client, leader, items, timeoutMs);
    for (const one of items) if (outcomeOf(one).code !== code) others.push(one);
  });
  return others;
}
