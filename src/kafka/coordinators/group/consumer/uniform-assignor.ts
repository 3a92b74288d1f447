import { must } from "../../../../lib/assert.ts";
import { append, ascending, type Assignment, type TopicKey } from "./assignment.ts";
import { poolsOf, type Assignee } from "./pools.ts";

/** Balancing stops after visiting this many shares. Only large groups with many different subscriptions reach it. */
const BALANCING_WORK_MAX = 200_000;

interface Partition {
  readonly topic: TopicKey;
  readonly index: number;
}

interface Consumer {
  /** The sum of its shares' quotas. */
  load: number;
  readonly assignment: Map<TopicKey, number[]>;
}

/** One member's part of one pool. */
interface Share {
  readonly consumer: Consumer;
  /** What it had before. */
  kept: Partition[] | undefined;
  quota: number;
}

interface SharedPool {
  readonly shares: ReadonlyMap<number, Share>;
  readonly free: Partition[];
}

/**
 * Spreads partitions evenly and moves as few as it can. In the result, no partition could go to a subscriber that has
 * at least two partitions fewer than its owner. An assignment that is already like that stays as it is.
 *
 * The partitions of a pool are interchangeable, so balancing works on counts, and partitions are chosen last.
 */
export function uniformAssignor(members: readonly Assignee[]): Assignment[] {
  const consumers = members.map((): Consumer => ({ load: 0, assignment: new Map() }));
  // Pools with few subscribers have the least choice, so they go first.
  const pools = keepPrevious(members, consumers).toSorted((a, b) => a.shares.size - b.shares.size);
  for (const { shares, free } of pools) raise([...shares.values()], free.length);
  for (let work = 0, isMoving = true; isMoving && work < BALANCING_WORK_MAX;) {
    isMoving = false;
    for (const { shares } of pools) {
      if (balance([...shares.values()])) isMoving = true;
      work += shares.size;
    }
  }
  for (const pool of pools) deal(pool);
  for (const { assignment } of consumers) for (const partitions of assignment.values()) partitions.sort(ascending);
  return consumers.map(({ assignment }) => assignment);
}

/** Starts each share with the previous partitions that still exist and that the member still subscribes to. */
function keepPrevious(members: readonly Assignee[], consumers: readonly Consumer[]): SharedPool[] {
  const topics = new Map<TopicKey, { readonly pool: SharedPool; readonly isTaken: Uint8Array }>();
  const pools = poolsOf(members).map(({ subscribers, topics: ofPool }) => {
    const shares = new Map<number, Share>();
    for (const at of subscribers)
      shares.set(at, { consumer: must(consumers[at], "member"), kept: undefined, quota: 0 });
    const pool: SharedPool = { shares, free: [] };
    for (const { key, partitions } of ofPool) topics.set(key, { pool, isTaken: new Uint8Array(partitions) });
    return pool;
  });
  for (const [at, { previous }] of members.entries()) {
    for (const [topic, partitions] of previous) {
      const found = topics.get(topic);
      const share = found?.pool.shares.get(at);
      if (found === undefined || share === undefined) continue;
      for (const index of partitions) {
        if (found.isTaken[index] !== 0) continue;
        found.isTaken[index] = 1;
        (share.kept ??= []).push({ topic, index });
        resize(share, 1);
      }
    }
  }
  for (const [topic, { pool, isTaken }] of topics)
    for (let index = 0; index < isTaken.length; index++) if (isTaken[index] === 0) pool.free.push({ topic, index });
  return pools;
}

function resize(share: Share, change: number): void {
  share.quota += change;
  share.consumer.load += change;
}

/** Adds `count` to the quotas of the least loaded members. Ties go to those that would otherwise lose a partition. */
function raise(shares: readonly Share[], count: number): void {
  if (count === 0) return;
  const needed = (level: number): number =>
    shares.reduce((sum, { consumer }) => sum + Math.max(0, level - consumer.load), 0);
  let level = shares.reduce((least, { consumer }) => Math.min(least, consumer.load), Infinity);
  for (let highest = level + count; level < highest;) {
    const middle = Math.ceil((level + highest) / 2);
    if (needed(middle) <= count) level = middle;
    else highest = middle - 1;
  }
  let left = count - needed(level);
  for (const share of shares) resize(share, Math.max(0, level - share.consumer.load));
  for (const isLosing of [true, false]) {
    for (const share of shares) {
      if (left === 0) return;
      if (share.consumer.load !== level || (isLosing && share.quota >= (share.kept?.length ?? 0))) continue;
      resize(share, 1);
      left--;
    }
  }
}

/** Returns false if the pool was balanced already. */
function balance(shares: readonly Share[]): boolean {
  let [least, most, count] = [Infinity, 0, 0];
  for (const { consumer, quota } of shares) {
    least = Math.min(least, consumer.load);
    if (quota > 0) most = Math.max(most, consumer.load);
    count += quota;
  }
  if (most - least < 2) return false;
  for (const share of shares) resize(share, -share.quota);
  raise(shares, count);
  return true;
}

/** Free partitions are dealt in turn, which spreads each topic over the members. */
function deal({ shares, free }: SharedPool): void {
  const give = (share: Share, { topic, index }: Partition): void => {
    append(share.consumer.assignment, topic, index);
    share.quota--;
  };
  for (const share of shares.values()) {
    for (const partition of share.kept ?? []) {
      if (share.quota > 0) give(share, partition);
      else free.push(partition);
    }
  }
  for (let open = [...shares.values()], next = 0; next < free.length;) {
    open = open.filter(({ quota }) => quota > 0);
    must(open[0], "a member with room for a free partition");
    for (const share of open) give(share, must(free[next++], "a free partition for each quota"));
  }
}
