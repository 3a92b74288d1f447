import { must } from "../../lib/assert.ts";
import { textBytes } from "../../lib/bytes/heap-bytes.ts";
import type { AclEntry } from "../protocol/records.ts";
import { aclKey, OPEN_ACL } from "./acl.ts";

/**
 * An interned, reference-counted ACL. Ids are sequential and never reused, so the ids that a snapshot has listed stay
 * valid while it is being written. Source: ReferenceCountedACLCache.
 */
export interface Acl {
  readonly id: number;
  readonly entries: readonly AclEntry[];
}

const OPEN_ID = -1;
/** world:anyone with all permissions. Never listed in a snapshot. */
export const OPEN: Acl = { id: OPEN_ID, entries: OPEN_ACL };
/** Placeholder for an id that a snapshot uses without listing. Only the superuser has access until replay fixes it. */
export const UNKNOWN_ACL: readonly AclEntry[] = [{ perms: 0, id: OPEN_ACL[0]?.id ?? { scheme: null, id: null } }];

interface Counted extends Acl {
  readonly key: string;
  uses: number;
}

function bytesOf({ key, entries }: Pick<Counted, "key" | "entries">): number {
  return entries.reduce((sum, { id }) => sum + 150 + textBytes(id.id), 200 + textBytes(key));
}

export class AclTable {
  readonly #byKey = new Map<string, Counted>();
  readonly #byId = new Map<number, Counted>();
  #lastId = 0;
  /** An estimate of the table's memory. */
  bytes = 0;

  get size(): number {
    return this.#byKey.size;
  }

  /** Returns the shared ACL for these entries and increments its reference count. Null means the open ACL. */
  intern(entries: readonly AclEntry[] | null): Acl {
    if (entries === null || isOpen(entries)) return OPEN;
    const key = aclKey(entries);
    const known = this.#byKey.get(key) ?? this.#add(this.#lastId + 1, key, entries);
    known.uses += 1;
    return known;
  }

  /** By how much `bytes` would grow if a znode got these entries, in place of the ACL that it has. */
  growth(entries: readonly AclEntry[], replaced: Acl = OPEN): number {
    if (isOpen(entries)) return 0;
    const key = aclKey(entries);
    if (this.#byKey.has(key)) return 0;
    const before = this.#byId.get(replaced.id);
    return bytesOf({ key, entries }) - (before?.uses === 1 ? bytesOf(before) : 0);
  }

  release(acl: Acl): void {
    if (acl.id === OPEN_ID) return;
    const counted = must(this.#byId.get(acl.id), `ACL ${acl.id}`);
    counted.uses -= 1;
    if (counted.uses > 0) return;
    this.bytes -= bytesOf(counted);
    this.#byId.delete(counted.id);
    this.#byKey.delete(counted.key);
  }

  /** All ACLs except the open one. */
  list(): Acl[] {
    return [...this.#byId.values()];
  }

  #add(id: number, key: string, entries: readonly AclEntry[]): Counted {
    const counted = { id, entries, key, uses: 0 };
    this.bytes += bytesOf(counted);
    this.#byKey.set(key, counted);
    this.#byId.set(id, counted);
    this.#lastId = id;
    return counted;
  }
}

function isOpen(entries: readonly AclEntry[]): boolean {
  const only = entries[0];
  return (
    entries.length === 1 &&
    only !== undefined &&
    only.perms === OPEN_ACL[0]?.perms &&
    only.id.scheme === "world" &&
    only.id.id === "anyone"
  );
}
