import { must } from "../../lib/assert.ts";
import { decodeFeatureZnode, encodeFeatureZnode, type FeatureZnode } from "../znodes/cluster.ts";
import { paths } from "../znodes/paths.ts";
import { sendOne, create, expectCode, getData, listChildren, setData, ZkCode, type Step } from "../znodes/requests.ts";
import { readBrokers } from "./brokers.ts";
import { nameOf, type ControllerPartition } from "./context.ts";
import { forwardOrders, loadOrderTakers } from "./deletion-orders.ts";
import { dropNotifications } from "./notifications.ts";
import { startPartitionStates } from "./partition-states.ts";
import { onPreferredElection } from "./preferred-election.ts";
import { onReassignmentZnode } from "./reassignment-requests.ts";
import { resumeReassignments } from "./reassignment.ts";
import { startReplicaStates, takeOfflineAtFailover } from "./replica-states.ts";
import { readHandledBrokers, recognizeRestarts, stateAtFailover, type Restarts } from "./restarts.ts";
import type { ControllerState } from "./state.ts";
import { loadDeletions, resumeDeletions } from "./topic-deletion.ts";
import { loadTopics } from "./topics.ts";
import { readStatesWithZxid, type StateWithZxid } from "./zookeeper.ts";

const firstRebalanceMs = 5000;

/**
 * Initializes a newly elected controller. Every read of mutable state sets a watch, so that no change is missed.
 * Source: KafkaController.scala, onControllerFailover.
 */
export function* failOver(state: ControllerState): Step<void> {
  const { context, batch, effects, config } = state;
  yield* enableFeatures(state);
  yield* dropNotifications(state);
  const restarted = yield* loadContext(state);
  yield* forwardOrders(state, yield* loadOrderTakers(state));
  yield* loadDeletions(state);
  yield* recognizeRestarts(state, restarted);
  // Brokers need the list of live brokers before they can act on LeaderAndIsr.
  batch.addUpdateMetadata(context.brokers.keys(), []);
  yield* batch.send();
  const offline = yield* startReplicaStates(state);
  yield* startPartitionStates(state);
  // Shrink the ISRs last, as on a broker failure. Apache's controller does it first, which delays leader elections.
  yield* takeOfflineAtFailover(state, offline);
  yield* resumeReassignments(state);
  yield* onReassignmentZnode(state);
  yield* resumeDeletions(state, context.deletionQueued);
  yield* onPreferredElection(state);
  if (config.autoLeaderRebalanceEnable)
    effects.push({ kind: "startTimer", delayMs: firstRebalanceMs, event: { kind: "rebalance" } });
  state.log("info", "Controller is ready", {
    epoch: context.epoch,
    brokers: [...context.brokers.keys()],
    topics: context.topics.size,
  });
}

/**
 * Enables feature versioning (KIP-584). A new cluster has no finalized features, since 2.7.1 supports none. Source:
 * KafkaController.enableFeatureVersioning.
 */
function* enableFeatures(state: ControllerState): Step<void> {
  const request = getData(paths.feature);
  const found = expectCode(request, yield* sendOne(request), ZkCode.NO_NODE);
  let znode: FeatureZnode = { enabled: true, features: new Map() };
  if (found.code === ZkCode.NO_NODE) {
    const first = create(paths.feature, encodeFeatureZnode(znode));
    expectCode(first, yield* sendOne(first), ZkCode.NODE_EXISTS);
  } else {
    const before = decodeFeatureZnode(found.data);
    if (before.enabled) znode = before;
    else {
      const change = setData(paths.feature, encodeFeatureZnode(znode));
      expectCode(change, yield* sendOne(change));
    }
  }
  state.context.finalizedFeatures = znode.features;
}

function* loadContext(state: ControllerState): Step<Restarts> {
  const { context, effects, config } = state;
  const atFirst = new Set((yield* listChildren(paths.brokerIds, true)).map(Number));
  const handled = yield* readHandledBrokers(state);
  const partitions = yield* loadTopics(state, yield* listChildren(paths.topics, true));
  const states = yield* readStatesWithZxid(partitions);
  // Read last: when a whole cluster starts, the partitions of a broker that registers meanwhile need not go offline.
  for (const broker of (yield* readBrokers(state)).values()) {
    context.brokers.set(broker.id, broker);
    effects.push({ kind: "connect", broker });
  }
  const late = new Set([...context.brokers.keys()].filter((id) => !atFirst.has(id)));
  const read = new Map<ControllerPartition, StateWithZxid>();
  yield* state.slices.forEach(states, (stored, index) => {
    const partition = must(partitions[index], "partition");
    if (stored instanceof Error)
      state.log("error", "Failed to read partition state", { partition: nameOf(partition), error: stored });
    else if (stored !== undefined) {
      context.setLeadership(partition, stored.leadership);
      if (stateAtFailover(context, partition, stored, config.brokerId, { late, handled }) !== undefined)
        read.set(partition, stored);
    }
  });
  return { read, late, handled };
}
