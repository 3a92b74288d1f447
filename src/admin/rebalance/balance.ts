import { must } from "../../lib/assert.ts";
import { unshiftAll } from "../../lib/collections/lists.ts";
import { canMove, firstIndex, move, type Holder, type Slot } from "./layout.ts";
import { eachWidestPair, level } from "./level.ts";

/** The three things that a plan evens out. None of these functions undoes the work of one above it. */

/** Two brokers' bytes are uneven if they differ by more than this share of the mean, and by more than the minimum. */
const BYTES_TOLERANCE = 0.1;
const BYTES_GAP_MIN = 16 * 1024 ** 2;
/** An exchange must shift at least this share of the bytes that it copies. */
const GAIN_MIN = 0.1;
/** How many partitions of about the right size are compared for one move. */
const CANDIDATES_MAX = 16;

/** Evens out the number of replicas, moving only those that are `isMovable`. */
export function balanceReplicas(holders: readonly Holder[], isMovable: (slot: Slot, from: Holder) => boolean): void {
  const meanBytes = meanOf(holders, ({ bytes }) => bytes);
  const meanCount = meanOf(holders, ({ slots }) => slots.length);
  const scale = Math.max(meanBytes / meanCount, BYTES_GAP_MIN / meanCount);
  const isAllowed = (slot: Slot, from: Holder, to: Holder): boolean => canMove(slot, from, to) && isMovable(slot, from);
  level(holders, {
    of: ({ slots }) => slots.length,
    canPass: (from, to) => from.slots.some((slot) => isAllowed(slot, from, to)),
    pass: move,
    // Prefers the size that brings both brokers to the mean, and a topic of which `to` has little.
    pick: (from, to) => {
      const ideal = Math.max(0, (from.bytes - to.bytes) / Math.max(1, from.slots.length - to.slots.length));
      const start = firstIndex(from.slots, ({ origin }) => origin.bytes >= ideal);
      let best: Slot | undefined;
      let bestCost = Infinity;
      for (let step = 0, seen = 0; step < 2 * from.slots.length + 1 && seen < CANDIDATES_MAX; step++) {
        const index = step % 2 === 0 ? start + step / 2 : start - (step + 1) / 2;
        const slot = index < 0 ? undefined : from.slots[index];
        if (slot === undefined || !isAllowed(slot, from, to)) continue;
        seen++;
        const { topic, bytes } = slot.origin;
        const cost = Math.abs(bytes - ideal) / scale + (to.replicasOf(topic) + 1) / from.replicasOf(topic);
        if (cost < bestCost) [best, bestCost] = [slot, cost];
      }
      return best;
    },
  });
}

/** Exchanges large replicas for small ones. It aims at half the tolerance, so that a little growth causes no moves. */
export function balanceBytes(holders: readonly Holder[]): void {
  const mean = meanOf(holders, ({ bytes }) => bytes);
  const tolerance = Math.max(BYTES_GAP_MIN, BYTES_TOLERANCE * mean);
  const narrow = (gapMax: number): boolean =>
    eachWidestPair(
      holders,
      ({ bytes }) => bytes,
      (from, to) => from.bytes - to.bytes > gapMax,
      exchange,
    );
  if (narrow(tolerance)) while (narrow(tolerance / 2));
}

/** Makes the exchange that narrows the gap most, if one is worth its copying. */
function exchange(from: Holder, to: Holder): boolean {
  const gap = from.bytes - to.bytes;
  const returnable = to.slots.filter((slot) => canMove(slot, to, from));
  let best: { readonly give: Slot; readonly take: Slot | undefined } | undefined;
  let bestGain = 0;
  const consider = (give: Slot, take: Slot | undefined): void => {
    const [given, taken] = [give.origin.bytes, take?.origin.bytes ?? 0];
    const gain = Math.min(given - taken, gap - (given - taken));
    if (gain > bestGain && gain >= GAIN_MIN * (given + taken)) [best, bestGain] = [{ give, take }, gain];
  };
  let next = 0;
  for (const give of from.slots) {
    if (!canMove(give, from, to)) continue;
    // With one replica more, `from` can give without taking and the counts stay as even.
    if (from.slots.length > to.slots.length) consider(give, undefined);
    while ((returnable[next]?.origin.bytes ?? Infinity) < give.origin.bytes - gap / 2) next++;
    if (next > 0) consider(give, returnable[next - 1]);
    if (next < returnable.length) consider(give, returnable[next]);
  }
  if (best === undefined) return false;
  move(best.give, from, to);
  if (best.take !== undefined) move(best.take, to, from);
  return true;
}

/** Evens out the preferred leaders by reordering the replicas of `movable` partitions, which copies nothing. */
export function balanceLeaders(holders: readonly Holder[], slots: readonly Slot[], movable: ReadonlySet<Slot>): void {
  const leading = new Map(holders.map((holder) => [holder, { count: 0, to: new Map<Holder, Set<Slot>>() }]));
  const stateOf = (holder: Holder | undefined) => must(holder && leading.get(holder), "leader");
  const record = (slot: Slot, change: 1 | -1): void => {
    const state = stateOf(slot.holders[0]);
    state.count += change;
    if (!movable.has(slot)) return;
    for (const follower of slot.holders.slice(1)) {
      const passable = state.to.get(follower) ?? new Set();
      state.to.set(follower, passable);
      if (change > 0) passable.add(slot);
      else passable.delete(slot);
    }
  };
  // Partitions that change anyway come first, so that they are picked first.
  const led = slots.filter((slot) => slot.holders.length > 0);
  for (const slot of led.toSorted((a, b) => Number(hasNewReplica(b)) - Number(hasNewReplica(a)))) record(slot, 1);
  level(holders, {
    of: (holder) => stateOf(holder).count,
    canPass: (from, to) => (stateOf(from).to.get(to)?.size ?? 0) > 0,
    pick: (from, to) => stateOf(from).to.get(to)?.values().next().value,
    pass: (slot, _from, to) => {
      record(slot, -1);
      unshiftAll(slot.holders, slot.holders.splice(slot.holders.indexOf(to), 1));
      record(slot, 1);
    },
  });
}

function hasNewReplica({ origin, holders }: Slot): boolean {
  return holders.some(({ id }) => !origin.replicas.includes(id));
}

function meanOf(holders: readonly Holder[], valueOf: (holder: Holder) => number): number {
  return holders.reduce((sum, holder) => sum + valueOf(holder), 0) / holders.length;
}
