import type { Admin } from "../../admin/admin.ts";
import type { ListedGroup } from "../../kafka/client/admin/group-admin.ts";

export interface GroupPageQuery {
  /** A part of the id, in any case. */
  readonly search?: string | undefined;
  readonly offset?: number | undefined;
  readonly limit?: number | undefined;
}

export interface GroupPage {
  readonly groups: readonly ListedGroup[];
  /** How many groups there are, how many of them have members, and how many the search finds. */
  readonly counts: { readonly all: number; readonly active: number; readonly matching: number };
}

/** Kafka's protocol can only list all groups. A long list is reused for a time that grows with what it cost. */
const REUSED_FROM_GROUPS = 5000;
const REUSE_MS_PER_GROUP = 0.5;
const REUSE_MS_MAX = 60_000;

/** By client, because ACLs decide what each may see. */
const listings = new WeakMap<Admin["client"], { readonly groups: readonly ListedGroup[]; readonly untilMs: number }>();

export async function recentGroups({ client, groups: admin }: Admin): Promise<readonly ListedGroup[]> {
  const { clock } = client.host;
  const known = listings.get(client);
  if (known !== undefined && clock.monotonicMs() < known.untilMs) return known.groups;
  listings.delete(client);
  const groups = await admin.list();
  const untilMs = clock.monotonicMs() + Math.min(REUSE_MS_MAX, groups.length * REUSE_MS_PER_GROUP);
  if (groups.length >= REUSED_FROM_GROUPS) listings.set(client, { groups, untilMs });
  return groups;
}

/** Returns whether there was a list to forget. */
export function forgetGroups({ client }: Admin): boolean {
  return listings.delete(client);
}

/** Sorted by id. With a limit, groups with members come first, so that abandoned ones cannot displace them. */
export async function groupPage(admin: Admin, { search = "", offset = 0, limit }: GroupPageQuery): Promise<GroupPage> {
  const all = await (limit === undefined ? admin.groups.list() : recentGroups(admin));
  const active = all.filter(({ state }) => state !== "Empty");
  const ordered = limit === undefined ? all : active.concat(all.filter(({ state }) => state === "Empty"));
  const wanted = search.trim().toLowerCase();
  const matching = wanted === "" ? ordered : ordered.filter(({ groupId }) => groupId.toLowerCase().includes(wanted));
  return {
    groups: matching.slice(offset, offset + (limit ?? Infinity)),
    counts: { all: all.length, active: active.length, matching: matching.length },
  };
}
