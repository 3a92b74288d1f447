import { withdrawOrders, writeOrder } from "../../../kafka/znodes/replacement-orders.ts";
import { ZooKeeperSession } from "../../../kafka/znodes/zookeeper-session.ts";
import { isOperational, toError } from "../../../lib/error.ts";
import type { ReplacementOrder } from "../../../lib/network/replacement-order.ts";
import { memberState } from "../../../zookeeper/client/four-letter-word.ts";
import { membersOf, type ClusterSpec } from "../cluster-file/spec.ts";
import { brokerSettings, listenersOf } from "../node-files/settings.ts";
import type { Update } from "../plan/steps.ts";
import { withEnsemble } from "../security/znodes.ts";
import type { Reach } from "../survey/reach.ts";

/** The orders in ZooKeeper that keep replaced servers out. See docs/internals/replication.md. */

const MEMBER_MS_MAX = 3000;

export interface OrderChanges {
  readonly give: readonly ReplacementOrder[];
  /** Hosts. */
  readonly withdraw: readonly string[];
}

export type Settlement =
  | { readonly kind: "done"; readonly hasWithdrawn: boolean }
  | { readonly kind: "no-quorum" }
  | { readonly kind: "failed"; readonly reason: string };

/** No order may name a host of the cluster file. That includes an old address that the new server advertises. */
export function orderChanges(spec: ClusterSpec, { place, replaces = [] }: Update): OrderChanges {
  const listed = spec.nodes.flatMap((node) => {
    const settings = brokerSettings(spec, node, membersOf(spec));
    const endpoints = [...listenersOf(settings), ...listenersOf(settings, "advertised.listeners")];
    return [node.address, ...endpoints.map(({ host }) => host)];
  });
  const withdraw = [...new Set(listed.map((host) => host.toLowerCase()))];
  const former = replaces.map((host) => host.toLowerCase()).filter((host) => !withdraw.includes(host));
  return { give: former.map((host) => ({ host, id: place.id, by: place.address })), withdraw };
}

/** A failure is a value, because the deployer may lack the login for an adopted cluster's ZooKeeper. */
export async function settleOrders(reach: Reach, update: Update): Promise<Settlement> {
  const { spec } = reach;
  if (spec.kraft !== undefined || update.start.length === 0) return { kind: "done", hasWithdrawn: false };
  const member = await servingMember(reach);
  if (member === undefined) return { kind: "no-quorum" };
  const { give, withdraw } = orderChanges(spec, update);
  const nodes = spec.nodes.map((node) => ({ ...node, isMember: node.address === member }));
  let hasWithdrawn = false;
  try {
    // Members do not know the brokers' chroot.
    for (const chroot of new Set([spec.paths.chroot, ""])) {
      const through = { ...reach, spec: { ...spec, nodes, paths: { ...spec.paths, chroot } } };
      const withdrawn = await withEnsemble(through, async (client) => {
        const session = new ZooKeeperSession(client);
        const hosts = await session.run(withdrawOrders(withdraw));
        for (const order of give) await session.run(writeOrder(order));
        return hosts;
      });
      hasWithdrawn ||= withdrawn.length > 0;
    }
    return { kind: "done", hasWithdrawn };
  } catch (error) {
    if (!isOperational(error)) throw error;
    return { kind: "failed", reason: toError(error).message };
  }
}

/** The address of the first listed member that responds as part of a quorum. It does not wait for silent ones. */
function servingMember({ host, spec, access }: Reach): Promise<string | undefined> {
  return new Promise((resolve, reject) => {
    const asked = membersOf(spec).map(async ({ address }) => {
      const at = { host: address, port: spec.ports.zookeeper };
      if ((await memberState(host, at, MEMBER_MS_MAX, access?.zookeeper)).kind === "serving") resolve(address);
    });
    Promise.all(asked).then(() => resolve(undefined), reject);
  });
}
