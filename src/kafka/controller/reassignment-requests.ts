import { must } from "../../lib/assert.ts";
import { toError } from "../../lib/error.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import type { TopicPartition } from "../protocol/topic-partition.ts";
import { decodeReassignments, encodeReassignments, type PartitionTarget } from "../znodes/notifications.ts";
import { paths } from "../znodes/paths.ts";
import { exists, expectCode, getData, remove, sendOne, setData, ZkCode, type Step } from "../znodes/requests.ts";
import {
  encodeTopic,
  isBeingReassigned,
  originReplicas,
  reassignTo,
  targetReplicas,
  type ReplicaAssignment,
} from "../znodes/topic.ts";
import type { ControllerContext, ControllerPartition } from "./context.ts";
import { topicBytesMax } from "./create-topics.ts";
import type { ControllerEvent, ControllerRefusal, RequestedReassignment } from "./effects.ts";
import { reassign, type Obstacle } from "./reassignment.ts";
import type { ControllerState } from "./state.ts";
import { fencedWrites } from "./zookeeper.ts";

/**
 * The two ways to request a reassignment: AlterPartitionReassignments and /admin/reassign_partitions.
 * Source: KafkaController.scala (processApiPartitionReassignment, processZkPartitionReassignment).
 */

/** Of a list of brokers, a message names at most this many. */
const NAMED_MAX = 10;

/** Handles AlterPartitionReassignments, which overrides the znode's entries for the same partitions. */
export function* onAlterReassignments(
  state: ControllerState,
  { requested, ticket }: ControllerEvent & { kind: "alterReassignments" },
): Step<void> {
  const { context } = state;
  const plans = yield* state.slices.map(requested, (one) => plan(context, one, (broker) => context.isLive(broker)));
  const overridden = new Set(requested.filter((_, index) => !isRefusal(must(plans[index], "plan"))).map(keyOf));
  yield* removeEntries(state, (entry) => overridden.has(keyOf(entry)));
  const refusals = yield* carryOut(state, plans);
  state.effects.push({ kind: "answer", ticket, answer: { api: "alterReassignments", refusals } });
}

/** Handles ListPartitionReassignments. As an event, it never sees a change that is half done. */
export function onListReassignments(state: ControllerState, ticket: number): void {
  const ongoing = Array.from(state.context.reassigning, ({ topic, index, assignment }) => ({
    topic,
    partition: index,
    ...assignment,
  }));
  state.effects.push({ kind: "answer", ticket, answer: { api: "listReassignments", ongoing } });
}

/**
 * Watches /admin/reassign_partitions, starts what it asks for, and removes the entries that are finished or invalid.
 * As in Apache Kafka, an entry may name a broker that is down.
 */
export function* onReassignmentZnode(state: ControllerState): Step<void> {
  const { context } = state;
  const watch = exists(paths.reassignPartitions, true);
  if (expectCode(watch, yield* sendOne(watch), ZkCode.NO_NODE).code === ZkCode.NO_NODE) return;
  const listed = (yield* readEntries(state))?.entries ?? [];
  const entries = [...new Map(listed.map((entry) => [keyOf(entry), entry])).values()];
  const refusals = yield* carryOut(
    state,
    yield* state.slices.map(entries, (entry) => plan(context, entry, () => true)),
  );
  const ended = new Set<string>();
  for (const [index, entry] of entries.entries()) {
    const refusal = refusals[index];
    if (refusal !== undefined)
      state.log("warn", "Ignoring an entry of /admin/reassign_partitions", {
        partition: keyOf(entry),
        reason: refusal.message,
      });
    const partition = context.partition(entry.topic, entry.partition);
    if (refusal !== undefined || partition === undefined || !context.reassigning.has(partition))
      ended.add(keyOf(entry));
  }
  yield* removeEntries(state, (entry) => ended.has(keyOf(entry)));
}

interface Change {
  readonly partition: ControllerPartition;
  readonly assignment: ReplicaAssignment;
}

function isRefusal(planned: Change | ControllerRefusal): planned is ControllerRefusal {
  return "errorCode" in planned;
}

function plan(
  context: ControllerContext,
  { topic, partition: index, replicas, keepsFactor }: RequestedReassignment,
  mayAdd: (broker: number) => boolean,
): Change | ControllerRefusal {
  const partition = context.partition(topic, index);
  if (replicas === null) {
    return partition !== undefined && isBeingReassigned(partition.assignment)
      ? { partition, assignment: reassignTo(partition.assignment, originReplicas(partition.assignment)) }
      : { errorCode: ErrorCode.NO_REASSIGNMENT_IN_PROGRESS, message: "the partition is not being reassigned" };
  }
  if (replicas.length === 0) return invalid("the list of replicas is empty");
  if (new Set(replicas).size !== replicas.length) return invalid("a partition's replicas must be different brokers");
  if (replicas.some((broker) => broker < 0)) return invalid("a broker id cannot be negative");
  if (partition === undefined || context.deletionQueued.has(topic))
    return {
      errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
      message: partition === undefined ? "the partition does not exist" : "the topic is being deleted",
    };
  const factor = targetReplicas(partition.assignment).length;
  if (keepsFactor === true && replicas.length !== factor)
    return {
      errorCode: ErrorCode.INVALID_REPLICATION_FACTOR,
      message: `this would change the replication factor from ${factor} to ${replicas.length}, which the request does not allow`,
    };
  const assignment = reassignTo(partition.assignment, replicas);
  const absent = assignment.adding.filter((broker) => !mayAdd(broker));
  if (absent.length === 0) return { partition, assignment };
  const live = [...context.brokers.keys()].filter((broker) => context.isLive(broker)).toSorted((a, b) => a - b);
  return invalid(`new replicas must be on live brokers (${named(live)}), not on ${named(absent)}`);
}

/** Returns the refusal of each plan, or undefined if it was accepted. */
function* carryOut(
  state: ControllerState,
  plans: readonly (Change | ControllerRefusal)[],
): Step<(ControllerRefusal | undefined)[]> {
  const wanted = new Map<ControllerPartition, ReplicaAssignment>();
  yield* state.slices.forEach(plans, (planned) => {
    if (isRefusal(planned)) return;
    const { partition, assignment } = planned;
    if (targetReplicas(assignment).join() !== targetReplicas(partition.assignment).join())
      wanted.set(partition, assignment);
  });
  const oversized = yield* oversizedTopics(state, wanted);
  const obstacles = yield* reassign(state, new Map([...wanted].filter(([{ topic }]) => !oversized.has(topic))));
  return plans.map((planned) => {
    if (isRefusal(planned)) return planned;
    const { partition } = planned;
    if (wanted.has(partition) && oversized.has(partition.topic))
      return invalid(`the topic's znode would exceed ${topicBytesMax} bytes: move fewer of its partitions at a time`);
    const obstacle = obstacles.get(partition);
    return obstacle === undefined ? undefined : explain(partition, obstacle);
  });
}

/** ZooKeeper closes the connection on a request that is too large, so such a write would be retried forever. */
function* oversizedTopics(
  { context, slices }: ControllerState,
  wanted: ReadonlyMap<ControllerPartition, ReplicaAssignment>,
): Step<Set<string>> {
  const oversized = new Set<string>();
  for (const topic of new Set([...wanted.keys()].map((partition) => partition.topic))) {
    const partitions = new Map(
      context.partitionsOf(topic).map((each) => [each.index, wanted.get(each) ?? each.assignment]),
    );
    if (encodeTopic({ partitions, rest: {} }).length > topicBytesMax) oversized.add(topic);
    yield* slices.spend(partitions.size);
  }
  return oversized;
}

function explain({ leadership }: ControllerPartition, obstacle: Obstacle): ControllerRefusal {
  if (obstacle instanceof Error) return { errorCode: ErrorCode.UNKNOWN_SERVER_ERROR, message: obstacle.message };
  return invalid(
    `this would delete the only in-sync replicas that can lead (the ISR is ${named(leadership?.isr ?? [])}): ` +
      "wait until another replica is in sync, or keep one of them",
  );
}

function invalid(message: string): ControllerRefusal {
  return { errorCode: ErrorCode.INVALID_REPLICA_ASSIGNMENT, message };
}

function named(brokers: readonly number[]): string {
  return brokers.slice(0, NAMED_MAX).join(", ") + (brokers.length > NAMED_MAX ? ", ..." : "");
}

function keyOf({ topic, partition }: TopicPartition): string {
  return `${topic}-${partition}`;
}

/** Undefined if there is no znode. One that cannot be decoded has no entries. */
function* readEntries(state: ControllerState): Step<{ entries: PartitionTarget[]; version: number } | undefined> {
  const read = getData(paths.reassignPartitions);
  const found = expectCode(read, yield* sendOne(read), ZkCode.NO_NODE);
  if (found.code === ZkCode.NO_NODE) return undefined;
  const { version } = must(found.stat, "stat of the reassignment znode");
  try {
    return { entries: decodeReassignments(found.data), version };
  } catch (thrown) {
    state.log("error", "Deleting unreadable reassignment request", { error: toError(thrown) });
    return { entries: [], version };
  }
}

/** Deletes the znode with its last entry. */
function* removeEntries(state: ControllerState, isRemoved: (entry: PartitionTarget) => boolean): Step<void> {
  for (;;) {
    const found = yield* readEntries(state);
    if (found === undefined) return;
    const kept = found.entries.filter((entry) => !isRemoved(entry));
    if (kept.length > 0 && kept.length === found.entries.length) return;
    const write =
      kept.length === 0
        ? remove(paths.reassignPartitions, found.version)
        : setData(paths.reassignPartitions, encodeReassignments(kept), found.version);
    const [reply] = yield* fencedWrites(state, [write]);
    const { code } = expectCode(write, must(reply, "reply"), ZkCode.BAD_VERSION, ZkCode.NO_NODE, ZkCode.NOT_EMPTY);
    if (code !== ZkCode.BAD_VERSION) return;
  }
}
