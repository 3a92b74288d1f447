import { must } from "../../lib/assert.ts";
import { OperationalError } from "../../lib/error.ts";
import { withPendingLoss } from "../loss/loss.ts";
import { changeLossRecords } from "../znodes/loss.ts";
import { paths } from "../znodes/paths.ts";
import { create, exists, expectCode, remove, ZkCode, type Step, type ZkStat } from "../znodes/requests.ts";
import { EPOCH_MAX, type ControllerPartition } from "./context.ts";
import { sendEach } from "./slices.ts";
import type { ControllerState } from "./state.ts";
import { fencedGroupedWrites } from "./zookeeper.ts";

/**
 * A partition whose state znode was deleted has lost its ISR and its leader epoch, and the replicas that know them may be down.
 * So its next state is an unclean election, in an epoch far above all earlier ones. See docs/internals/replication.md.
 */

/** Far more than the elections and the restores of a partition add up to. */
export const DELETED_STATE_EPOCH_STEP = 10_000_000;

/**
 * Call at failover. ZooKeeper counts the changes to each znode's children, so a deletion shows in one of the state's ancestors.
 * An only replica is left out: it has all records, and reports its epoch itself.
 */
export function* findDeletedStates({ context }: ControllerState): Step<void> {
  const stateless = context.partitionsWhere(
    ({ topic, leadership, assignment }) =>
      leadership === undefined && assignment.replicas.length > 1 && !context.deletionQueued.has(topic),
  );
  const stats = yield* readStats(stateless.flatMap((partition) => [statePath(partition), ...ancestorsOf(partition)]));
  for (const partition of stateless) {
    const isUnreadable = stats.get(statePath(partition)) !== undefined;
    partition.wasStateDeleted = !isUnreadable && ancestorsOf(partition).some((path) => hasLostChild(stats.get(path)));
  }
}

/** Call before the states are created again. Afterwards each partition has failed, or goes on above its `highestEpoch`. */
export function* prepareDeletedStates(
  state: ControllerState,
  partitions: readonly ControllerPartition[],
  failures: Map<ControllerPartition, Error>,
): Step<void> {
  yield* raiseHighestEpochs(state, topicsOf(partitions.filter(({ highestEpoch }) => highestEpoch < 0)));
  for (const partition of partitions)
    if (partition.highestEpoch >= EPOCH_MAX) failures.set(partition, noEpochLeft(partition));
  const ready = partitions.filter((partition) => !failures.has(partition));
  const parents = [
    ...topicsOf(ready).map((topic) => create(paths.partitions(topic), null)),
    ...ready.map(({ topic, index }) => create(paths.partition(topic, index), null)),
  ];
  // A parent that is still missing fails the creation of the state too.
  yield* fencedGroupedWrites(state, parents);
  const loss = { cause: "deleted-state", timeMs: state.nowMs, knownEnd: 0, margin: undefined } as const;
  yield* changeLossRecords(
    ready.map(({ topic, index, highestEpoch }) => ({ topic, partition: index, afterEpoch: highestEpoch })),
    (record, { afterEpoch }) => withPendingLoss(record, { ...loss, afterEpoch, abortsTransactions: true, holes: [] }),
  );
}

/** The count of changes to a topic's children outlasts all of them. A child that comes and goes raises it by 2. */
function* raiseHighestEpochs(state: ControllerState, topics: readonly string[]): Step<void> {
  const { context } = state;
  const writes = topics.map(paths.epochCounter).flatMap((path) => [create(path, null), remove(path)]);
  const replies = yield* fencedGroupedWrites(state, writes);
  for (const [index, write] of writes.entries())
    expectCode(write, must(replies[index], "reply"), ZkCode.NODE_EXISTS, ZkCode.NO_NODE);
  const stats = yield* readStats(topics.map(paths.topic));
  for (const topic of topics) {
    const steps = Math.floor((stats.get(paths.topic(topic))?.cversion ?? 0) / 2);
    for (const partition of context.partitionsOf(topic))
      if (partition.wasStateDeleted === true && partition.highestEpoch < 0)
        context.noteLeaderEpoch(partition, steps * DELETED_STATE_EPOCH_STEP - 1);
  }
}

function* readStats(znodes: readonly string[]): Step<Map<string, ZkStat | undefined>> {
  return new Map(
    yield* sendEach(
      [...new Set(znodes)],
      exists,
      (path, reply, request) => [path, expectCode(request, reply, ZkCode.NO_NODE).stat] as const,
    ),
  );
}

function hasLostChild(stat: ZkStat | undefined): boolean {
  return (stat?.cversion ?? 0) > (stat?.numChildren ?? 0);
}

function statePath({ topic, index }: ControllerPartition): string {
  return paths.partitionState(topic, index);
}

function ancestorsOf({ topic, index }: ControllerPartition): string[] {
  return [paths.topic(topic), paths.partitions(topic), paths.partition(topic, index)];
}

function topicsOf(partitions: readonly ControllerPartition[]): string[] {
  return [...new Set(partitions.map(({ topic }) => topic))];
}

function noEpochLeft(partition: ControllerPartition): OperationalError {
  return new OperationalError(
    "ERR_PARTITION_STATE",
    `its topic's states were deleted too often to find an unused leader epoch; create ${statePath(partition)} ` +
      "with a leader_epoch above all that its replicas have used, and then delete /controller",
  );
}
