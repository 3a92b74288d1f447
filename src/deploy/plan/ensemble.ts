import { membersOf, type ClusterSpec, type MemberSpec } from "../cluster-file/spec.ts";
import { hasData, isSameNode, type Survey, type Visit } from "../survey/facts.ts";
import { isAmong } from "./member-change.ts";

/** Works out the running ensemble from the members' files, which differ while it is changing. */

export interface DeployedEnsemble {
  /** The list that is furthest from the cluster file's. */
  readonly members: readonly MemberSpec[];
  /** The ids whose entries differ between the members' lists: a change that an earlier run has begun. */
  readonly changing: readonly number[];
  /** The members whose files have this list. */
  readonly holdersOf: (list: readonly MemberSpec[]) => MemberSpec[];
}

/** The listed server that a departed node is under another name, if any. */
export function renamedTo({ servers }: Survey, { place, facts }: Visit): Visit | undefined {
  return servers.find((one) => one.place.id === place.id && facts !== undefined && one.facts?.bootId === facts.bootId);
}

/** The departed nodes that are servers of their own. */
export function leavers(survey: Survey): Visit[] {
  return survey.departed.filter((visit) => renamedTo(survey, visit) === undefined);
}

export function differingIds(a: readonly MemberSpec[], b: readonly MemberSpec[]): number[] {
  const only = (these: readonly MemberSpec[], those: readonly MemberSpec[]): number[] =>
    these.filter((one) => !those.some((other) => isSameNode(one, other))).map(({ id }) => id);
  return [...new Set([...only(a, b), ...only(b, a)])].toSorted((x, y) => x - y);
}

/** Whether any broker has joined a cluster. Before that, there is nothing to keep safe. */
export function isEstablished({ servers, departed, isRecovered }: Survey): boolean {
  if (isRecovered === true) return false;
  return [...servers, ...departed].some(({ facts }) => facts !== undefined && hasData(facts, "kafka"));
}

export function ensembleOf(spec: ClusterSpec, survey: Survey): DeployedEnsemble {
  const wanted = membersOf(spec);
  if (wanted.length === 0 || !isEstablished(survey)) return { members: wanted, changing: [], holdersOf: () => [] };
  const currentName = (member: MemberSpec): MemberSpec => {
    const old = survey.departed.find(({ place }) => isSameNode(place, member));
    const { id, address } = (old && renamedTo(survey, old))?.place ?? member;
    return { id, address: address === "0.0.0.0" ? (wanted.find((one) => one.id === id)?.address ?? address) : address };
  };
  const filesOf = (visits: readonly Visit[], hasUnit: boolean) =>
    visits.flatMap(({ place, facts }) => {
      const listed = facts?.setup.members;
      if (facts === undefined || listed === undefined || !hasData(facts, "zookeeper")) return [];
      // A former member keeps its file, so files without a unit count only after `destroy`.
      const counts = hasUnit ? facts.units.zookeeper.isLoaded : !facts.units.kafka.isLoaded;
      return counts ? [{ place, list: (listed.length === 0 ? [place] : listed).map(currentName) }] : [];
    });
  const [staying, leaving] = [filesOf(survey.servers, true), filesOf(survey.departed, true)];
  const destroyed = filesOf(survey.servers, false);
  const files =
    [
      [...staying, ...leaving.filter(({ place }) => staying.some(({ list }) => isAmong(list, place)))],
      leaving,
      destroyed.filter(({ place }) => isAmong(wanted, place)),
      destroyed,
    ].find((found) => found.length > 0) ?? [];
  const distance = (list: readonly MemberSpec[]): number => differingIds(list, wanted).length;
  const [members = wanted] = files.map(({ list }) => list).toSorted((a, b) => distance(b) - distance(a));
  return {
    members,
    changing: [...new Set(files.flatMap(({ list }) => differingIds(list, members)))],
    holdersOf: (other) => files.filter(({ list }) => differingIds(list, other).length === 0).map(({ place }) => place),
  };
}
