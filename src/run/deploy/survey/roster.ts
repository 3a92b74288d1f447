import type { Place } from "../remote/fleet.ts";

/** The list of nodes that a deploy leaves on each server, and the lists that it has replaced. */

export const EARLIER_ROSTERS_MAX = 50;

export interface EarlierRoster {
  /** In ISO 8601. */
  readonly replacedAt: string;
  readonly roster: readonly Place[];
}

export function rosterText(places: readonly Place[]): string {
  return places.map(({ id, address, sshHost }) => `${id} ${address} ${sshHost}\n`).join("");
}

export function parseRoster(text: string): Place[] {
  return Array.from(text.matchAll(/^(\d+) (\S+) (\S+)$/gm), ([, id, address = "", sshHost = ""]) => ({
    id: Number(id),
    address,
    sshHost,
  }));
}

/** Each line has a time, and then a roster with commas for its line ends. The oldest comes first. */
export function parseEarlierRosters(text: string): EarlierRoster[] {
  return Array.from(text.matchAll(/^([\dT:-]+Z) (.+)$/gm), ([, replacedAt = "", entries = ""]) => ({
    replacedAt,
    roster: parseRoster(entries.replaceAll(",", "\n")),
  }));
}
