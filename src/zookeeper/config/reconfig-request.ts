import { isWildcardAddress } from "../../host/net.ts";
import { formatAddress, isLoopback } from "../../lib/network/address.ts";
import { parseProperties } from "../../lib/java/properties.ts";
import {
  formatEnsemble,
  isEnsembleKey,
  parseMember,
  readEnsemble,
  voters,
  type Ensemble,
  type Member,
} from "./ensemble.ts";

/** Computes the config that a reconfig request asks for. Source: PrepRequestProcessor. */

/** Of a request's three lists together, and of the resulting config, which every election notification carries. */
export const RECONFIG_CHARS_MAX = 32 * 1024;
export const RECONFIG_MEMBERS_MAX = 255;

/** Comma-separated lists. `newMembers` replaces the whole config, and takes precedence. */
export interface MembershipChange {
  readonly joiningServers: string | null;
  readonly leavingServers: string | null;
  readonly newMembers: string | null;
}

/** A host is written into files and messages that members parse, so it must not contain their syntax. */
const HOST = /^[\w.:%-]{1,255}$/;

/** Returns the new config, or the reason why the request is invalid. */
export function changedEnsemble(
  current: Ensemble,
  change: MembershipChange,
  { version, standaloneEnabled }: { readonly version: number; readonly standaloneEnabled: boolean },
): Ensemble | string {
  const { joiningServers, leavingServers, newMembers } = change;
  const chars = [joiningServers, leavingServers, newMembers].reduce((sum, text) => sum + (text?.length ?? 0), 0);
  if (chars > RECONFIG_CHARS_MAX) return `the request is longer than ${RECONFIG_CHARS_MAX} characters`;
  const changed = newMembers === null ? incremental(current, change) : whole(newMembers);
  if (typeof changed === "string") return changed;
  const ensemble = { ...changed, version };
  if (ensemble.members.length > RECONFIG_MEMBERS_MAX) return TOO_MANY;
  const invalid = ensemble.members.find(({ host, clientAddress }) =>
    [host, clientAddress?.host ?? host].some((name) => !HOST.test(name)),
  );
  if (invalid !== undefined) return `server.${invalid.id} has an invalid host name`;
  if (formatEnsemble(ensemble).length > RECONFIG_CHARS_MAX)
    return `the new config is longer than ${RECONFIG_CHARS_MAX} characters`;
  const voting = voters(ensemble).length;
  if (voting === 0) return "the new config has no participant";
  if (voting === 1 && standaloneEnabled) return "a single participant requires standaloneEnabled=false on every member";
  return ensemble;
}

const TOO_MANY = `the new config has more than ${RECONFIG_MEMBERS_MAX} members`;

function whole(text: string): Ensemble | string {
  if (text.includes("\\")) return "the new config must not contain a backslash";
  const properties = parseProperties(text.replaceAll(",", "\n"), "the request");
  if ([...properties.keys()].some((key) => !isEnsembleKey(key) && key !== "version"))
    return "only server.N, group.N and weight.N entries are allowed";
  const { ensemble, problems } = readEnsemble(properties);
  const [problem] = problems;
  return problem === undefined ? ensemble : `${problem.property.key.slice(0, 50)}: ${problem.message}`;
}

function incremental(current: Ensemble, { joiningServers, leavingServers }: MembershipChange): Ensemble | string {
  if (current.groups !== undefined) return "a config with groups can only be replaced as a whole";
  const members = new Map(current.members.map((member) => [member.id, member]));
  for (const leaving of itemsOf(leavingServers)) {
    if (!/^[+-]?\d{1,15}$/.test(leaving)) return "the servers to remove must be ids, separated by commas";
    members.delete(Number(leaving));
  }
  const owners = new Map(
    [...members].flatMap(([id, member]) => addressesOf(member).map((address) => [address, id] as const)),
  );
  for (const joining of itemsOf(joiningServers)) {
    const [, id, line] = /^(?:[^=]*\.)?\+?(\d{1,15})\s*=([^=]*)$/.exec(joining) ?? [];
    if (id === undefined || line === undefined) return "a server to add must be server.N=host:port:port;clientPort";
    const member = parseMember(Number(id), line);
    if (typeof member === "string") return `server.${id}: ${member}`;
    if (member.clientAddress === undefined) return `server.${id} needs a client port: append ;clientPort`;
    const own = addressesOf(member);
    const replaced = members.get(member.id);
    for (const address of replaced === undefined ? [] : addressesOf(replaced)) owners.delete(address);
    const other = own.map((address) => owners.get(address)).find((owner) => owner !== undefined);
    if (other !== undefined) return `server.${id} uses an address of server.${other}`;
    for (const address of own) owners.set(address, member.id);
    members.set(member.id, member);
    if (members.size > RECONFIG_MEMBERS_MAX) return TOO_MANY;
  }
  return { ...current, members: [...members.values()].toSorted((a, b) => a.id - b.id) };
}

function itemsOf(list: string | null): string[] {
  return (list ?? "")
    .split(",")
    .map((item) => item.trim())
    .filter((item) => item !== "");
}

/** Wildcard and loopback addresses mean something different on each machine, so they never conflict. */
function addressesOf({ host, quorumPort, electionPort, clientAddress }: Member): string[] {
  return [{ host, port: quorumPort }, { host, port: electionPort }, ...(clientAddress ? [clientAddress] : [])]
    .filter((address) => !isWildcardAddress(address.host) && !isLoopback(address.host))
    .map((address) => formatAddress(address));
}
