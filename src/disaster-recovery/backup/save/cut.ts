import { ZERO_UUID } from "../../../codec/model.ts";
import type { TopicDescription } from "../../../kafka/client/admin/cluster-admin.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import type { TopicPartition } from "../../../kafka/protocol/topic-partition.ts";
import { must } from "../../../lib/assert.ts";
import { OperationalError } from "../../../lib/error.ts";
import { someOf } from "../../../lib/text/wording.ts";
import { readBounds, type Bounds } from "../cluster-reads.ts";
import type { Manifest } from "../format/manifest.ts";
import type { Transfer } from "../transfer.ts";
import { readGroupOffsets, type GroupOffsets } from "./groups.ts";
import { awaitStable, type Unstable } from "./open-transactions.ts";
import { readTopology, type Topology } from "./topology.ts";

/**
 * The groups' offsets, and for each partition the end up to which a run copies. Unless a partition is blocked or has
 * an error, everything that a group wrote before it committed its offsets is below those ends.
 */
export interface Cut {
  readonly groups: GroupOffsets;
  readonly topology: Topology;
  /** The selected topics. */
  readonly topics: readonly CutTopic[];
  /** Partitions in which committed records may wait behind an open transaction. */
  readonly blocked: readonly TopicPartition[];
  readonly waitedMs: number;
}

export interface CutTopic extends TopicDescription {
  readonly bounds: readonly (Bounds & Unstable & { readonly leaderEpoch: number | undefined })[];
}

/** What groups process during the wait, they process again after a restore. After a longer one, the cut is repeated. */
const WAIT_MS_USUAL = 1000;

export async function takeCut(transfer: Transfer, manifest: Manifest): Promise<Cut> {
  const first = await attempt(transfer, manifest);
  if (first.waitedMs <= WAIT_MS_USUAL || !isComplete(first)) return first;
  const second = await attempt(transfer, manifest);
  return isComplete(second) ? second : first;
}

export function isComplete({ groups, topics, blocked }: Cut): boolean {
  const hasEnds = topics.every(({ bounds }) => bounds.every(({ code }) => code === ErrorCode.NONE));
  return hasEnds && groups.problems.length + blocked.length === 0;
}

async function attempt(transfer: Transfer, manifest: Manifest): Promise<Cut> {
  const { admin } = transfer;
  const { clock } = admin.client.host;
  const before = await readTopology(transfer);
  const groups = await readGroupOffsets(transfer, manifest, before);
  // Again, because a group may have written to a topic or partition that was created meanwhile.
  const topology = await readTopology(transfer);
  const selected = select(transfer, topology);
  for (const { name, id } of selected) {
    const earlier = before.topics.get(name)?.id ?? id;
    if (earlier !== id && earlier !== ZERO_UUID && id !== ZERO_UUID) groups.byTopic.delete(name);
  }
  const partitions = selected.flatMap(({ name: topic, partitions: all }) =>
    all.map(({ index: partition }) => ({ topic, partition })),
  );
  const bounds = await readBounds(admin, partitions, { readCommitted: false, hasFreshLeaders: true });
  const all = bounds.map(({ code, start, end }, index) => {
    const at = must(partitions[index], "the partition");
    return { ...at, code, start, end: start, highWatermark: end, leaderEpoch: admin.client.partition(at)?.leaderEpoch };
  });
  const sinceMs = clock.monotonicMs();
  const blocked = await awaitStable(
    transfer,
    all.filter(({ code }) => code === ErrorCode.NONE),
  );
  let at = 0;
  const topics = selected.map((topic) => ({ ...topic, bounds: all.slice(at, (at += topic.partitions.length)) }));
  return { groups, topology, topics, blocked, waitedMs: clock.monotonicMs() - sinceMs };
}

function select({ options }: Transfer, { topics }: Topology): TopicDescription[] {
  const unknown = (options.topics ?? []).filter((name) => topics.get(name)?.internal !== false);
  if (unknown.length > 0)
    throw new OperationalError(
      "UNKNOWN_TOPIC_OR_PARTITION",
      `--topic ${someOf(unknown)}: the cluster has no such topic, or it is an internal one`,
    );
  return [...topics.values()].filter(({ name, internal }) => !internal && (options.topics?.includes(name) ?? true));
}
