import { formatAddress, formatHost, type Address } from "../../lib/network/address.ts";
import { parseProperties, type Properties, type Property } from "../../lib/java/properties.ts";

/**
 * The members of an ensemble and its quorum rule. Sources:
 * server/quorum/{QuorumPeer,flexible/QuorumMaj,flexible/QuorumHierarchical}.java.
 */
export interface Ensemble {
  /** In ascending order of id. */
  readonly members: readonly Member[];
  /** Hierarchical quorum groups. If undefined, a quorum is a majority of the voters. */
  readonly groups: Groups | undefined;
  /** 0 for a static configuration; otherwise the zxid of the reconfig that created it. */
  readonly version: number;
}

export interface Member {
  readonly id: number;
  readonly host: string;
  readonly quorumPort: number;
  readonly electionPort: number;
  readonly role: "participant" | "observer";
  readonly clientAddress: Address | undefined;
}

/** The voters in each group, and their weights (1 if absent). */
export interface Groups {
  readonly members: ReadonlyMap<number, readonly number[]>;
  readonly weights: ReadonlyMap<number, number>;
}

export function voters(ensemble: Ensemble): readonly Member[] {
  return ensemble.members.filter((member) => member.role === "participant");
}

/**
 * Whether `ids` form a quorum: a majority of the voters or, with groups, a weighted majority within a majority of the
 * groups. Observers and groups of zero weight do not count.
 */
export function isQuorum(ensemble: Ensemble, ids: ReadonlySet<number>): boolean {
  const voting = voters(ensemble);
  const { groups } = ensemble;
  if (groups === undefined) return voting.filter((member) => ids.has(member.id)).length > Math.floor(voting.length / 2);
  const weigh = (members: readonly number[]): number =>
    members.reduce((sum, id) => sum + (groups.weights.get(id) ?? 1), 0);
  const weighted = [...groups.members.values()].filter((members) => weigh(members) > 0);
  const won = weighted.filter((members) => weigh(members.filter((id) => ids.has(id))) > Math.floor(weigh(members) / 2));
  return won.length > Math.floor(weighted.length / 2);
}

const HOST = String.raw`(\[[^\]]+\]|[^:;[\]]*)`;
const PORT = String.raw`(\+?[0-9]+)`;
/** Java's split drops empty parts at the end, so either half may end in separators. */
const SERVER_LINE = new RegExp(`^${HOST}:${PORT}:${PORT}(?::([a-zA-Z]+))?:*(?:;(?:${HOST}:)?${PORT}:*)?;*$`);

/**
 * Parses `host:quorumPort:electionPort[:role][;[clientHost:]clientPort]`, with IPv6 addresses in brackets. An empty
 * host is this machine. Returns an error message if the text is invalid.
 */
export function parseMember(id: number, text: string): Member | string {
  const match = SERVER_LINE.exec(text.trim());
  if (match === null)
    return "expected host:port:port, optionally followed by :participant or :observer and by ;clientHost:clientPort or ;clientPort";
  const [, host = "", quorum, election, roleText = "participant", clientHost = "0.0.0.0", clientPort] = match;
  const role = roleText.toLowerCase();
  if (role !== "participant" && role !== "observer")
    return `invalid role ${roleText}: expected participant or observer`;
  const member: Member = {
    id,
    host: hostOf(host),
    quorumPort: Number(quorum),
    electionPort: Number(election),
    role,
    clientAddress: clientPort === undefined ? undefined : { host: hostOf(clientHost), port: Number(clientPort) },
  };
  if (Math.max(member.quorumPort, member.electionPort, member.clientAddress?.port ?? 0) > 65_535)
    return "ports must be at most 65535";
  if (member.quorumPort === member.electionPort) return "the quorum port and the election port must differ";
  return member;
}

function hostOf(text: string): string {
  return text.replace(/^\[(.*)\]$/, "$1") || "localhost";
}

export function formatMember(member: Member): string {
  const { clientAddress } = member;
  const client = clientAddress === undefined ? "" : `;${formatAddress(clientAddress)}`;
  return `${formatHost(member.host)}:${member.quorumPort}:${member.electionPort}:${member.role}${client}`;
}

/**
 * Formats the text that members exchange and store in /zookeeper/config: one line per member, group and weight, then
 * the version without a trailing newline. `readEnsemble` reads it back once it is parsed as properties.
 */
export function formatEnsemble(ensemble: Ensemble): string {
  const lines = ensemble.members.map((member) => `server.${member.id}=${formatMember(member)}\n`);
  if (ensemble.groups !== undefined) {
    for (const [group, members] of ensemble.groups.members) lines.push(`group.${group}=${members.join(":")}\n`);
    for (const { id } of voters(ensemble)) lines.push(`weight.${id}=${ensemble.groups.weights.get(id) ?? 1}\n`);
  }
  return `${lines.join("")}version=${ensemble.version.toString(16)}`;
}

/** Reads the text of `formatEnsemble`. Returns undefined if it is invalid or has no voter. */
export function parseEnsemble(text: string): Ensemble | undefined {
  if (text.includes("\\")) return undefined;
  const { ensemble, problems } = readEnsemble(parseProperties(text, "the ensemble's config"));
  return problems.length === 0 && voters(ensemble).length > 0 ? ensemble : undefined;
}

export interface EnsembleReading {
  readonly ensemble: Ensemble;
  readonly problems: readonly { readonly property: Property; readonly message: string }[];
}

/** Whether a key describes the ensemble rather than this member. */
export function isEnsembleKey(key: string): boolean {
  return /^(server|group|weight)\./.test(key);
}

/** Reads the `server.N`, `group.N`, `weight.N` and `version` entries of `properties` and ignores the rest. */
export function readEnsemble(properties: Properties): EnsembleReading {
  const problems: { property: Property; message: string }[] = [];
  const members: Member[] = [];
  const grouped = new Map<number, number[]>();
  const weights = new Map<number, number>();
  let version = 0;
  for (const property of properties.values()) {
    const fault = (message: string): number => problems.push({ property, message });
    if (property.key === "version") {
      version = Number.parseInt(property.value, 16);
      if (!/^[0-9a-fA-F]{1,16}$/.test(property.value) || !Number.isSafeInteger(version))
        fault("expected a hexadecimal number");
    }
    if (!isEnsembleKey(property.key)) continue;
    const [kind = "", number = ""] = property.key.split(/\.(.*)/s);
    const id = Number(number);
    const value = property.value.trim();
    if (!/^\+?[0-9]{1,15}$/.test(number)) {
      fault(`expected a whole number after ${kind}.`);
    } else if (kind === "server") {
      const member = parseMember(id, value);
      if (typeof member === "string") fault(member);
      else if (members.some((other) => other.id === id)) fault(`another line also defines server ${id}: remove one`);
      else members.push(member);
    } else if (kind === "group") {
      if (/^\+?[0-9]{1,15}(:\+?[0-9]{1,15})*:*$/.test(value))
        grouped.set(
          id,
          value
            .replace(/(?<!:):+$/, "")
            .split(":")
            .map(Number),
        );
      else fault("expected server ids separated by colons");
    } else if (/^\+?[0-9]{1,9}$/.test(value)) {
      weights.set(id, Number(value));
    } else {
      fault("expected a whole number");
    }
  }
  members.sort((a, b) => a.id - b.id);
  if (grouped.size === 0 && weights.size === 0) return { ensemble: { members, groups: undefined, version }, problems };
  const counts = new Map<number, number>();
  for (const id of [...grouped.values()].flat()) counts.set(id, (counts.get(id) ?? 0) + 1);
  for (const property of properties.values()) {
    const group = /^group\.\+?([0-9]+)$/.exec(property.key);
    const duplicates = group === null ? [] : (grouped.get(Number(group[1])) ?? []).filter((id) => counts.get(id) !== 1);
    if (duplicates.length > 0)
      problems.push({ property, message: `${[...new Set(duplicates)].join(", ")} is in more than one group` });
    const server = /^server\.\+?([0-9]+)$/.exec(property.key);
    const member = members.find(({ id }) => server !== null && id === Number(server[1]));
    if (member?.role === "participant" && !counts.has(member.id))
      problems.push({
        property,
        message: "is not in any group; when groups or weights are configured, every voter must be in a group",
      });
  }
  return { ensemble: { members, groups: { members: grouped, weights }, version }, problems };
}
