import { must } from "../../lib/assert.ts";
import { batchesOf, sumOf } from "../../lib/collections/lists.ts";
import { errorCode } from "../../lib/error.ts";
import type { AclPattern } from "../protocol/acls.ts";
import {
  createAclPaths,
  distinctPatterns,
  isValidPath,
  listAclPatterns,
  readAcls,
  type KnownAcls,
  type StoredAcls,
} from "./acl-operations.ts";
import { ACL_CHANGE_PREFIX, ACL_CHANGE_ROOTS, aclPath, decodeAclChange } from "./acl.ts";
import { listUnknown, removeExpired, restMsAfter } from "./change-listing.ts";
import { ZNODES_AT_ONCE } from "./batches.ts";
import { getData, sendAll, type Step, type ZkReply } from "./requests.ts";

export interface AclsRead {
  /** If true, `stored` holds every pattern that has ACLs. Otherwise it holds those that have changed. */
  readonly isComplete: boolean;
  readonly stored: readonly StoredAcls[];
}

interface Notification {
  readonly root: string;
  readonly name: string;
}

/**
 * Follows the ACL change notifications for one broker. Each read sets the watches on their parents.
 * Source: ZkNodeChangeNotificationListener.scala.
 */
export class AclChangeReader {
  /** For each parent: when each of its notifications was first seen, by name. That time counts for the expiry. */
  readonly #seen = new Map(Object.values(ACL_CHANGE_ROOTS).map((root) => [root, new Map<string, number>()]));
  readonly #known: KnownAcls | undefined;

  constructor(known?: KnownAcls) {
    this.#known = known;
  }

  /** How long to wait before the next read that no request waits for. */
  get restMs(): number {
    return restMsAfter(sumOf([...this.#seen.values()], ({ size }) => size));
  }

  /** `alsoIn`: see `removeAcls`. */
  *readAll(nowMs: number, alsoIn: readonly AclPattern[]): Step<AclsRead> {
    yield* createAclPaths();
    // Listed first, so that a change during the load leaves a notification that counts as new.
    const unseen = yield* this.#listUnseen();
    const stored = yield* readAcls(distinctPatterns([...(yield* listAclPatterns()), ...alsoIn]), this.#known);
    yield* this.#remember(unseen, nowMs);
    return { isComplete: true, stored };
  }

  /** Returns undefined if a notification is unreadable, so that any pattern may have changed. */
  *readChanged(nowMs: number): Step<AclsRead | undefined> {
    const unseen = yield* this.#listUnseen();
    const patterns: AclPattern[] = [];
    for (const batch of batchesOf(unseen, ZNODES_AT_ONCE)) {
      const paths = batch.map(({ root, name }) => `${root}/${name}`);
      const replies = yield* sendAll(paths.map((path) => getData(path)));
      for (const [index, path] of paths.entries()) {
        const pattern = patternIn(path, must(replies[index], "reply"));
        if (pattern === undefined) return undefined;
        patterns.push(pattern);
      }
    }
    const stored = yield* readAcls(distinctPatterns(patterns));
    yield* this.#remember(unseen, nowMs);
    return { isComplete: false, stored };
  }

  *#listUnseen(): Step<Notification[]> {
    const unseen: Notification[] = [];
    for (const [root, seen] of this.#seen)
      for (const name of yield* listUnknown(root, seen))
        if (name.startsWith(ACL_CHANGE_PREFIX)) unseen.push({ root, name });
    return unseen;
  }

  *#remember(notifications: readonly Notification[], nowMs: number): Step<void> {
    for (const [root, seen] of this.#seen) yield* removeExpired(root, seen, nowMs);
    for (const { root, name } of notifications) this.#seen.get(root)?.set(name, nowMs);
  }
}

function patternIn(path: string, { data }: ZkReply): AclPattern | undefined {
  try {
    const pattern = decodeAclChange(path, data);
    return isValidPath(aclPath(pattern)) ? pattern : undefined;
  } catch (error) {
    if (errorCode(error) !== "ERR_ZNODE") throw error;
    return undefined;
  }
}
