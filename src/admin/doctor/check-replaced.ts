import { problem, type Finding } from "../finding.ts";
import { isUp, type ClusterFacts, type MemberFacts } from "../health/facts.ts";
import type { Replacement } from "../health/target.ts";
import { firstBrokerOf } from "../../lib/network/racks.ts";
import {
  orderAgainst,
  RETIRE_COMMAND,
  withdrawCommand,
  type ReplacementOrder,
} from "../../lib/network/replacement-order.ts";
import type { Facts, NodeFacts } from "./facts.ts";

/** The order that keeps this node's broker out, unless it runs all the same. */
function orderOn({ broker }: NodeFacts, cluster: ClusterFacts | undefined): ReplacementOrder | undefined {
  const { id, listeners = [], advertised = [] } = broker?.settings ?? {};
  if (id === undefined || cluster === undefined) return undefined;
  const hosts = [...listeners, ...advertised].map(({ address }) => address.host);
  const holder = cluster.brokers.find((one) => one.id === id && isUp(one))?.advertised?.address.host;
  return holder !== undefined && hosts.includes(holder) ? undefined : orderAgainst(cluster.orders ?? [], id, hosts);
}

export function checkKeptOut({ nodes, cluster }: Facts): Finding[] {
  return nodes.flatMap((node) => {
    const order = orderOn(node, cluster);
    if (order === undefined) return [];
    const withdraw = withdrawCommand(order, node.broker?.settings?.zookeeperConnect ?? "");
    return problem(
      "server-replaced",
      `odradek deploy has replaced this server (${order.host}) with ${order.by}, so its broker stays out.`,
      `To give it its id back, list it in the cluster file and deploy, or stop ${order.by} and run "${withdraw}". ` +
        "Otherwise retire it, which leaves its disks as they are:",
      RETIRE_COMMAND,
    );
  });
}

/** For the other checks, which would advise starting or emptying what an order keeps out. */
export function withoutKeptOut(facts: Facts): Facts {
  const { nodes, cluster } = facts;
  if (cluster?.orders === undefined || cluster.orders.length === 0) return facts;
  const { orders, ensemble, members } = cluster;
  const isKeptOut = ({ address, state }: MemberFacts): boolean =>
    state.kind !== "serving" &&
    orders.some(({ host }) => host === address.host.toLowerCase()) &&
    !ensemble.some(({ host }) => host === address.host);
  return {
    ...facts,
    nodes: nodes.filter((node) => orderOn(node, cluster) === undefined),
    cluster: { ...cluster, members: members.filter((member) => !isKeptOut(member)) },
  };
}

export interface RunningBrokers {
  readonly registered: readonly { readonly id: number; readonly address: string }[];
  /** Whether a broker serves there. One that waits for its id does not. */
  serves(address: string): boolean;
}

/** Names the replaced servers that have their broker's id again. Apache's brokers and our earlier ones do not stay out. */
export function checkReturned(replacements: readonly Replacement[], brokers: RunningBrokers): Finding[] {
  return replacements.flatMap(({ id, former, present }) => {
    const holder = brokers.registered.find((one) => firstBrokerOf(one.id) === id && one.address === former);
    // If the present server serves too, the former address may have moved to it, and be what it advertises.
    if (holder === undefined || brokers.serves(present)) return [];
    return problem(
      "replaced-server-runs",
      `The server at ${former} was replaced by ${present}, but runs as broker ${holder.id} again, with its old data.`,
      `Retire it, so that ${present} can have the id. Records that only ${former} has stay on its disk. As root on ${former}:`,
      RETIRE_COMMAND,
    );
  });
}

/** For `status`. */
export function replacedLines(
  { brokers, bootstrap }: ClusterFacts,
  replacements: readonly Replacement[] = [],
): string[] {
  const registered = brokers
    .filter(isUp)
    .flatMap(({ id, advertised }) => (advertised === undefined ? [] : { id, address: advertised.address.host }));
  const serves = (host: string): boolean =>
    bootstrap.some(({ address, error }) => address.host === host && error === undefined);
  return checkReturned(replacements, { registered, serves }).map(({ message, fix, commands }) =>
    [message, fix, ...commands].join(" "),
  );
}
