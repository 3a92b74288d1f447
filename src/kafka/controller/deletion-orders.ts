import { must } from "../../lib/assert.ts";
import { GROUP_METADATA_TOPIC } from "../protocol/internal-topics.ts";
import {
  decodeOrderTakers,
  DELETION_ORDERS_MAX,
  deletionOrderPath,
  encodeDeletionOrder,
  encodeOrderTakers,
  readDeletionOrders,
  type DeletionOrder,
} from "../znodes/deletion-orders.ts";
import { readTopicIdentities } from "../znodes/operations.ts";
import { paths } from "../znodes/paths.ts";
import { create, getData, listChildren, sendOne, setData, ZkCode, type Step } from "../znodes/requests.ts";
import { replicaState, type ControllerContext, type LiveBroker } from "./context.ts";
import { partitionsMax } from "./create-topics.ts";
import type { ControllerState } from "./state.ts";
import { fencedGroupedWrites, fencedRemove, fencedWrites } from "./zookeeper.ts";

/** Stores the deletions that absent brokers miss, so that none waits for them. See docs/internals/replication.md. */

/** Beyond this many ids, a deletion waits again for those that started longest ago. */
const ORDER_TAKERS_MAX = 1000;

/** Whether a deletion leaves an order for this broker, instead of waiting for it. */
export function getsOrder(context: ControllerContext, broker: number): boolean {
  return !context.isLive(broker) && context.orderTakers.has(broker);
}

/** Runs at failover, once the live brokers are known. Returns what `noteOrderTakers` does. */
export function* loadOrderTakers(state: ControllerState): Step<number[]> {
  const { context } = state;
  const stored = decodeOrderTakers((yield* sendOne(getData(paths.deletions))).data);
  // Under a controller in between, a broker may have run as Apache Kafka.
  if (stored?.controllerEpoch === context.epoch - 1) for (const id of stored.brokers) context.orderTakers.add(id);
  const swapped = updateTakers(context, context.brokers.values());
  if (context.orderTakers.size + swapped.length > 0) yield* recordTakers(state);
  return swapped;
}

/** Call before these registrations are acted on. Returns the brokers that took orders until now, and no longer do. */
export function* noteOrderTakers(state: ControllerState, registered: readonly LiveBroker[]): Step<number[]> {
  const { context } = state;
  const isNews = registered.some(
    ({ id, takesDeletionOrders = false }) => takesDeletionOrders !== context.orderTakers.has(id),
  );
  const swapped = updateTakers(context, registered);
  if (isNews) yield* recordTakers(state);
  return swapped;
}

function updateTakers({ orderTakers, forwardedOrders }: ControllerContext, registered: Iterable<LiveBroker>): number[] {
  const swapped: number[] = [];
  for (const { id, takesDeletionOrders } of registered) {
    forwardedOrders.delete(id);
    const tookOrders = orderTakers.delete(id);
    if (takesDeletionOrders) orderTakers.add(id);
    else if (tookOrders) swapped.push(id);
  }
  for (const id of [...orderTakers].slice(0, -ORDER_TAKERS_MAX)) orderTakers.delete(id);
  return swapped;
}

/** If ZooKeeper refuses the write, the next controller trusts no list, or the one before a broker's swap. */
function* recordTakers(state: ControllerState): Step<void> {
  const data = encodeOrderTakers({ controllerEpoch: state.context.epoch, brokers: [...state.context.orderTakers] });
  const [reply] = yield* fencedWrites(state, [setData(paths.deletions, data)]);
  if (reply?.code === ZkCode.NO_NODE) yield* fencedWrites(state, [create(paths.deletions, data)]);
}

/** Call before the topics' znodes are removed, while their replicas still have their states. */
export function* storeDeletionOrders(state: ControllerState, topics: readonly string[]): Step<void> {
  const { context } = state;
  const offsets = context.partitionsOf(GROUP_METADATA_TOPIC).filter((partition) => context.leaderless.has(partition));
  const offsetsEpochs = new Map(offsets.map(({ index, highestEpoch }) => [index, highestEpoch]));
  const keepOffsets = offsets.flatMap(({ assignment }) => assignment.replicas).filter((id) => getsOrder(context, id));
  const missed = new Map<number, string[]>();
  for (const topic of topics) {
    const keepLogs = context.replicasOf(topic).filter((replica) => replicaState(replica) !== "deletionSuccessful");
    for (const id of new Set([...keepLogs.map(({ broker }) => broker), ...keepOffsets]))
      missed.getOrInsert(id, []).push(topic);
  }
  if (missed.size === 0) return;
  const identities = yield* readTopicIdentities(topics);
  for (const [broker, names] of missed) {
    const orders = names.flatMap((topic): DeletionOrder | [] => {
      const identity = identities.get(topic);
      const partitions = context.partitionsOf(topic).length;
      return identity === undefined ? [] : { topic, identity, partitions, offsetsEpochs };
    });
    yield* store(state, broker, orders);
  }
}

function* store(state: ControllerState, broker: number, orders: readonly DeletionOrder[]): Step<void> {
  const stored = (yield* listChildren(paths.deletionsOf(broker))).length;
  if (stored === 0)
    yield* fencedWrites(state, [create(paths.deletions, null), create(paths.deletionsOf(broker), null)]);
  const writes = orders
    .slice(0, Math.max(0, DELETION_ORDERS_MAX - stored))
    .map((order) => create(deletionOrderPath(broker, order), encodeDeletionOrder(order)));
  const replies = yield* fencedGroupedWrites(state, writes);
  const isStored = (index: number): boolean =>
    replies[index]?.code === ZkCode.OK || replies[index]?.code === ZkCode.NODE_EXISTS;
  const left = orders.filter((_, index) => !isStored(index)).map(({ topic }) => topic);
  if (left.length > 0)
    state.log("warn", "Failed to store a deletion for a broker that is down; it will set the topic's logs aside", {
      broker,
      topics: left,
      reason:
        stored + orders.length > DELETION_ORDERS_MAX ? `it has ${DELETION_ORDERS_MAX} orders` : "ZooKeeper refused",
    });
}

/**
 * Sends their orders as StopReplica to brokers that have come back as another program. Call before they get any role. It is
 * never repeated, because a later log of that name is the new topic's.
 */
export function* forwardOrders(state: ControllerState, brokers: readonly number[]): Step<void> {
  for (const broker of brokers) {
    const { znodes, orders } = yield* readDeletionOrders(broker);
    const current = yield* readTopicIdentities(orders.map(({ topic }) => topic));
    const counts = new Map<string, number>();
    for (const { topic, identity, partitions } of orders)
      if (current.get(topic)?.topic !== identity.topic)
        counts.set(topic, Math.max(counts.get(topic) ?? 0, Math.min(partitions, partitionsMax)));
    if (counts.size === 0) {
      yield* fencedRemove(state, znodes);
      continue;
    }
    state.log("info", "Telling a broker to delete the topics that it has missed", {
      broker,
      topics: [...counts.keys()],
    });
    state.batch.sendDeletion(broker, counts);
    state.context.forwardedOrders.set(broker, znodes);
  }
}

/** Call when a broker has carried out a StopReplica request. That of `forwardOrders` is the first of its registration. */
export function* removeForwardedOrders(state: ControllerState, broker: number): Step<void> {
  const { forwardedOrders } = state.context;
  if (!forwardedOrders.has(broker)) return;
  yield* fencedRemove(state, must(forwardedOrders.get(broker), "orders"));
  forwardedOrders.delete(broker);
}
