import { minOf } from "../../../lib/collections/lists.ts";
import type { ClusterSpec, HostSpec } from "./spec.ts";

/** The defaults that follow from the hosts' racks. */

export const TWO_ROOM_REPLICAS = 4;

type Candidate = Pick<HostSpec, "id" | "rack" | "votes">;

export function hasSeveralRacks(hosts: readonly Pick<HostSpec, "rack">[]): boolean {
  return new Set(hosts.flatMap(({ rack }) => rack ?? [])).size > 1;
}

/** Whether the brokers are in two racks, each of which has the hosts for two replicas. */
export function hasTwoRooms(hosts: readonly Pick<HostSpec, "rack" | "brokers">[]): boolean {
  const withBrokers = hosts.filter(({ brokers }) => brokers > 0);
  const rooms = [...Map.groupBy(withBrokers, ({ rack = "" }) => rack).values()];
  return rooms.length === 2 && rooms.every(({ length }) => length >= TWO_ROOM_REPLICAS / 2);
}

/** Whether racks are meant to hold several replicas of a partition. Odradek then tells a rack's hosts apart by the brokers' ids. */
export function hasTwoRoomReplicas({ nodes, replicas = 0 }: ClusterSpec): boolean {
  return replicas >= TWO_ROOM_REPLICAS && hasTwoRooms(nodes);
}

/**
 * The hosts that run a member, or with KRaft a controller. A seat that the file leaves open goes to a host that has one
 * already, then to the rack with the fewest, and then to the first in the file. Any state on the way from `presentIds` to
 * the result has the same result, so an interrupted deploy keeps its goal.
 */
export function chooseVoters<Host extends Candidate>(
  hosts: readonly Host[],
  presentIds: readonly number[] = [],
): Host[] {
  // Two members tolerate no more failures than one, and four no more than three.
  const seats = hosts.length >= 3 ? 3 : 1;
  const chosen = hosts.filter(({ votes }) => votes === true);
  const seatsInRack = ({ rack }: Host): number => chosen.filter((one) => one.rack === rack).length;
  while (chosen.length < seats) {
    const open = hosts.filter((host) => host.votes === undefined && !chosen.includes(host));
    const present = open.filter(({ id }) => presentIds.includes(id));
    const candidates = present.length > 0 ? present : open;
    const fewest = minOf(candidates.map(seatsInRack));
    const next = candidates.find((host) => seatsInRack(host) === fewest);
    if (next === undefined) break;
    chosen.push(next);
  }
  return chosen;
}

export function withVoters(
  hosts: readonly Omit<HostSpec, "isMember" | "isController">[],
  { usesKraft, presentIds }: { readonly usesKraft: boolean; readonly presentIds?: readonly number[] },
): HostSpec[] {
  const voters = chooseVoters(hosts, presentIds);
  return hosts.map((host) => ({
    ...host,
    isMember: voters.includes(host) && !usesKraft,
    isController: voters.includes(host) && usesKraft,
  }));
}
