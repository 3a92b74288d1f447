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

/**
 * The hosts to ask the KDC for, until it knows one. Each is looked up only when its turn comes, because a name server may be silent.
 * Java's choice is not the first, since a KDC may know it although the server has only the key of the lenient one.
 */
export function* principalHosts(target: Target, names: NameService, completes: boolean): Generator<string> {
  const choices = [
    () => lenientChoice(target, names),
    () => javaChoice(target, names, completes),
    // All servers behind one name may share the principal of the first.
    () => lenientChoice({ ...target, address: undefined }, names),
  ];
  const asked = new Set<string>();
  for (const choose of choices) {
    const host = choose();
    if (!asked.has(host)) yield host;
    asked.add(host);
  }
}

/** `completes` is `dns_canonicalize_hostname` of krb5.conf. */
export function javaChoice(target: Target, names: NameService, completes: boolean): string {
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

/** Believes any reverse record, and always completes a name without a dot. Set-ups of releases up to 0.10.0 rely on this. */
function lenientChoice(target: Target, names: NameService): string {
  const given = target.host.toLowerCase().replace(/\.$/, "");
  if (!isReplaced(target) && given.includes(".")) return given;
  const address = serversAddress(target, names.addressesOf(target.host));
  const canonical = (address === undefined ? undefined : names.nameOf(address))?.toLowerCase() ?? given;
  return isReplaced(target) || isLongerForm(canonical, given) ? canonical : given;
}
