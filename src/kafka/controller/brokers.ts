import { must } from "../../lib/assert.ts";
import { toError } from "../../lib/error.ts";
import { decodeBrokerRegistration, type BrokerRegistration } from "../znodes/broker.ts";
import { brokerOfPath, paths } from "../znodes/paths.ts";
import { sendAll, expectCode, getData, listChildren, ZkCode, type Step } from "../znodes/requests.ts";
import type { LiveBroker, Replica } from "./context.ts";
import { forwardOrders, noteOrderTakers } from "./deletion-orders.ts";
import type { ControlExchange } from "./effects.ts";
import { bringPartitionsOnline, changePartitionStates } from "./partition-states.ts";
import { bringReplicasOnline, changeReplicaStates } from "./replica-states.ts";
import { recordHandledBrokers } from "./restarts.ts";
import type { ControllerState } from "./state.ts";
import { failReplicaDeletion, retryDeletions } from "./topic-deletion.ts";
import { ErrorCode } from "../protocol/error-codes.ts";

/**
 * Tracks broker startups, failures and bounces through their registrations.
 * Source: KafkaController.scala (processBrokerChange and its callees).
 */

/** Handles a child change of /brokers/ids. A broker with a higher epoch has bounced: it failed, then started. */
export function* onBrokerChange(state: ControllerState): Step<void> {
  const { context, effects } = state;
  const current = yield* readBrokers(state);
  const started = [...current.values()].filter((broker) => !context.brokers.has(broker.id));
  const bounced = [...current.values()].filter(
    (broker) => broker.epoch > (context.brokers.get(broker.id)?.epoch ?? broker.epoch),
  );
  const dead = [...context.brokers.keys()].filter((id) => !current.has(id)).toSorted((a, b) => a - b);
  if (started.length + bounced.length + dead.length > 0) {
    state.log("info", "Live brokers changed", {
      started: started.map(idOf),
      bounced: bounced.map(idOf),
      dead,
      live: [...current.keys()],
    });
  }
  // Until a bounced broker is re-added, requests to it carry its old epoch. Drop them rather than have them rejected.
  for (const brokerId of [...bounced.map(idOf), ...dead]) effects.push({ kind: "disconnect", brokerId });
  const swapped = yield* noteOrderTakers(state, [...started, ...bounced]);
  yield* startBrokers(state, started, swapped);
  yield* failBrokers(state, bounced.map(idOf));
  yield* startBrokers(state, bounced, swapped);
  yield* failBrokers(state, dead);
  if (started.length + bounced.length > 0) yield* recordHandledBrokers(state);
}

/** Handles a data change of /brokers/ids/N: new endpoints or features. */
export function* onBrokerModification(state: ControllerState, brokerId: number): Step<void> {
  const { context, batch } = state;
  const known = context.brokers.get(brokerId);
  const request = getData(paths.broker(brokerId), true);
  const [reply] = yield* sendAll([request]);
  if (known === undefined || expectCode(request, must(reply, "reply"), ZkCode.NO_NODE).code === ZkCode.NO_NODE) return;
  const registration = decode(state, brokerId, reply?.data ?? null);
  if (registration === undefined || (sameEndpoints(registration, known) && sameFeatures(registration, known))) return;
  context.brokers.set(brokerId, { ...registration, epoch: known.epoch });
  batch.addUpdateMetadata(context.brokers.keys(), []);
  yield* batch.send();
}

/** Reads and watches the registered brokers, in ascending id order. Omits those that lack a finalized feature. */
export function* readBrokers(state: ControllerState): Step<Map<number, LiveBroker>> {
  const names = yield* listChildren(paths.brokerIds, true);
  const ids = names.flatMap((name) => brokerOfPath(`${paths.brokerIds}/${name}`) ?? []).toSorted((a, b) => a - b);
  const reads = ids.map((id) => getData(paths.broker(id), true));
  const brokers = new Map<number, LiveBroker>();
  for (const [index, reply] of (yield* sendAll(reads)).entries()) {
    const id = must(ids[index], "broker id");
    if (expectCode(must(reads[index], "request"), reply, ZkCode.NO_NODE).code === ZkCode.NO_NODE) continue;
    const registration = decode(state, id, reply.data);
    if (registration === undefined) continue;
    if (hasFinalizedFeatures(state, registration))
      brokers.set(id, { ...registration, epoch: must(reply.stat, "stat of a broker").czxid });
    else state.log("warn", "Ignoring broker that lacks a finalized feature", { broker: id });
  }
  return brokers;
}

/** Elects new leaders in place of the failed replicas and shrinks the ISRs. */
export function* takeReplicasOffline(state: ControllerState, replicas: readonly Replica[]): Step<void> {
  const { context, batch } = state;
  const leaderless = context.partitionsWhere(
    (partition) =>
      partition.leadership !== undefined &&
      // A broker that is shutting down leads until it is gone.
      !context.isOnline(partition, partition.leadership.leader, true) &&
      !context.deletionQueued.has(partition.topic),
  );
  yield* changePartitionStates(state, leaderless, "offline");
  yield* bringPartitionsOnline(state);
  yield* changeReplicaStates(
    state,
    replicas.filter(({ partition }) => !context.deletionQueued.has(partition.topic)),
    "offline",
  );
  yield* failReplicaDeletion(state, replicas);
  if (leaderless.length > 0) return;
  batch.addUpdateMetadata(context.brokers.keys(), []);
  yield* batch.send();
}

/**
 * Takes replicas offline for which the LeaderAndIsr response reports a storage error. Brings them back once it no longer
 * does, as after the repair of a damaged log; Apache's controller elects no leader at that point.
 */
export function* onLeaderAndIsrResponse(
  state: ControllerState,
  broker: number,
  exchange: ControlExchange & { api: "leaderAndIsr" },
): Step<void> {
  const { response } = exchange;
  if (response.errorCode !== ErrorCode.NONE) {
    state.log("error", "Broker rejected LeaderAndIsr request", { broker, errorCode: response.errorCode });
    return;
  }
  const failed: Replica[] = [];
  const repaired: Replica[] = [];
  yield* state.slices.forEach(response.partitionErrors, ({ topicName, partitionIndex, errorCode }) => {
    const partition = state.context.partition(topicName, partitionIndex);
    if (partition === undefined) return;
    // A broker checks its storage first, so a stale epoch also shows that the replica is usable.
    if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.STALE_CONTROLLER_EPOCH) {
      if (partition.offlineDirs.delete(broker) && !state.context.deletionQueued.has(topicName))
        repaired.push({ partition, broker });
    } else if (errorCode === ErrorCode.KAFKA_STORAGE_ERROR && !partition.offlineDirs.has(broker)) {
      partition.offlineDirs.add(broker);
      // For a topic that is being deleted, the StopReplica response decides.
      if (!state.context.deletionQueued.has(topicName)) failed.push({ partition, broker });
    }
  });
  if (failed.length > 0) yield* takeReplicasOffline(state, failed);
  if (repaired.length === 0) return;
  yield* changeReplicaStates(state, repaired, "online");
  yield* bringPartitionsOnline(state);
}

/**
 * Announces the new brokers to the others and sends the new ones all metadata. Then brings their replicas online and
 * elects leaders for partitions that have none. `swapped` no longer take deletion orders.
 */
function* startBrokers(state: ControllerState, started: readonly LiveBroker[], swapped: readonly number[]): Step<void> {
  if (started.length === 0) return;
  const { context, batch, effects } = state;
  const ids = new Set(started.map(idOf));
  const others = [...context.brokers.keys()].filter((id) => !ids.has(id));
  for (const broker of started) {
    context.brokers.set(broker.id, broker);
    effects.push({ kind: "connect", broker });
  }
  context.checkedFaults = undefined;
  forgetOfflineDirs(state, ids);
  yield* forwardOrders(
    state,
    swapped.filter((id) => ids.has(id)),
  );
  batch.addUpdateMetadata(others, []);
  yield* batch.send();
  batch.addUpdateMetadata(
    ids,
    context.partitionsWhere(
      (partition) => partition.leadership !== undefined && !context.deletionQueued.has(partition.topic),
    ),
  );
  yield* batch.send();
  yield* bringReplicasOnline(state, ids);
  yield* bringPartitionsOnline(state);
  yield* retryDeletions(state, new Set(context.replicasOn(ids).map(({ partition }) => partition.topic)));
}

function* failBrokers(state: ControllerState, failed: readonly number[]): Step<void> {
  if (failed.length === 0) return;
  const ids = new Set(failed);
  for (const id of ids) {
    state.context.brokers.delete(id);
    state.context.shuttingDown.delete(id);
  }
  forgetOfflineDirs(state, ids);
  yield* takeReplicasOffline(state, state.context.replicasOn(ids));
}

function forgetOfflineDirs(state: ControllerState, brokers: ReadonlySet<number>): void {
  for (const partition of state.context.partitionsWhere(({ offlineDirs }) => offlineDirs.size > 0))
    for (const broker of brokers) partition.offlineDirs.delete(broker);
}

function decode(state: ControllerState, id: number, data: Buffer | null): BrokerRegistration | undefined {
  try {
    return decodeBrokerRegistration(id, data);
  } catch (thrown) {
    state.log("error", "Ignoring broker with an unreadable registration", { broker: id, error: toError(thrown) });
    return undefined;
  }
}

function hasFinalizedFeatures(state: ControllerState, broker: BrokerRegistration): boolean {
  return [...state.context.finalizedFeatures].every(([name, finalized]) => {
    const supported = broker.features.get(name);
    return supported !== undefined && supported.min <= finalized.min && finalized.max <= supported.max;
  });
}

function sameEndpoints(a: BrokerRegistration, b: BrokerRegistration): boolean {
  return JSON.stringify(a.endpoints) === JSON.stringify(b.endpoints);
}

function sameFeatures(a: BrokerRegistration, b: BrokerRegistration): boolean {
  return JSON.stringify([...a.features]) === JSON.stringify([...b.features]);
}

function idOf(broker: LiveBroker): number {
  return broker.id;
}
