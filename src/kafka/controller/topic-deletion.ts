import { batchesOf, pushAll } from "../../lib/collections/lists.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import { paths } from "../znodes/paths.ts";
import { listChildren, type Step } from "../znodes/requests.ts";
import {
  replicasOfPartitions,
  replicaState,
  type ControllerContext,
  type ControllerPartition,
  type Replica,
  type ReplicaState,
} from "./context.ts";
import { noteEnd, rememberEnds } from "./deleted-ends.ts";
import { getsOrder, removeForwardedOrders, storeDeletionOrders } from "./deletion-orders.ts";
import type { ControlExchange } from "./effects.ts";
import { changePartitionStates } from "./partition-states.ts";
import { abandonReassignments } from "./reassignment.ts";
import { changeReplicaStates } from "./replica-states.ts";
import { duringDelete } from "./request-batch.ts";
import type { ControllerState } from "./state.ts";
import { fencedRemove, fencedRemoveTrees } from "./zookeeper.ts";
import { isProtected } from "../config/protection.ts";
import { readTopicConfigs } from "../znodes/operations.ts";

/**
 * Topic deletion. /admin/delete_topics/T queues a topic. All its replicas are stopped and delete their logs, and then
 * the topic's znodes are removed. A topic is ineligible while a replica is offline or has failed to delete its log:
 * it stays queued, hidden from clients, until a broker starts. An absent broker that takes deletion orders gets one instead.
 * Source: TopicDeletionManager.scala.
 */

/** How many topics have their znodes listed and removed together. */
const REMOVED_TOPICS_MAX = 250;

/** Handles a child change of /admin/delete_topics. */
export function* onTopicDeletion(state: ControllerState): Step<void> {
  const { context, config } = state;
  const requested = yield* listChildren(paths.deleteTopics, true);
  const known = requested.filter((topic) => context.topics.has(topic));
  const refused = config.deleteTopicEnable ? requested.filter((topic) => !context.topics.has(topic)) : requested;
  yield* reject(state, refused);
  if (!config.deleteTopicEnable || known.length === 0) return;
  const allowed = yield* withoutProtected(state, known);
  for (const topic of allowed) {
    if (!context.deletionQueued.has(topic)) state.reportTopic("deleted", topic);
    context.deletionQueued.add(topic);
  }
  yield* abandonReassignments(state);
  yield* resumeDeletions(
    state,
    allowed.filter((topic) => !context.deletionIneligible.has(topic)),
  );
}

/** Withdraws new requests to delete protected topics. One that is found at failover stays, because its deletion may have begun. */
function* withoutProtected(state: ControllerState, topics: readonly string[]): Step<readonly string[]> {
  const fresh = topics.filter((topic) => !state.context.deletionQueued.has(topic));
  if (state.config.protectsTopics !== true || fresh.length === 0) return topics;
  const configs = yield* readTopicConfigs(fresh);
  const refused = new Set(fresh.filter((topic) => isProtected(configs.get(topic) ?? new Map())));
  if (refused.size === 0) return topics;
  state.log("warn", "Ignoring deletion of protected topics; set odradek.protected=false first", {
    topics: [...refused],
  });
  for (const topic of refused) state.config.onDeletionRefused?.(topic);
  yield* fencedRemove(
    state,
    Array.from(refused, (topic) => paths.deleteTopic(topic)),
  );
  return topics.filter((topic) => !refused.has(topic));
}

/** Runs at failover, after the context is loaded and before any request is sent to a broker. */
export function* loadDeletions(state: ControllerState): Step<void> {
  const { context, config } = state;
  const requested = yield* listChildren(paths.deleteTopics, true);
  if (!config.deleteTopicEnable) {
    yield* reject(state, requested);
    return;
  }
  for (const topic of requested) {
    context.deletionQueued.add(topic);
    const waits = context
      .replicasOf(topic)
      .some(({ partition, broker }) => !context.isOnline(partition, broker) && !getsOrder(context, broker));
    if (waits) context.deletionIneligible.add(topic);
  }
  yield* abandonReassignments(state);
}

function* reject(state: ControllerState, topics: readonly string[]): Step<void> {
  if (topics.length === 0) return;
  const message = state.config.deleteTopicEnable
    ? "Ignoring deletion of topics that do not exist"
    : "Ignoring topic deletion because delete.topic.enable is false";
  state.log("warn", message, { topics });
  yield* fencedRemove(
    state,
    topics.map((topic) => paths.deleteTopic(topic)),
  );
}

/** Makes these topics eligible for deletion again, after a broker has started. */
export function* retryDeletions(state: ControllerState, topics: ReadonlySet<string>): Step<void> {
  const queued = [...topics].filter((topic) => state.context.deletionQueued.has(topic));
  if (queued.length === 0) return;
  for (const topic of queued) state.context.deletionIneligible.delete(topic);
  yield* resumeDeletions(state, queued);
}

/** Marks those replicas whose topic is queued for deletion as ineligible, and their topics too if they must now wait. */
export function* failReplicaDeletion(state: ControllerState, replicas: readonly Replica[]): Step<void> {
  const failed = replicas.filter(({ partition }) => state.context.deletionQueued.has(partition.topic));
  if (failed.length === 0) return;
  yield* changeReplicaStates(
    state,
    failed.filter((replica) => isIn(replica, "offline", "deletionStarted")),
    "deletionIneligible",
  );
  const topics = new Set(failed.map(({ partition }) => partition.topic));
  const { context } = state;
  const blocked = new Set(
    failed.filter(({ broker }) => !getsOrder(context, broker)).map(({ partition }) => partition.topic),
  );
  // The others may have waited for a failed disk of a broker that is now gone. If they still must, `begin` finds that.
  for (const topic of topics)
    if (blocked.has(topic)) context.deletionIneligible.add(topic);
    else context.deletionIneligible.delete(topic);
  yield* resumeDeletions(state, topics);
}

/** Records the StopReplica results of the replicas that the broker was asked to delete. */
export function* onStopReplicaResponse(
  state: ControllerState,
  broker: number,
  exchange: ControlExchange & { api: "stopReplica" },
): Step<void> {
  const { context } = state;
  const { body, response } = exchange;
  if (response.errorCode === ErrorCode.NONE) yield* removeForwardedOrders(state, broker);
  const errors = new Map<ControllerPartition | undefined, number>();
  yield* state.slices.forEach(response.partitionErrors, (result) => {
    const partition = context.partition(result.topicName, result.partitionIndex);
    errors.set(partition, result.errorCode);
    if (partition !== undefined && context.deletionStarted.has(partition.topic)) noteEnd(partition, broker, result);
  });
  const failed: Replica[] = [];
  const deleted: Replica[] = [];
  for (const { topicName, partitionStates } of body.topicStates) {
    if (!context.deletionStarted.has(topicName)) continue;
    for (const { partitionIndex, deletePartition, leaderEpoch } of partitionStates) {
      const partition = context.partition(topicName, partitionIndex);
      // A request with a leader epoch deleted a replica that was moved away before the topic's deletion began.
      if (!deletePartition || leaderEpoch !== duringDelete || partition === undefined) continue;
      const ok = response.errorCode === ErrorCode.NONE && errors.get(partition) === ErrorCode.NONE;
      (ok ? deleted : failed).push({ partition, broker });
    }
    yield* state.slices.spend(partitionStates.length);
  }
  if (failed.length > 0) yield* failReplicaDeletion(state, failed);
  if (deleted.length > 0) {
    yield* changeReplicaStates(state, deleted, "deletionSuccessful");
    yield* resumeDeletions(state, new Set(deleted.map(({ partition }) => partition.topic)));
  }
}

/** Advances the deletion of these queued topics as far as possible. */
export function* resumeDeletions(state: ControllerState, topics: Iterable<string>): Step<void> {
  const { context } = state;
  const done: string[] = [];
  const retry: Replica[] = [];
  const eligible: string[] = [];
  for (const topic of topics) {
    yield* state.slices.spend(1);
    if (awaitsResponse(context, topic)) continue;
    const replicas = context.replicasOf(topic);
    yield* state.slices.spend(replicas.length);
    if (isDone(context, topic, replicas)) {
      done.push(topic);
      continue;
    }
    pushAll(
      retry,
      replicas.filter((replica) => isIn(replica, "deletionIneligible")),
    );
    if (!context.deletionIneligible.has(topic)) eligible.push(topic);
  }
  for (const some of batchesOf(done, REMOVED_TOPICS_MAX)) yield* complete(state, some);
  yield* changeReplicaStates(state, retry, "offline");
  if (eligible.length === 0) return;
  yield* begin(state, eligible);
  // No response will come for a topic whose replicas are all absent.
  const unasked = eligible.filter(
    (topic) => !awaitsResponse(context, topic) && isDone(context, topic, context.replicasOf(topic)),
  );
  for (const some of batchesOf(unasked, REMOVED_TOPICS_MAX)) yield* complete(state, some);
}

function isDone(context: ControllerContext, topic: string, replicas: readonly Replica[]): boolean {
  // The live brokers must hear of the deletion, even if none has a replica.
  if (replicas.length > 0 && !context.deletionStarted.has(topic)) return false;
  return replicas.every((replica) => isIn(replica, "deletionSuccessful") || getsOrder(context, replica.broker));
}

/** Whether a broker has yet to say that it has deleted a replica of the topic. */
function awaitsResponse(context: ControllerContext, topic: string): boolean {
  for (const [, { replicaStates }] of context.topics.get(topic) ?? []) {
    for (const [, state] of replicaStates) if (state === "deletionStarted") return true;
  }
  return false;
}

function* complete(state: ControllerState, topics: readonly string[]): Step<void> {
  const { context } = state;
  yield* storeDeletionOrders(state, topics);
  yield* changeReplicaStates(
    state,
    topics.flatMap((topic) => context.replicasOf(topic)).filter((replica) => isIn(replica, "deletionSuccessful")),
    "nonExistent",
  );
  yield* rememberEnds(state, topics);
  // Remove each topic's three znodes together: its name can be reused as soon as the first is gone.
  yield* fencedRemoveTrees(
    state,
    topics.map((topic) => [paths.topic(topic), paths.config("topics", topic), paths.deleteTopic(topic)]),
  );
  for (const topic of topics) {
    context.removeTopic(topic);
    state.log("info", "Deleted topic", { topic });
  }
}

function* begin(state: ControllerState, topics: readonly string[]): Step<void> {
  const { context, batch } = state;
  state.log("info", "Starting topic deletion", { topics });
  const unseen = topics.filter((topic) => !context.deletionStarted.has(topic));
  const partitions = unseen.flatMap((topic) => context.partitionsOf(topic));
  for (const partition of partitions) partition.leaderAtDeletion = partition.leadership?.leader;
  yield* changePartitionStates(state, partitions, "offline");
  yield* changePartitionStates(state, partitions, "nonExistent");
  for (const topic of unseen) context.deletionStarted.add(topic);
  const all = topics.flatMap((topic) => context.partitionsOf(topic));
  batch.addUpdateMetadata(context.brokers.keys(), all);
  yield* batch.send();
  const dead: Replica[] = [];
  const alive: Replica[] = [];
  yield* state.slices.forEach(replicasOfPartitions(all), (replica) => {
    // A replica that has reported a storage error may only be damaged, and then it can be deleted.
    if (!context.isLive(replica.broker)) {
      dead.push(replica);
      if (!getsOrder(context, replica.broker)) context.deletionIneligible.add(replica.partition.topic);
    } else if (!isIn(replica, "deletionSuccessful")) alive.push(replica);
  });
  yield* changeReplicaStates(
    state,
    dead.filter((replica) => isIn(replica, "offline")),
    "deletionIneligible",
  );
  yield* changeReplicaStates(state, alive, "offline");
  yield* changeReplicaStates(state, alive, "deletionStarted");
}

function isIn(replica: Replica, ...states: readonly ReplicaState[]): boolean {
  return states.includes(replicaState(replica));
}
