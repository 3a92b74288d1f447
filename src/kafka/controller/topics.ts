import { must } from "../../lib/assert.ts";
import { toError } from "../../lib/error.ts";
import { paths } from "../znodes/paths.ts";
import {
  expectCode,
  getChildren,
  getData,
  listChildren,
  sendOne,
  setData,
  ZkCode,
  type Step,
  type ZkRequest,
} from "../znodes/requests.ts";
import { decodeTopic, encodeTopic, type TopicZnode } from "../znodes/topic.ts";
import { nameOf, replicasOfPartitions, type ControllerPartition } from "./context.ts";
import { changePartitionStates } from "./partition-states.ts";
import { changeReplicaStates } from "./replica-states.ts";
import { warnOfSingleReplicas } from "./single-replicas.ts";
import { sendEach } from "./slices.ts";
import type { ControllerState } from "./state.ts";
import { fencedWrites } from "./zookeeper.ts";

/**
 * Tracks created, deleted and expanded topics through their znodes.
 * Source: KafkaController.scala (processTopicChange, processPartitionModifications).
 */

/** Handles a child change of /brokers/topics. */
export function* onTopicChange(state: ControllerState): Step<void> {
  const { context } = state;
  // ZooKeeper lists all names after each change, so each of them gets only one lookup.
  const list = getChildren(paths.topics, true);
  const names = expectCode(list, yield* sendOne(list), ZkCode.NO_NODE).children;
  const fresh = names.filter((topic) => !context.topics.has(topic)).toSorted();
  if (names.length - fresh.length < context.topics.size) {
    const existing = new Set(names);
    for (const topic of context.topics.keys()) if (!existing.has(topic)) context.removeTopic(topic);
  }
  const partitions = yield* loadTopics(state, fresh);
  for (const topic of fresh) if (context.topics.has(topic)) state.reportTopic("created", topic);
  yield* createPartitions(state, partitions);
}

/** Handles data changes of /brokers/topics/T: creates the added partitions, unless the topic is being deleted. */
export function* onPartitionChange(state: ControllerState, topics: readonly string[]): Step<void> {
  const { context } = state;
  const created: ControllerPartition[] = [];
  for (const [topic, znode] of yield* readTopics(state, topics)) {
    yield* state.slices.spend(znode.partitions.size);
    const added = [...znode.partitions].filter(([index]) => context.partition(topic, index) === undefined);
    if (added.length === 0 || !context.topics.has(topic)) continue;
    if (context.deletionQueued.has(topic)) yield* restorePartitions(state, topic, znode);
    else {
      for (const [index, assignment] of added) created.push(context.addPartition(topic, index, assignment));
      state.reportTopic("grown", topic);
    }
  }
  yield* createPartitions(state, created);
}

/** Loads topics into the context and watches them. A topic whose znode cannot be decoded gets no partitions. */
export function* loadTopics(state: ControllerState, topics: readonly string[]): Step<ControllerPartition[]> {
  const { context } = state;
  const partitions: ControllerPartition[] = [];
  for (const [topic, znode] of yield* readTopics(state, topics)) {
    context.topics.set(topic, new Map());
    for (const [index, assignment] of znode.partitions) partitions.push(context.addPartition(topic, index, assignment));
    yield* state.slices.spend(1 + znode.partitions.size);
  }
  return partitions;
}

function* readTopics(state: ControllerState, topics: readonly string[]): Step<Map<string, TopicZnode>> {
  const read = (topic: string): ZkRequest => getData(paths.topic(topic), true);
  const found = yield* sendEach(topics, read, (topic, reply, request) => ({
    topic,
    reply: expectCode(request, reply, ZkCode.NO_NODE),
  }));
  const znodes = new Map<string, TopicZnode>();
  for (const { topic, reply } of found) {
    if (reply.code === ZkCode.NO_NODE) continue;
    try {
      znodes.set(topic, decodeTopic(topic, reply.data));
    } catch (thrown) {
      state.log("error", "Failed to parse topic znode; treating the topic as having no partitions", {
        topic,
        error: toError(thrown),
      });
      znodes.set(topic, { partitions: new Map(), rest: {} });
    }
    yield* state.slices.spend(1 + (znodes.get(topic)?.partitions.size ?? 0));
  }
  return znodes;
}

/** New partitions get their first leaders, with LeaderAndIsr (isNew) to their replicas. */
function* createPartitions(state: ControllerState, partitions: readonly ControllerPartition[]): Step<void> {
  if (partitions.length === 0) return;
  state.log("info", "Creating partitions", { partitions: partitions.map(nameOf) });
  yield* warnOfSingleReplicas(state, partitions);
  yield* changePartitionStates(state, partitions, "new");
  yield* changeReplicaStates(state, replicasOfPartitions(partitions), "new");
  yield* changePartitionStates(state, partitions, "online");
  yield* changeReplicaStates(state, replicasOfPartitions(partitions), "online");
}

/** Reverts the addition of partitions to a topic that is being deleted. */
function* restorePartitions(state: ControllerState, topic: string, znode: TopicZnode): Step<void> {
  state.log("warn", "Reverting partitions added to a topic that is being deleted", { topic });
  const created = new Set(yield* listChildren(paths.partitions(topic)));
  const kept = state.context
    .partitionsOf(topic)
    .filter((partition) => created.has(String(partition.index)) && znode.partitions.has(partition.index));
  const write = setData(
    paths.topic(topic),
    encodeTopic({
      partitions: new Map(kept.map((partition) => [partition.index, partition.assignment])),
      rest: znode.rest,
    }),
  );
  const [reply] = yield* fencedWrites(state, [write]);
  expectCode(write, must(reply, "reply"), ZkCode.NO_NODE);
}
