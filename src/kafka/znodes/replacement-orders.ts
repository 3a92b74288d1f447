import { must } from "../../lib/assert.ts";
import {
  decodeOrder,
  encodeOrder,
  orderPath,
  ORDERS_PATH,
  type ReplacementOrder,
} from "../../lib/network/replacement-order.ts";
import { writeOrCreate } from "./operations.ts";
import {
  expectCode,
  getChildren,
  getData,
  remove,
  sendAfterSync,
  sendAll,
  sendOne,
  ZkCode,
  type Step,
} from "./requests.ts";

/** The hosts that have an order. The sync keeps a member that lags from showing one that was withdrawn. */
function* orderedHosts(among: readonly string[]): Step<string[]> {
  const list = getChildren(ORDERS_PATH);
  const [reply] = yield* sendAfterSync([list]);
  const { children } = expectCode(list, must(reply, "reply"), ZkCode.NO_NODE);
  return children.filter((name) => among.some((host) => host.toLowerCase() === name));
}

/** The orders against these hosts. */
export function* readOrders(hosts: readonly string[]): Step<ReplacementOrder[]> {
  const found = yield* orderedHosts(hosts);
  const replies = yield* sendAll(found.map((host) => getData(orderPath(host))));
  return found.flatMap((host, index) => decodeOrder(host, replies[index]?.data ?? null) ?? []);
}

export function* writeOrder(order: ReplacementOrder): Step<void> {
  yield* writeOrCreate(orderPath(order.host), encodeOrder(order));
}

/** Returns those of the hosts that had an order. */
export function* withdrawOrders(hosts: readonly string[]): Step<string[]> {
  const found = yield* orderedHosts(hosts);
  for (const host of found) {
    const removal = remove(orderPath(host));
    expectCode(removal, yield* sendOne(removal), ZkCode.NO_NODE);
  }
  return found;
}
