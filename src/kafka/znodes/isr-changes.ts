import { must } from "../../lib/assert.ts";
import type { TopicPartition } from "../protocol/topic-partition.ts";
import { encodeIsrChange } from "./notifications.ts";
import { paths } from "./paths.ts";
import { create, getData, sendAfterSync, sendOne, setData, type Step } from "./requests.ts";
import { decodePartitionState, encodePartitionState, type LeaderAndIsr } from "./topic.ts";

/** A leader's new ISR, for the state that has this epoch and version. */
export interface IsrChange extends TopicPartition, Omit<LeaderAndIsr, "controllerEpoch"> {}

/** They are one transaction, which must stay below 1 MB with the longest topic names. */
export const ISR_CHANGES_MAX = 500;

/**
 * Writes ISRs and notifies the controller, as every leader did before AlterIsr. Returns the states that ZooKeeper has
 * afterwards, which also show a change whose reply was lost. Source: ReplicationUtils.updateLeaderAndIsr.
 */
export function* writeIsrChanges(changes: readonly IsrChange[]): Step<(LeaderAndIsr | undefined)[]> {
  const states = yield* readStates(changes);
  const writes = changes.flatMap((change, index) => {
    const state = states[index];
    if (state === undefined || !isSameTerm(change, state) || state.zkVersion !== change.zkVersion) return [];
    return [setData(pathOf(change), encodePartitionState({ ...state, isr: change.isr }), state.zkVersion)];
  });
  if (writes.length === 0) return states;
  const notification = create(paths.newIsrChange, encodeIsrChange(changes), "persistentSequential");
  yield* sendOne({ op: "multi", ops: [...writes, notification] });
  return yield* readStates(changes);
}

export function isSameTerm(change: IsrChange, state: LeaderAndIsr): boolean {
  return state.leader === change.leader && state.leaderEpoch === change.leaderEpoch;
}

function* readStates(partitions: readonly TopicPartition[]): Step<(LeaderAndIsr | undefined)[]> {
  const replies = yield* sendAfterSync(partitions.map((partition) => getData(pathOf(partition))));
  return partitions.map((partition, index) => {
    const { data, stat } = must(replies[index], "reply");
    return stat === undefined ? undefined : decodePartitionState(pathOf(partition), data, stat.version);
  });
}

function pathOf({ topic, partition }: TopicPartition): string {
  return paths.partitionState(topic, partition);
}
