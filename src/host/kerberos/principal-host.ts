import { isIP } from "node:net";
import type { KerberosTarget } from "../kerberos.ts";

/**
 * How Java gets from a configured name to the host in a server's principal. MIT's own choice depends on settings that Java
 * ignores. Sources: SaslChannelBuilder (Kafka), SaslServerPrincipal (ZooKeeper), PrincipalName and InetAddress (JDK 17).
 */

export interface NameService {
  /** In the resolver's order, and empty for an unknown name. An address resolves to itself. */
  addressesOf(host: string): readonly string[];
  /** The reverse record. */
  nameOf(address: string): string | undefined;
}

type Target = Omit<KerberosTarget, "service">;

/** `completes` is `dns_canonicalize_hostname` of krb5.conf. */
export function principalHost(target: Target, names: NameService, completes: boolean): string {
  const named = applicationsChoice(target, names);
  return (completes ? completed(named, names).replace(/\.$/, "") : named).toLowerCase();
}

/** For `client.dns.lookup=resolve_canonical_bootstrap_servers_only`. */
export function canonicalNames(host: string, names: NameService): string[] {
  return [...new Set(javaAddresses(host, names).map((address) => confirmedName(address, names) ?? address))];
}

/** The name that Kafka or ZooKeeper gives to Java's library. */
function applicationsChoice(target: Target, names: NameService): string {
  if (!isReplaced(target)) return target.host;
  const address = serversAddress(target, javaAddresses(target.host, names));
  if (address === undefined) return target.host;
  return confirmedName(address, names) ?? (isIP(target.host) === 0 ? target.host : javaText(address));
}

/** A connection through a tunnel or a redirect has an address that says nothing about the server. */
function serversAddress(target: Target, addresses: readonly string[]): string | undefined {
  return addresses.find((one) => one === target.address) ?? addresses[0];
}

function isReplaced({ host, canonicalizes }: Target): boolean {
  return canonicalizes === "any" || (canonicalizes === "address" && isIP(host) !== 0);
}

/** Java's library takes the canonical name only if it is a longer form of the given one. */
function completed(host: string, names: NameService): string {
  const [address] = javaAddresses(host, names);
  const canonical = address === undefined ? undefined : confirmedName(address, names);
  return canonical !== undefined && isLongerForm(canonical, host) ? canonical : host;
}

function isLongerForm(name: string, host: string): boolean {
  return name.toLowerCase().startsWith(`${host.toLowerCase()}.`);
}

/** Java believes a reverse record only if its name resolves to the same address. */
function confirmedName(address: string, names: NameService): string | undefined {
  const name = names.nameOf(address);
  return name !== undefined && names.addressesOf(name).includes(address) ? name : undefined;
}

function javaAddresses(host: string, names: NameService): string[] {
  return names.addressesOf(host).toSorted((a, b) => isIP(a) - isIP(b));
}

/** Java writes all eight groups of an IPv6 address. */
function javaText(address: string): string {
  if (!address.includes("::")) return address;
  const [head = [], tail = []] = address.split("::").map((half) => half.split(":").filter((group) => group !== ""));
  return [...head, ...Array<string>(8 - head.length - tail.length).fill("0"), ...tail].join(":");
}
