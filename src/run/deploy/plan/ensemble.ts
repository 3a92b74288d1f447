import { membersOf, type ClusterSpec, type MemberSpec } from "../cluster-file/spec.ts";
import { isEntryOf } from "../identity/addresses.ts";
import { haveAllMoved, isCurrent } from "../identity/identify.ts";
import { hasData, hasZnodes } from "../identity/stored-data.ts";
import { isSameNode, type SiteFacts, type Visit } from "../survey/facts.ts";
import { isAmong } from "./member-change.ts";

/** Works out the running ensemble from the members' files, which differ while it is changing. */

export interface DeployedEnsemble {
  /** The list that is furthest from the cluster file's. */
  readonly members: readonly MemberSpec[];
  /** The ids whose entries differ between the members' lists: a change that an earlier run has begun. */
  readonly changing: readonly number[];
  /** The members whose files have this list. */
  readonly holdersOf: (list: readonly MemberSpec[]) => MemberSpec[];
  /**
   * Set if too many members have moved for a quorum at the former addresses. All nodes then stop, and `members` has the
   * new addresses. It lacks those that are `leftBehind`, which nothing may connect to.
   */
  readonly relocation?: { readonly leftBehind: readonly MemberSpec[] };
}

export function differingIds(a: readonly MemberSpec[], b: readonly MemberSpec[]): number[] {
  const only = (these: readonly MemberSpec[], those: readonly MemberSpec[]): number[] =>
    these.filter((one) => !those.some((other) => isSameNode(one, other))).map(({ id }) => id);
  return [...new Set([...only(a, b), ...only(b, a)])].toSorted((x, y) => x - y);
}

/** Whether any broker has joined a cluster. Before that, there is nothing to keep safe. */
export function isEstablished({ servers, departed, isRecovered }: SiteFacts): boolean {
  if (isRecovered === true) return false;
  return [...servers, ...departed].some(({ facts }) => facts !== undefined && hasData(facts, "kafka"));
}

export function ensembleOf(spec: ClusterSpec, survey: SiteFacts): DeployedEnsemble {
  const wanted = membersOf(spec);
  if (wanted.length === 0 || !isEstablished(survey)) return { members: wanted, changing: [], holdersOf: () => [] };
  if (haveAllMoved(survey)) return atNewAddresses(spec, survey);
  const inPlace = fromFiles(spec, survey, (member) => {
    const listed = survey.servers.find(({ place }) => place.id === member.id);
    return listed !== undefined && (member.address === "0.0.0.0" || isEntryOf(listed, member)) ? listed.place : member;
  });
  const isUsable = (ensemble: DeployedEnsemble): boolean =>
    ensemble.changing.length <= 1 && hasEnoughData(survey, ensemble);
  if (isUsable(inPlace) || survey.departed.some(({ facts }) => hasZnodes(facts))) return inPlace;
  const relocated = atNewAddresses(spec, survey);
  return isUsable(relocated) ? relocated : inPlace;
}

/** The members that can be reached and have their data. */
export function keepersOf({ servers, departed }: SiteFacts, { members }: DeployedEnsemble): Visit[] {
  return [...servers, ...departed].filter(({ place, facts }) => hasZnodes(facts) && isAmong(members, place));
}

export function sizeOf({ members, relocation }: DeployedEnsemble): number {
  return members.length + (relocation?.leftBehind.length ?? 0);
}

/** Fewer members may have missed a write, and empty ones could outvote them. */
export function hasEnoughData(survey: SiteFacts, ensemble: DeployedEnsemble): boolean {
  return 2 * keepersOf(survey, ensemble).length >= sizeOf(ensemble);
}

function atNewAddresses(spec: ClusterSpec, survey: SiteFacts): DeployedEnsemble {
  const listedAs = ({ id }: MemberSpec): MemberSpec | undefined => spec.nodes.find((node) => node.id === id);
  const ensemble = fromFiles(spec, survey, (member) => listedAs(member) ?? member);
  const leftBehind = ensemble.members.filter((member) => listedAs(member) === undefined);
  const members = ensemble.members.filter((member) => !leftBehind.includes(member));
  return { ...ensemble, members, relocation: { leftBehind } };
}

/** `locate` gives the address that an entry of a member's list has now. */
function fromFiles(spec: ClusterSpec, survey: SiteFacts, locate: (member: MemberSpec) => MemberSpec): DeployedEnsemble {
  const wanted = membersOf(spec);
  const located = (member: MemberSpec): MemberSpec => ({ id: member.id, address: locate(member).address });
  const filesOf = (visits: readonly Visit[], hasUnit: boolean) =>
    visits.flatMap(({ place, facts }) => {
      const listed = facts?.setup.members;
      if (facts === undefined || listed === undefined || !hasData(facts, "zookeeper")) return [];
      // A former member keeps its file, so files without a unit count only after `destroy`.
      const counts = hasUnit ? facts.units.zookeeper.isLoaded : !facts.units.kafka.isLoaded;
      return counts ? [{ place, list: (listed.length === 0 ? [place] : listed).map(located) }] : [];
    });
  const current = survey.servers.filter((visit) => isCurrent(survey, visit));
  const [staying, leaving] = [filesOf(current, true), filesOf(survey.departed, true)];
  const destroyed = filesOf(survey.servers, false);
  const files =
    [
      [...staying, ...leaving.filter(({ place }) => staying.some(({ list }) => isAmong(list, place)))],
      leaving,
      filesOf(survey.servers, true),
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
