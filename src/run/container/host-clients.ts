import { BlockList, isIPv6 } from "node:net";
import type { RequestContext, Route } from "../../kafka/network/request.ts";
import { describeCluster } from "../../kafka/protocol/messages/describe-cluster.ts";
import { findCoordinator } from "../../kafka/protocol/messages/find-coordinator.ts";
import { metadata } from "../../kafka/protocol/messages/metadata.ts";
import { isLoopback } from "../../lib/network/address.ts";
import { HOST_LISTENER } from "./listeners.ts";

export interface Network {
  /** The container's addresses, such as 172.18.0.2/16. */
  readonly addresses: readonly string[];
  readonly gateways: readonly string[];
  /** Whether a connection from the container's own address is one that a rootless engine forwards from the host. */
  isForwarded(clientPort: number): boolean;
}

/** Tells connections through a published port from those of other containers, by their source address. */
export function hostClientTest(network: Network): (address: string, port: number) => boolean {
  const [own, gateways, subnets] = [new BlockList(), new BlockList(), new BlockList()];
  for (const cidr of network.addresses) {
    const [address = "", prefix] = cidr.split("/");
    own.addAddress(address, familyOf(address));
    subnets.addSubnet(address, Number(prefix), familyOf(address));
  }
  for (const gateway of network.gateways) gateways.addAddress(gateway, familyOf(gateway));
  return (address, port) => {
    const family = familyOf(address);
    if (isLoopback(address) || own.check(address, family)) return network.isForwarded(port);
    return gateways.check(address, family) || !subnets.check(address, family);
  };
}

function familyOf(address: string): "ipv4" | "ipv6" {
  return isIPv6(address) ? "ipv6" : "ipv4";
}

const WITH_ADDRESSES: ReadonlySet<unknown> = new Set([metadata, findCoordinator, describeCluster]);

/** Gives the host's clients of `listenerName` the brokers' addresses for HOST_LISTENER. */
export function withHostAddresses(
  routes: readonly Route[],
  listenerName: string,
  isHostClient: (address: string, port: number) => boolean,
): Route[] {
  const seenBy = (context: RequestContext): RequestContext => {
    const port = Number(/:(\d+)-\d+$/.exec(context.connectionId)?.[1]);
    const isFromHost = context.listenerName === listenerName && isHostClient(context.clientHost, port);
    return isFromHost ? { ...context, listenerName: HOST_LISTENER } : context;
  };
  return routes.map((route) =>
    WITH_ADDRESSES.has(route.api)
      ? { ...route, handle: (request, context) => route.handle(request, seenBy(context)) }
      : route,
  );
}
