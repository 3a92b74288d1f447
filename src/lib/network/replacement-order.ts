import { shellWord } from "../text/shell-word.ts";
import { firstBrokerOf } from "./racks.ts";

/** The record in ZooKeeper that `odradek deploy` has given a node another server. Brokers, members and tools read it. */
export interface ReplacementOrder {
  /** The replaced server, in lower case. It is also the znode's name. */
  readonly host: string;
  /** The node's id, which is that of its first broker. */
  readonly id: number;
  /** The new server. */
  readonly by: string;
}

/** Brokers read it below their chroot, and members at the root. */
export const ORDERS_PATH = "/replaced-servers";

export const RETIRE_COMMAND = "systemctl disable --now kafka zookeeper";

export function orderPath(host: string): string {
  return `${ORDERS_PATH}/${host.toLowerCase()}`;
}

export function encodeOrder({ id, by }: ReplacementOrder): Buffer {
  return Buffer.from(JSON.stringify({ version: 1, id, by }));
}

/** A malformed znode is no order. */
export function decodeOrder(host: string, data: Buffer | null): ReplacementOrder | undefined {
  let value: unknown;
  try {
    value = JSON.parse(data?.toString() ?? "");
  } catch {
    return undefined;
  }
  if (typeof value !== "object" || value === null || !("id" in value) || !("by" in value)) return undefined;
  const { id, by } = value;
  return typeof id === "number" && typeof by === "string" ? { host: host.toLowerCase(), id, by } : undefined;
}

/** The order that keeps a broker out. `hosts` are those of its bound and its advertised listeners. */
export function orderAgainst(
  orders: readonly ReplacementOrder[],
  brokerId: number,
  hosts: readonly string[],
): ReplacementOrder | undefined {
  const isOwn = (host: string): boolean => hosts.some((own) => own.toLowerCase() === host.toLowerCase());
  return orders.find(({ host, id, by }) => id === firstBrokerOf(brokerId) && isOwn(host) && !isOwn(by));
}

/** `connect` is a ZooKeeper connect string. */
export function withdrawCommand({ host }: ReplacementOrder, connect: string): string {
  return `odradek zk --zookeeper ${shellWord(connect)} delete ${shellWord(orderPath(host))}`;
}

/** The message of a server that obeys an order. `role` is such as "broker 3". */
export function orderText(order: ReplacementOrder, role: string, connect: string): string {
  return (
    `the server at ${order.by} has replaced this one (${order.host}) as ${role}, by order of odradek deploy. ` +
    `To retire this server, disable its services: "${RETIRE_COMMAND}". To give it the id back, list it in the cluster ` +
    `file and deploy. Without deploy, stop the other server, run "${withdrawCommand(order, connect)}", and start ` +
    "this one. See docs/operate/servers-and-disks.md#the-old-server-comes-back"
  );
}
