import { formatAddress, type Address } from "../../lib/network/address.ts";
import type { SecurityProtocol } from "./security-protocol.ts";

/**
 * A listener's address, in configs, znodes and responses. In a config, an empty host is the machine's host name and
 * port 0 is any free port. Source: core/src/main/scala/kafka/cluster/EndPoint.scala.
 */
export interface Endpoint extends Address {
  /** Upper case. */
  readonly listenerName: string;
  readonly securityProtocol: SecurityProtocol;
}

export function formatEndpoint(endpoint: Omit<Endpoint, "securityProtocol">): string {
  return `${endpoint.listenerName}://${formatAddress(endpoint)}`;
}
