import { repeated } from "../../lib/repeated.ts";
import type { Endpoint } from "../protocol/endpoint.ts";
import { securityProtocols, type SecurityProtocol } from "../protocol/security-protocol.ts";

export { securityProtocols, type SecurityProtocol };

/** A parsed value, with one message for each problem found. */
export interface Parsed<T> {
  readonly value: T;
  readonly problems: readonly string[];
}

/** `NAME:PROTOCOL,NAME:PROTOCOL`, names in any case. */
export function parseProtocolMap(text: string): Parsed<ReadonlyMap<string, SecurityProtocol>> {
  const map = new Map<string, SecurityProtocol>();
  const problems: string[] = [];
  for (const pair of splitList(text)) {
    const colon = pair.lastIndexOf(":");
    const protocol = securityProtocols.find(
      (known) =>
        known ===
        pair
          .slice(colon + 1)
          .trim()
          .toUpperCase(),
    );
    if (colon < 1 || protocol === undefined)
      problems.push(`${pair} is not NAME:PROTOCOL with a protocol among ${securityProtocols.join(", ")}`);
    else map.set(pair.slice(0, colon).trim().toUpperCase(), protocol);
  }
  return { value: map, problems };
}

/** Parses `NAME://host:port,NAME://[v6]:port`. Names must be unique, and with `distinctPorts` so must nonzero ports. */
export function parseEndpoints(
  text: string,
  protocols: ReadonlyMap<string, SecurityProtocol>,
  options: { readonly distinctPorts: boolean },
): Parsed<readonly Endpoint[]> {
  const endpoints: Endpoint[] = [];
  const problems: string[] = [];
  for (const part of splitList(text)) {
    const match = /^(.*):\/\/\[?([0-9a-zA-Z\-%._:]*)\]?:([0-9]+)$/.exec(part);
    const listenerName = match?.[1]?.toUpperCase() ?? "";
    const port = Number(match?.[3] ?? Number.NaN);
    const securityProtocol = protocols.get(listenerName);
    if (match === null || port > 65_535) problems.push(`${part} is not NAME://host:port`);
    else if (securityProtocol === undefined)
      problems.push(`listener.security.protocol.map has no security protocol for ${listenerName}`);
    else endpoints.push({ listenerName, host: match[2] ?? "", port, securityProtocol });
  }
  for (const name of repeated(endpoints.map((endpoint) => endpoint.listenerName)))
    problems.push(`more than one listener is named ${name}`);
  if (options.distinctPorts) {
    for (const port of repeated(endpoints.map((endpoint) => endpoint.port))) {
      if (port !== 0) problems.push(`more than one listener uses port ${port}`);
    }
  }
  return { value: endpoints, problems };
}

export function splitList(text: string): string[] {
  return text
    .trim()
    .split(",")
    .map((item) => item.trim())
    .filter((item) => item !== "");
}
