import { isIP, SocketAddress } from "node:net";
import { isLoopback } from "../../../lib/network/address.ts";
import { isHost } from "../cluster-file/schema.ts";
import { ask, textOf } from "../remote/ask.ts";
import { bash, lines, type Script } from "../remote/script.ts";
import type { Ssh } from "../remote/ssh.ts";
import type { ServerFacts } from "./facts.ts";

/** Reads a server's IP addresses, and what host names mean on it. It connects to none of them. */

const LOOKUP_SECONDS_MAX = 3;
/** The services' user may have written the files that name them. */
const NAMES_MAX = 2000;

export type NameFacts = Pick<ServerFacts, "ownAddresses" | "addressesByName" | "resolved">;

/** `certified` are the hosts that get certificates, for which an IP address's name matters too. */
export async function surveyNames(
  ssh: Ssh,
  hosts: readonly string[],
  certified: readonly string[],
): Promise<NameFacts> {
  const names = [...new Set(hosts)].filter((host) => isIP(host) === 0 && isHost(host)).slice(0, NAMES_MAX);
  const lookUp = (host: string): Script =>
    bash`say ${host} timeout ${LOOKUP_SECONDS_MAX} getent ${isIP(host) === 0 ? "ahosts" : "hosts"} ${host} &`;
  const answers = await ask(
    ssh,
    lines([
      bash`say /ipv4 grep -B 1 '/32 host LOCAL' /proc/net/fib_trie; say /ipv6 cat /proc/net/if_inet6`,
      ...[...new Set([...names, ...certified])].map(lookUp),
      bash`wait`,
    ]),
    { quietMs: LOOKUP_SECONDS_MAX * 1000 },
  );
  const found = (host: string): string[] =>
    Array.from((textOf(answers, host) ?? "").matchAll(/^(\S+) +(\S+)/gm), ([, address = "", name = ""]) =>
      isIP(host) === 0 ? address : name,
    );
  const aliases = (host: string): string[] => found(host).filter((alias) => isHost(alias) && !isLoopback(alias));
  return {
    ownAddresses: ownAddressesIn(textOf(answers, "/ipv4"), textOf(answers, "/ipv6")),
    addressesByName: new Map(names.map((name) => [name, [...new Set(found(name))]])),
    resolved: new Map(certified.map((host) => [host, aliases(host)])),
  };
}

export function ownAddressesIn(localRoutes: string | undefined, ipv6Interfaces = ""): string[] | undefined {
  if (localRoutes === undefined) return undefined;
  const ipv4 = localRoutes.match(/(?<=-- )[\d.]+$/gm) ?? [];
  const ipv6 = (ipv6Interfaces.match(/^[\da-f]{32}/gm) ?? []).map((hex) => canonical(hex.replace(/.{4}(?!$)/g, "$&:")));
  return [...new Set([...ipv4, ...ipv6])];
}

/** The IP addresses that a host has on this server. A name that does not resolve stands for itself. */
export function addressesOf({ addressesByName }: NameFacts, host: string): readonly string[] {
  const found = addressesByName?.get(host) ?? [];
  return found.length > 0 ? found : [canonical(host)];
}

/** Whether a host is one of the server's own addresses. Undefined if those are unknown. */
export function isOwnHost(facts: NameFacts, host: string): boolean | undefined {
  const { ownAddresses } = facts;
  return ownAddresses && addressesOf(facts, host).some((one) => isLoopback(one) || ownAddresses.includes(one));
}

function canonical(host: string): string {
  return isIP(host) === 6 ? new SocketAddress({ address: host, family: "ipv6" }).address : host.toLowerCase();
}
