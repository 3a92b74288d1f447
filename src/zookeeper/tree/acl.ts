import { createHash } from "node:crypto";
import { ErrorCode } from "../protocol/errors.ts";
import { ACL_ENTRIES_MAX, ACL_ID_CHARS_MAX } from "../protocol/limits.ts";
import { Perms } from "../protocol/op-codes.ts";
import type { AclEntry, Id } from "../protocol/records.ts";

/** Access control. Sources: PrepRequestProcessor.checkACL and fixupACL, server/auth/*AuthenticationProvider. */

export interface AuthProvider {
  /** Whether the `auth` scheme in an ACL expands to a connection's ids of this scheme. */
  readonly authenticated: boolean;
  /** Whether `id` is valid in an ACL entry. */
  accepts(id: string): boolean;
  matches(held: string, wanted: string): boolean;
  /** The user name that whoAmI returns. */
  userName(held: string): string;
}

export interface AclPolicy {
  /** `zookeeper.skipACL`. */
  readonly skipAcl: boolean;
  readonly providers: ReadonlyMap<string, AuthProvider>;
}

export const WORLD: Id = { scheme: "world", id: "anyone" };
export const OPEN_ACL: readonly AclEntry[] = [{ perms: Perms.all, id: WORLD }];
export const READ_ONLY_ACL: readonly AclEntry[] = [{ perms: Perms.read, id: WORLD }];

function isWorld(id: Id): boolean {
  return id.scheme === WORLD.scheme && id.id === WORLD.id;
}

/** Fewer comparisons than this are cheaper than a lookup. */
const REMEMBERED_COMPARISONS_MIN = 16;
/**
 * The permissions that a list of ids has under an ACL, since a multi may ask thousands of times. Neither list is ever
 * mutated.
 */
const remembered = new WeakMap<readonly Id[], WeakMap<readonly AclEntry[], number>>();

export function permits(policy: AclPolicy, acl: readonly AclEntry[], perm: number, held: readonly Id[]): boolean {
  if (policy.skipAcl || acl.length === 0) return true;
  if (acl.length * held.length < REMEMBERED_COMPARISONS_MIN) return (granted(policy, acl, held) & perm) !== 0;
  const byAcl = remembered.get(held) ?? new WeakMap<readonly AclEntry[], number>();
  const perms = byAcl.get(acl) ?? granted(policy, acl, held);
  remembered.set(held, byAcl.set(acl, perms));
  return (perms & perm) !== 0;
}

function granted(policy: AclPolicy, acl: readonly AclEntry[], held: readonly Id[]): number {
  if (held.some((own) => own.scheme === "super")) return Perms.all;
  let all = 0;
  for (const { perms, id } of acl)
    if ((perms & ~all) !== 0 && (isWorld(id) || matchesAny(policy, id, held))) all |= perms;
  return all;
}

function matchesAny(policy: AclPolicy, wanted: Id, held: readonly Id[]): boolean {
  const provider = wanted.scheme === null ? undefined : policy.providers.get(wanted.scheme);
  const { id } = wanted;
  return (
    provider !== undefined &&
    id !== null &&
    held.some((own) => own.scheme === wanted.scheme && own.id !== null && provider.matches(own.id, id))
  );
}

/**
 * Limits how far `auth` may expand in one request. Without a limit, a small multi from a connection with many ids could
 * become a transaction of gigabytes.
 */
export class AclExpansion {
  #charsLeft = 128 * 1024;

  /** Returns false once the limit is exceeded. */
  take(id: Id): boolean {
    this.#charsLeft -= (id.scheme?.length ?? 0) + (id.id?.length ?? 0) + 1;
    return this.#charsLeft >= 0;
  }
}

/** Returns the ACL to store, with duplicates dropped and `auth` expanded to the held ids, or an error code. */
export function fixAcl(
  policy: AclPolicy,
  held: readonly Id[],
  requested: readonly AclEntry[],
  expansion: AclExpansion,
): readonly AclEntry[] | ErrorCode {
  if (requested.length > ACL_ENTRIES_MAX || requested.some(({ id }) => (id.id?.length ?? 0) > ACL_ID_CHARS_MAX))
    return ErrorCode.invalidACL;
  const fixed: AclEntry[] = [];
  for (const entry of dropDuplicates(requested)) {
    const { scheme, id } = entry.id;
    if (scheme === null) return ErrorCode.invalidACL;
    if (isWorld(entry.id)) fixed.push(entry);
    else if (scheme === "auth") {
      const own = held.filter(
        (candidate) => candidate.scheme !== null && policy.providers.get(candidate.scheme)?.authenticated === true,
      );
      if (own.length === 0 || !own.every((heldId) => expansion.take(heldId))) return ErrorCode.invalidACL;
      for (const heldId of own) fixed.push({ perms: entry.perms, id: heldId });
    } else {
      if (id === null || policy.providers.get(scheme)?.accepts(id) !== true) return ErrorCode.invalidACL;
      fixed.push(entry);
    }
  }
  // Invalid UTF-8 decodes to U+FFFD, which would be stored as three bytes each and would never match an id.
  const readable = fixed.every(({ id }) => id.id?.includes("\uFFFD") !== true);
  return fixed.length > 0 && fixed.length <= ACL_ENTRIES_MAX && readable ? fixed : ErrorCode.invalidACL;
}

function dropDuplicates(entries: readonly AclEntry[]): readonly AclEntry[] {
  if (entries.length < 2) return entries;
  return [...new Map(entries.map((entry) => [aclKey([entry]), entry])).values()];
}

/** Equal for equal ACLs. A long one is hashed here, because V8 would hash only its length. */
export function aclKey(entries: readonly AclEntry[]): string {
  const text = JSON.stringify(entries.map(({ perms, id }) => [perms, id.scheme, id.id]));
  return text.length <= ACL_ID_CHARS_MAX ? text : createHash("sha256").update(text).digest("base64");
}

/** `user:base64(sha1("user:password"))`. */
export function digestOf(userAndPassword: string): string {
  const user = userAndPassword.split(":", 1)[0] ?? "";
  return `${user}:${createHash("sha1").update(userAndPassword).digest("base64")}`;
}

/** Masks digests, as getACL does for clients without the admin permission. */
export function hideDigests(acl: readonly AclEntry[]): AclEntry[] {
  return acl.map((entry) =>
    entry.id.scheme === "digest"
      ? { perms: entry.perms, id: { scheme: "digest", id: entry.id.id?.replace(/:.*/, ":x") ?? null } }
      : entry,
  );
}

export const digestProvider: AuthProvider = {
  authenticated: true,
  accepts: (id) => /^[^:]*:[^:]+:*$/.test(id),
  matches: (held, wanted) => held === wanted,
  userName: (held) => held.split(":", 1)[0] ?? "",
};

/** IPv4 addresses, with or without `/bits`. */
export const ipProvider: AuthProvider = {
  authenticated: false,
  accepts: (id) => parseNetwork(id) !== undefined,
  matches: (held, wanted) => {
    const network = parseNetwork(wanted);
    const address = parseIpv4(held);
    if (network === undefined || address === undefined) return false;
    const mask = network.bits === 0 ? 0 : -1 << (32 - network.bits);
    return (network.address & mask) === (address & mask);
  },
  userName: (held) => held,
};

/** The schemes that need no configuration. */
export const BUILT_IN_PROVIDERS: ReadonlyMap<string, AuthProvider> = new Map([
  ["ip", ipProvider],
  ["digest", digestProvider],
]);

const WHOLE_NUMBER = /^\+?\d+$/;

function parseNetwork(text: string): { address: number; bits: number } | undefined {
  const slash = text.indexOf("/");
  const address = parseIpv4(slash < 0 ? text : text.slice(0, slash));
  const bitsText = slash < 0 ? "32" : text.slice(slash + 1);
  if (address === undefined || !WHOLE_NUMBER.test(bitsText) || Number(bitsText) > 32) return undefined;
  return { address, bits: Number(bitsText) };
}

function parseIpv4(text: string): number | undefined {
  const parts = text.split(".");
  if (parts.length !== 4 || !parts.every((part) => WHOLE_NUMBER.test(part) && Number(part) <= 255)) return undefined;
  return parts.reduce((value, part) => (value << 8) | Number(part), 0);
}
