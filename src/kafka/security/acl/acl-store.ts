import type { Timer } from "../../../host/clock.ts";
import { Condition } from "../../../host/condition.ts";
import type { Host } from "../../../host/host.ts";
import type { Logger } from "../../../host/log.ts";
import type { Pace } from "../../../host/scheduler/pace.ts";
import type { StateClient } from "../../../host/state-holders.ts";
import type { StateLimit, StatePool } from "../../../host/state-limits.ts";
import { isOperational, OperationalError, toError } from "../../../lib/error.ts";
import type { Steps } from "../../../lib/async/steps.ts";
import type { TaskGroup } from "../../../lib/async/task-group.ts";
import { aclOf, entryKey, patternKey, type Acl, type AclFilter, type AclPattern } from "../../protocol/acls.ts";
import { AclChangeReader, type AclsRead } from "../../znodes/acl-changes.ts";
import {
  addAcls,
  distinctPatterns,
  namesResource,
  patternsNamedBy,
  readAcls,
  removeAclsIn,
  type DeletedAcls,
} from "../../znodes/acl-operations.ts";
import { ACL_CHANGE_ROOTS } from "../../znodes/acl.ts";
import { sendOne, type Step } from "../../znodes/requests.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";
import type { AclAuthorizer } from "./acl-authorizer.ts";
import { aclBytes, type PatternAcls } from "./acl-index.ts";
import { logChange, type Changer } from "../../network/change-log.ts";

const RETRY_MS = 1000;
const [ADDED, REMOVED] = ["Added ACL", "Removed ACL"];

export interface AclStoreOptions {
  readonly host: Pick<Host, "clock" | "timers">;
  readonly statePool: StatePool;
  readonly log: Logger;
  readonly zookeeper: ZooKeeperSession;
  readonly tasks: TaskGroup;
  readonly authorizer: AclAuthorizer;
  /** On the controller, it is told of the changes that this broker has not made. */
  readonly outside?: { readonly isController: boolean; aclChanged(message: string, acl: Acl): void };
}

/**
 * Keeps an authorizer's ACLs equal to those in ZooKeeper, and changes them there. While ZooKeeper is unavailable, the
 * last known ACLs apply. A new session loads them all again, because notifications may have expired meanwhile.
 */
export class AclStore {
  readonly #limit: StateLimit;
  readonly #options: AclStoreOptions;
  readonly #reader = new AclChangeReader((pattern) => this.#options.authorizer.get(pattern)?.entries);
  readonly #outdated: Condition;
  #unlisten: (() => void) | undefined;
  #retry: Timer | undefined;
  #rest: Timer | undefined;
  #restsUntilMs = 0;
  /** Reads run one at a time, so that an older state never replaces a newer one. */
  #lastRead: Promise<unknown> = Promise.resolve();
  /** A read that has not begun, and so will see every change made until now. */
  #nextRead: Promise<void> | undefined;
  /** The keys of the patterns in each change that this broker is making. */
  readonly #changing = new Set<ReadonlySet<string>>();
  #needsAll = true;
  #closed = false;

  constructor(options: AclStoreOptions) {
    this.#options = options;
    this.#limit = options.statePool.add("acls", { bytes: () => options.authorizer.bytes });
    this.#outdated = new Condition(options.host, options.log);
  }

  /** Resolves when all ACLs are loaded. */
  async start(): Promise<void> {
    const roots = Object.values(ACL_CHANGE_ROOTS);
    this.#unlisten = this.#options.zookeeper.listen({
      watch: ({ kind, path }) => {
        if (!roots.includes(path)) return;
        if (kind === "childrenChanged") this.#followAfterRest();
        else this.#follow(true);
      },
      sessionExpired: () => undefined,
      sessionStarted: () => this.#follow(true),
    });
    await this.#refresh();
  }

  close(): void {
    this.#closed = true;
    this.#unlisten?.();
    this.#retry?.cancel();
    this.#rest?.cancel();
    this.#outdated.close();
  }

  find(filter: AclFilter): Steps<PatternAcls[]> {
    return this.#options.authorizer.find(filter);
  }

  /** At the memory limit, new ACLs fail with POLICY_VIOLATION. */
  async add(acls: readonly Acl[], client?: StateClient & Changer): Promise<(Error | undefined)[]> {
    const isNew = (acl: Acl): boolean => !this.#options.authorizer.has(acl);
    const added = acls.filter(isNew);
    const [first] = added;
    if (first === undefined) return this.#add(acls, client);
    const entry = { key: JSON.stringify(first), bytes: aclBytes(added), exists: () => !isNew(first) };
    if (this.#limit.admits(client, "new", entry)) return this.#add(acls, client);
    const refusal = new OperationalError("POLICY_VIOLATION", this.#limit.refusal);
    return acls.map((acl) => (isNew(acl) ? refusal : undefined));
  }

  #add(acls: readonly Acl[], changer: Changer | undefined): Promise<(Error | undefined)[]> {
    const existing = new Set(acls.filter((acl) => this.#options.authorizer.has(acl)));
    return this.#whileChanging(acls, async () => {
      const errors = await this.#write(addAcls(acls));
      const stored = acls.filter((_, index) => errors[index] === undefined);
      for (const acl of stored) if (!existing.has(acl)) logChange(changer, ADDED, { acl });
      await this.#enforce(stored);
      return errors;
    });
  }

  async #whileChanging<T>(patterns: readonly AclPattern[], change: () => Promise<T>): Promise<T> {
    const keys = new Set(patterns.map(patternKey));
    this.#changing.add(keys);
    try {
      return await change();
    } finally {
      this.#changing.delete(keys);
    }
  }

  async remove(filters: readonly AclFilter[], pace: Pace, changer?: Changer): Promise<DeletedAcls[]> {
    const patterns = filters.every(namesResource)
      ? filters.flatMap(patternsNamedBy)
      : await this.#patternsWithMatches(filters, pace);
    return this.#whileChanging(patterns, async () => {
      const results = await this.#write(removeAclsIn(patterns, filters));
      for (const { deleted } of results) await pace.forEach(deleted, (acl) => logChange(changer, REMOVED, { acl }));
      await this.#enforce(patterns);
      return results;
    });
  }

  /** Searches in memory, once that has the changes that were made through other brokers. */
  async #patternsWithMatches(filters: readonly AclFilter[], pace: Pace): Promise<AclPattern[]> {
    const { zookeeper, authorizer } = this.#options;
    await zookeeper.run(sendOne({ op: "sync", path: "/" }), { unlessStalled: true });
    await zookeeper.unlessStalled(() => this.#refresh());
    return pace.run(authorizer.patternsWithMatches(filters));
  }

  #write<T>(step: Step<T>): Promise<T> {
    return this.#options.zookeeper.run(step, { unlessStalled: true });
  }

  /** Puts a change to these patterns in force on this broker. It lists the notifications only while they are few. */
  #enforce(changed: readonly AclPattern[]): Promise<void> {
    if (this.#reader.restMs === 0) return this.#refresh();
    return this.#afterLastRead(async () => {
      const stored = await this.#options.zookeeper.run(readAcls(distinctPatterns(changed)));
      this.#options.authorizer.update({ isComplete: false, stored });
    });
  }

  #followAfterRest(): void {
    const { clock, timers } = this.#options.host;
    const restMs = this.#restsUntilMs - clock.monotonicMs();
    this.#rest?.cancel();
    if (restMs > 0) this.#rest = timers.after(restMs, () => this.#follow(false));
    else this.#follow(false);
  }

  #follow(needsAll: boolean): void {
    this.#needsAll ||= needsAll;
    if (!this.#closed) this.#options.tasks.run(() => this.#refresh().catch((error: unknown) => this.#failed(error)));
  }

  #failed(error: unknown): void {
    if (!isOperational(error)) throw error;
    if (this.#closed) return;
    this.#outdated.holds(() => ({
      message: "Failed to read ACLs; the last known ones apply",
      reason: toError(error).message,
      action: "Check ZooKeeper, and that this broker may read the znodes under /kafka-acl*",
    }));
    this.#retry?.cancel();
    this.#retry = this.#options.host.timers.after(RETRY_MS, () => this.#follow(true));
  }

  #refresh(): Promise<void> {
    return (this.#nextRead ??= this.#afterLastRead(() => this.#read()));
  }

  #afterLastRead(read: () => Promise<void>): Promise<void> {
    const result = this.#lastRead.then(read);
    // The callers handle the failure.
    this.#lastRead = result.catch(() => (this.#needsAll = true));
    return result;
  }

  async #read(): Promise<void> {
    const { host, zookeeper } = this.#options;
    const needsAll = this.#needsAll;
    this.#nextRead = undefined;
    this.#needsAll = false;
    const nowMs = host.clock.monotonicMs();
    this.#restsUntilMs = nowMs + this.#reader.restMs;
    const changed = needsAll ? undefined : await zookeeper.run(this.#reader.readChanged(nowMs));
    this.#apply(changed ?? (await zookeeper.run(this.#reader.readAll(nowMs, this.#nestedPatterns()))));
  }

  #apply(read: AclsRead): void {
    const { log, authorizer } = this.#options;
    if (!read.isComplete) this.#reportOutside(read);
    authorizer.update(read);
    this.#outdated.end("ACLs are up to date again");
    for (const { error } of read.stored)
      if (error !== undefined)
        log.error("Malformed ACLs; only super users may use the resources they cover", { error });
    if (read.isComplete) log.info("Loaded ACLs", { patterns: read.stored.length });
  }

  #reportOutside({ stored }: AclsRead): void {
    const { outside, authorizer } = this.#options;
    if (outside?.isController !== true) return;
    for (const { pattern, entries: after, error } of stored) {
      const isOwn = [...this.#changing].some((keys) => keys.has(patternKey(pattern)));
      if (isOwn || error !== undefined) continue;
      const before = authorizer.get(pattern)?.entries ?? [];
      const [had, has] = [new Set(before.map(entryKey)), new Set(after.map(entryKey))];
      for (const entry of after) if (!had.has(entryKey(entry))) outside.aclChanged(ADDED, aclOf(pattern, entry));
      for (const entry of before) if (!has.has(entryKey(entry))) outside.aclChanged(REMOVED, aclOf(pattern, entry));
    }
  }

  /** A listing misses the names with a slash, which Apache Kafka stores as nested znodes. */
  #nestedPatterns(): AclPattern[] {
    return this.#options.authorizer.patterns.filter(({ name }) => name.includes("/"));
  }
}
