import { SET_ENTRY_BYTES, textBytes } from "../../../../lib/bytes/heap-bytes.ts";
import { LazyMap } from "../../../../lib/collections/lazy-map.ts";
import { Bytes, holdingBytes } from "../../sizes.ts";
import { nameOf, topicKey } from "./assignment.ts";
import type { ConsumerMember, Subscription } from "./member.ts";
import type { AssignableTopic } from "./pools.ts";
import type { PatternMatch, TopicCatalog } from "./types.ts";

/** No real match has this version, so the pattern is still matched at its next heartbeat. */
const ASSUMED = "assumed";
const NO_TOPICS: ReadonlyMap<string, AssignableTopic> = new Map();

/** What a member asks to subscribe to. `matched` has the pattern's topics, unless the group knows them. */
export interface WantedSubscription {
  readonly names: Iterable<string>;
  readonly pattern: string;
  readonly matched?: ReadonlySet<string> | undefined;
}

/** What the members of one consumer group subscribe to, and the topics that this currently means. */
export class Subscriptions {
  readonly #byKey = new LazyMap<string, Subscription>();
  /** How many distinct subscriptions have each name and each pattern. */
  readonly #names = new LazyMap<string, number>();
  readonly #patterns = new LazyMap<string, number>();
  /** Not stored: after a failover, each pattern is matched again at the first heartbeat of a member that has it. */
  readonly #matches = new LazyMap<string, PatternMatch>();
  /** The subscribed topics that exist, by name. Undefined before the first complete refresh. */
  #topics: ReadonlyMap<string, AssignableTopic> | undefined;
  /** The catalog's version at the last refresh; undefined if another refresh is due. */
  #version: number | undefined;
  /** The number of partitions in `#topics`. */
  #partitions = 0;
  #bytes = 0;

  /** An estimate of their memory. */
  get bytes(): number {
    return this.#bytes + (this.#topics?.size ?? 0) * Bytes.subscribedTopic;
  }

  /** What the members will need once they hold all subscribed partitions. */
  get assignableBytes(): number {
    return holdingBytes(this.#topics?.size ?? 0, this.#partitions);
  }

  /** By how much `bytes` and `assignableBytes` would grow if a member changed its subscription. */
  growth(
    before: Subscription | undefined,
    { names, pattern, matched }: WantedSubscription,
    catalog: TopicCatalog,
  ): number {
    const wanted = newSubscription(names, pattern);
    if (this.#byKey.has(wanted.key)) return 0;
    let bytes = subscriptionBytes(wanted) - (before?.members === 1 ? subscriptionBytes(before) : 0);
    const newMatch = this.#patterns.has(pattern) ? undefined : matched;
    for (const name of new Set([...wanted.names, ...(newMatch ?? [])])) {
      const isCounted = this.#names.has(name) || this.#topics?.has(name) === true;
      const found = isCounted ? undefined : catalog.find(name);
      if (typeof found === "object") bytes += Bytes.subscribedTopic + holdingBytes(1, found.partitions);
    }
    return bytes + matchBytes(newMatch);
  }

  /** Counts one more member with this subscription. */
  acquire(names: Iterable<string>, pattern: string): Subscription {
    const wanted = newSubscription(names, pattern);
    const subscription = this.#byKey.get(wanted.key) ?? wanted;
    if (subscription === wanted) {
      this.#byKey.set(subscription.key, subscription);
      this.#count(subscription, 1);
    }
    subscription.members++;
    return subscription;
  }

  release(subscription: Subscription): void {
    if (--subscription.members > 0) return;
    this.#byKey.delete(subscription.key);
    this.#count(subscription, -1);
    if (this.#byKey.size === 0 && this.#topics !== undefined) this.#setTopics(NO_TOPICS);
    if (this.#patterns.has(subscription.pattern)) return;
    this.#bytes -= matchBytes(this.#matches.get(subscription.pattern)?.topics);
    this.#matches.delete(subscription.pattern);
  }

  #setTopics(topics: ReadonlyMap<string, AssignableTopic>): void {
    this.#topics = topics;
    this.#partitions = partitionCount(topics);
  }

  #count(subscription: Subscription, change: 1 | -1): void {
    const { names, pattern } = subscription;
    this.#bytes += change * subscriptionBytes(subscription);
    for (const name of names) count(this.#names, name, change);
    if (pattern !== "") count(this.#patterns, pattern, change);
    this.#version = undefined;
  }

  matchOf(pattern: string): PatternMatch | undefined {
    return this.#matches.get(pattern);
  }

  /** Returns true if the pattern used to match other topics. */
  setMatch(match: PatternMatch): boolean {
    if (!this.#patterns.has(match.pattern)) return false;
    const before = this.#matches.get(match.pattern)?.topics;
    this.#matches.set(match.pattern, match);
    this.#bytes += matchBytes(match.topics) - matchBytes(before);
    if (before?.size === match.topics.size && [...before].every((name) => match.topics.has(name))) return false;
    this.#version = undefined;
    return before !== undefined;
  }

  /**
   * Stands in for the matches that a load has left unknown, so that a silent member does not hold up the others. Such a
   * pattern is taken to match what its members have been assigned.
   */
  assumeMatches(members: Iterable<Pick<ConsumerMember, "subscription" | "target">>): void {
    if (this.#matches.size === this.#patterns.size) return;
    const assumed = new Map<string, Set<string>>();
    for (const { subscription, target } of members) {
      const { names, pattern } = subscription;
      if (pattern === "" || this.#matches.has(pattern)) continue;
      const topics = assumed.get(pattern) ?? new Set();
      for (const name of Array.from(target.keys(), nameOf)) if (!names.has(name)) topics.add(name);
      assumed.set(pattern, topics);
    }
    for (const [pattern, topics] of assumed) this.setMatch({ pattern, version: ASSUMED, topics });
  }

  /** To be safe, a pattern that has not been matched yet includes every topic. */
  includes({ names, pattern }: Subscription, topic: string): boolean {
    return names.has(topic) || (pattern !== "" && this.#mayMatch(pattern, topic));
  }

  anyIncludes(topic: string): boolean {
    return this.#names.has(topic) || [...this.#patterns.keys()].some((pattern) => this.#mayMatch(pattern, topic));
  }

  #mayMatch(pattern: string, topic: string): boolean {
    const match = this.#matches.get(pattern);
    return match === undefined || match.version === ASSUMED || match.topics.has(topic);
  }

  /**
   * Looks up the subscribed topics. "changed" if one was created, deleted or given more partitions. "pending" if a match
   * or an id is missing: an assignment without that topic would take its partitions from their owners.
   * While the new `assignableBytes` do not fit, the group goes on with the partitions that it knows.
   */
  refresh(catalog: TopicCatalog, fits: (assignableBytes: number) => boolean): "same" | "changed" | "pending" {
    if (this.#version === catalog.version) return "same";
    if (this.#matches.size < this.#patterns.size) return "pending";
    const topics = new Map<string, AssignableTopic>();
    let [isChanged, isCurrent] = [false, true];
    for (const names of [this.#names.keys(), ...Array.from(this.#matches.values(), (match) => match.topics)]) {
      for (const name of names) {
        const before = this.#topics?.get(name);
        const found = catalog.find(name);
        if (found === "pending" && before === undefined) return "pending";
        if (found === "pending") isCurrent = false;
        const topic =
          found === "pending" ? before : found && { key: topicKey(found.id, name), partitions: found.partitions };
        if (topic !== undefined) topics.set(name, topic);
        if (topic?.key !== before?.key || topic?.partitions !== before?.partitions) isChanged = true;
      }
    }
    const isFirst = this.#topics === undefined;
    if (!fits(holdingBytes(topics.size, partitionCount(topics)))) {
      if (this.#topics === undefined) return "pending";
      const known = [...this.#topics].filter(([name, { key }]) => topics.get(name)?.key === key);
      const hasLostTopics = known.length < this.#topics.size;
      this.#setTopics(new Map(known));
      return hasLostTopics ? "changed" : "same";
    }
    this.#setTopics(topics);
    this.#version = isCurrent ? catalog.version : undefined;
    return isChanged && !isFirst ? "changed" : "same";
  }

  /** The topics of each subscription, as of the last refresh. */
  resolve(): ReadonlyMap<Subscription, readonly AssignableTopic[]> {
    const resolved = new Map<Subscription, AssignableTopic[]>();
    for (const subscription of this.#byKey.values()) {
      const matched = this.#matches.get(subscription.pattern)?.topics;
      const topics: AssignableTopic[] = [];
      for (const name of matched === undefined ? subscription.names : new Set([...subscription.names, ...matched])) {
        const topic = this.#topics?.get(name);
        if (topic !== undefined) topics.push(topic);
      }
      resolved.set(subscription, topics);
    }
    return resolved;
  }
}

function partitionCount(topics: ReadonlyMap<string, AssignableTopic>): number {
  return [...topics.values()].reduce((sum, { partitions }) => sum + partitions, 0);
}

export function newSubscription(names: Iterable<string>, pattern: string): Subscription {
  const sorted = new Set([...names].toSorted());
  return { key: JSON.stringify([pattern, ...sorted]), names: sorted, pattern, members: 0 };
}

export function subscriptionBytes({ key, names }: Subscription): number {
  return 2 * textBytes(key) + (3 + names.size) * Bytes.subscribedTopic;
}

/** The names themselves belong to the broker's metadata. */
function matchBytes(topics: ReadonlySet<string> | undefined): number {
  return (topics?.size ?? 0) * SET_ENTRY_BYTES;
}

/** A count that reaches 0 is removed. */
export function count(counts: LazyMap<string, number>, key: string, change: 1 | -1): void {
  const next = (counts.get(key) ?? 0) + change;
  if (next === 0) counts.delete(key);
  else counts.set(key, next);
}
