import { isWildcardAddress } from "../../../host/net.ts";
import { isLoopback } from "../../../lib/network/address.ts";
import type { MemberSpec } from "../cluster-file/spec.ts";
import { isBrokerListening, type ServerFacts, type Visit } from "../survey/facts.ts";
import { addressesOf, isOwnHost } from "../survey/names.ts";
import { hasAnyData, storedId } from "./stored-data.ts";

/** Compares the address at which a server was found with those that its own files give it. */

export interface FormerAddresses {
  /** Other names of the address that it has now. */
  readonly formerNames: readonly string[];
  /** The address that its files were written for, if that is another one. */
  readonly movedFrom: string | undefined;
}

export function formerAddresses(visit: Visit): FormerAddresses {
  const { place, facts, aliases = [] } = visit;
  if (facts === undefined || !hasAnyData(facts)) return { formerNames: aliases, movedFrom: undefined };
  const id = storedId(visit);
  const ownEntries = (list: readonly MemberSpec[]): string[] =>
    list.filter((one) => one.id === id && namesOneMachine(one.address)).map(({ address }) => address);
  // A former member keeps its file.
  const usesMemberFile = facts.units.zookeeper.isLoaded || !facts.units.kafka.isLoaded;
  const asMember = ownEntries(usesMemberFile ? (facts.setup.members ?? []) : []);
  const inRoster = ownEntries(facts.roster);
  const isHere = (host: string): boolean =>
    isSameAddress(facts, host, place.address) ||
    (aliases.includes(host) && !bindsOtherInterface(facts, host, place.address));
  // An interrupted move may have changed everything but the broker's file.
  const { connectHosts } = facts.setup;
  const earlier = ownEntries(facts.earlierRosters?.flatMap(({ roster }) => roster) ?? []);
  const lacksOwnMember = usesMemberFile && !connectHosts.some(isHere);
  const asConnectHost = lacksOwnMember ? earlier.filter((host) => connectHosts.includes(host)) : [];

  // The settings count first. A deploy writes the roster before them, and an edit by hand leaves it behind.
  const inSettings = [...asMember, ...unusableListeners(facts), ...asConnectHost].find((host) => !isHere(host));
  const isConfirmed = [...asMember, ...facts.setup.listenerHosts, ...inRoster].some(isHere);
  const names = [...aliases, ...asMember, ...inRoster].filter((host) => host !== place.address && isHere(host));
  return { formerNames: [...new Set(names)], movedFrom: inSettings ?? (isConfirmed ? undefined : inRoster[0]) };
}

/** Whether its files lead to the servers at the former addresses, which may be the originals of a clone. */
export function hasMoved(visit: Visit): boolean {
  return formerAddresses(visit).movedFrom !== undefined;
}

/** Whether an entry in a list of nodes means this server, by its address or by a former name. */
export function isEntryOf(visit: Visit, { id, address }: MemberSpec): boolean {
  if (id !== storedId(visit)) return false;
  return address === visit.place.address || formerAddresses(visit).formerNames.includes(address);
}

function namesOneMachine(host: string): boolean {
  return host !== "" && !isWildcardAddress(host) && !isLoopback(host);
}

function isSameAddress(facts: ServerFacts, former: string, present: string): boolean {
  if (former === present) return true;
  // Every clone has the same loopback addresses.
  const formerIps = addressesOf(facts, former).filter((one) => !isLoopback(one));
  if (formerIps.some((one) => addressesOf(facts, present).includes(one))) return true;
  return facts.setup.memberListensOnAll && formerIps.some((one) => isOwnHost(facts, one));
}

/** Whether the machine has both addresses, and its broker listens only on the former. */
function bindsOtherInterface(facts: ServerFacts, former: string, present: string): boolean {
  const { listenerHosts } = facts.setup;
  return listenerHosts.includes(former) && !listenerHosts.includes(present) && isOwnHost(facts, present) === true;
}

/** A listener may be on another network than the node's address, so it counts only if the broker can't open it. */
function unusableListeners(facts: ServerFacts): string[] {
  if (isBrokerListening(facts)) return [];
  return facts.setup.listenerHosts.filter((host) => namesOneMachine(host) && isOwnHost(facts, host) === false);
}
