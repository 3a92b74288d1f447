import { must } from "../../lib/assert.ts";
import { errorCode } from "../../lib/error.ts";
import { decodeJson, encodeJson } from "./json.ts";
import { readInBatches } from "./operations.ts";
import { paths } from "./paths.ts";
import { expectCode, getChildren, getData, sendAfterSync, ZkCode, type Step } from "./requests.ts";

/**
 * /brokers/deletions, which is Odradek's own: the deletions of topics that brokers have missed. Each order is at
 * ID/TOPIC@CREATION. See docs/internals/replication.md.
 */

/** For each broker. */
export const DELETION_ORDERS_MAX = 1000;

export interface DeletionOrder {
  readonly topic: string;
  /** As in `readTopicIdentities`. */
  readonly identity: { readonly cluster: string; readonly topic: string };
  readonly partitions: number;
  /** The leader epochs of the partitions of __consumer_offsets that had no leader, and so kept the topic's offsets. */
  readonly offsetsEpochs: ReadonlyMap<number, number>;
}

/** The brokers whose last registration said that they take orders. */
export interface OrderTakers {
  /** Of the controller that wrote this. */
  readonly controllerEpoch: number;
  readonly brokers: readonly number[];
}

export function deletionOrderPath(broker: number, { topic, identity }: DeletionOrder): string {
  return `${paths.deletionsOf(broker)}/${topic}@${identity.topic}`;
}

/** The topic in the name of an order's znode. */
export function topicOfOrder(name: string): string {
  return name.replace(/@.*/, "");
}

export function encodeDeletionOrder({ topic, identity, partitions, offsetsEpochs }: DeletionOrder): Buffer {
  return encodeJson({
    version: 1,
    topic,
    cluster_created: identity.cluster,
    topic_created: identity.topic,
    partitions,
    offsets_epochs: Object.fromEntries(offsetsEpochs),
  });
}

/** Throws ERR_ZNODE. */
function decodeDeletionOrder(path: string, data: Buffer | null): DeletionOrder {
  const json = decodeJson(path, data);
  const epochs = json.object("offsets_epochs");
  return {
    topic: json.text("topic"),
    identity: { cluster: json.text("cluster_created"), topic: json.text("topic_created") },
    partitions: json.int("partitions"),
    offsetsEpochs: new Map(epochs.keys().map((partition) => [Number(partition), epochs.int(partition)])),
  };
}

export function encodeOrderTakers({ controllerEpoch, brokers }: OrderTakers): Buffer {
  return encodeJson({ version: 1, controller_epoch: controllerEpoch, brokers });
}

/** Undefined if the data is missing or malformed. */
export function decodeOrderTakers(data: Buffer | null): OrderTakers | undefined {
  return unlessMalformed(() => {
    const json = decodeJson(paths.deletions, data);
    return { controllerEpoch: json.int("controller_epoch"), brokers: json.ints("brokers") };
  });
}

/** The paths of all the broker's orders, and those orders that are well formed. */
export function* readDeletionOrders(broker: number): Step<{ znodes: string[]; orders: DeletionOrder[] }> {
  const list = getChildren(paths.deletionsOf(broker));
  const [listed] = yield* sendAfterSync([list]);
  const { children } = expectCode(list, must(listed, "reply"), ZkCode.NO_NODE);
  const znodes = children.map((name) => `${paths.deletionsOf(broker)}/${name}`);
  const replies = yield* readInBatches(znodes.map((path) => getData(path)));
  const orders = znodes.flatMap(
    (path, index) => unlessMalformed(() => decodeDeletionOrder(path, must(replies[index], "reply").data)) ?? [],
  );
  return { znodes, orders };
}

function unlessMalformed<T>(decode: () => T): T | undefined {
  try {
    return decode();
  } catch (error) {
    if (errorCode(error) !== "ERR_ZNODE") throw error;
    return undefined;
  }
}
