import { must } from "../../lib/assert.ts";
import { errorCode } from "../../lib/error.ts";
import { patternKey, type AclPattern } from "../protocol/acls.ts";
import {
  createAclPaths,
  isValidPath,
  listAclPatterns,
  readAcls,
  type KnownAcls,
  type StoredAcls,
} from "./acl-operations.ts";
import { ACL_CHANGE_PREFIX, ACL_CHANGE_ROOTS, aclPath, decodeAclChange } from "./acl.ts";
import { getData, listChildren, remove, sendAll, type Step, type ZkReply } from "./requests.ts";

/** A broker removes a notification this long after it first saw it. */
const EXPIRY_MS = 15 * 60_000;

export interface AclsRead {
  /** If true, `stored` holds every pattern that has ACLs. Otherwise it holds those that have changed. */
  readonly isComplete: boolean;
  readonly stored: readonly StoredAcls[];
}

/**
 * Follows the ACL change notifications for one broker. Each read sets the watches on their parents.
 * Source: ZkNodeChangeNotificationListener.scala.
 */
export class AclChangeReader {
  /** When each notification was first seen, by path. */
  #seen = new Map<string, number>();
  readonly #known: KnownAcls | undefined;

  constructor(known?: KnownAcls) {
    this.#known = known;
  }

  /** `alsoIn`: see `removeAcls`. */
  *readAll(nowMs: number, alsoIn: readonly AclPattern[]): Step<AclsRead> {
    yield* createAclPaths();
    // Listed first, so that a change during the load leaves a notification that counts as new.
    const notifications = yield* listNotifications();
    const stored = yield* readAcls(distinct([...(yield* listAclPatterns()), ...alsoIn]), this.#known);
    yield* this.#remember(notifications, nowMs);
    return { isComplete: true, stored };
  }

  /** Returns undefined if a notification is unreadable, so that any pattern may have changed. */
  *readChanged(nowMs: number): Step<AclsRead | undefined> {
    const notifications = yield* listNotifications();
    const unseen = notifications.filter((path) => !this.#seen.has(path));
    const replies = yield* sendAll(unseen.map((path) => getData(path)));
    const patterns = unseen.flatMap((path, index) => patternIn(path, must(replies[index], "reply")) ?? []);
    if (patterns.length < unseen.length) return undefined;
    const stored = yield* readAcls(distinct(patterns));
    yield* this.#remember(notifications, nowMs);
    return { isComplete: false, stored };
  }

  *#remember(notifications: readonly string[], nowMs: number): Step<void> {
    const seen = new Map(notifications.map((path) => [path, this.#seen.get(path) ?? nowMs]));
    yield* sendAll([...seen].flatMap(([path, seenMs]) => (nowMs - seenMs > EXPIRY_MS ? [remove(path)] : [])));
    this.#seen = seen;
  }
}

function* listNotifications(): Step<string[]> {
  const paths: string[] = [];
  for (const root of Object.values(ACL_CHANGE_ROOTS))
    for (const name of yield* listChildren(root, true))
      if (name.startsWith(ACL_CHANGE_PREFIX)) paths.push(`${root}/${name}`);
  return paths;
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

function distinct(patterns: readonly AclPattern[]): AclPattern[] {
  return [...new Map(patterns.map((pattern) => [patternKey(pattern), pattern])).values()];
}
