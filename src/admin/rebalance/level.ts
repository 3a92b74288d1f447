import { must } from "../../lib/assert.ts";
import { minOf } from "../../lib/collections/lists.ts";
import type { Holder, Slot } from "./layout.ts";

/** Something that brokers have a number of, and that they can pass on one partition at a time. */
export interface Load {
  of(holder: Holder): number;
  canPass(from: Holder, to: Holder): boolean;
  /** The best partition to pass; undefined if there is none. */
  pick(from: Holder, to: Holder): Slot | undefined;
  pass(slot: Slot, from: Holder, to: Holder): void;
}

/**
 * Passes load until no broker can reach one that has at least two less, directly or through other brokers. No more
 * even distribution exists then. Each step lowers the sum of the squared loads, so this ends.
 */
export function level(holders: readonly Holder[], load: Load): void {
  const mean = holders.reduce((sum, holder) => sum + load.of(holder), 0) / holders.length;
  const isUneven = (from: Holder, to: Holder): boolean => load.of(from) - load.of(to) > 1;
  const crossesMean = (from: Holder, to: Holder): boolean =>
    load.of(from) > mean && load.of(to) < mean && isUneven(from, to);
  const passDirectly = (from: Holder, to: Holder): boolean => {
    const slot = load.pick(from, to);
    if (slot !== undefined) load.pass(slot, from, to);
    return slot !== undefined;
  };
  // First only from above the mean to below it, so that nothing is passed twice if that can be avoided.
  for (const isApart of [crossesMean, isUneven])
    eachWidestPair(holders, (holder) => load.of(holder), isApart, passDirectly);
  for (let path = findPath(holders, load); path !== undefined; path = findPath(holders, load)) {
    const [first, last] = [must(path[0], "source"), must(path.at(-1), "sink")];
    const steps = path.slice(1).map((to, index) => ({ from: must(path?.[index], "broker"), to }));
    for (let isFresh = true; isFresh || crossesMean(first, last); isFresh = false) {
      const slots = steps.map(({ from, to }) => load.pick(from, to));
      // Two steps with one partition are compatible only on a shortest path, which this may have ceased to be.
      if (!isFresh && (slots.includes(undefined) || new Set(slots).size < slots.length)) break;
      for (const [index, { from, to }] of steps.entries()) load.pass(must(slots[index], "partition"), from, to);
    }
  }
}

/**
 * Calls `step` with the most and the least loaded broker that are `isApart`, again and again. A pair for which it
 * returns false is not offered again. Returns whether any step succeeded.
 */
export function eachWidestPair(
  holders: readonly Holder[],
  loadOf: (holder: Holder) => number,
  isApart: (from: Holder, to: Holder) => boolean,
  step: (from: Holder, to: Holder) => boolean,
): boolean {
  const failed = new Map(holders.map((holder) => [holder, new Set<Holder>()]));
  const descending = [...holders];
  const stepOnce = (): boolean => {
    descending.sort((a, b) => loadOf(b) - loadOf(a) || a.id - b.id);
    for (const from of descending) {
      const tried = must(failed.get(from), "broker");
      for (let index = descending.length - 1; index >= 0; index--) {
        const to = must(descending[index], "broker");
        if (!isApart(from, to)) break;
        if (tried.has(to)) continue;
        if (step(from, to)) return true;
        tried.add(to);
      }
    }
    return false;
  };
  let hasChanged = false;
  while (stepOnce()) hasChanged = true;
  return hasChanged;
}

/** A shortest path from a broker to one with at least two less. */
function findPath(holders: readonly Holder[], load: Load): Holder[] | undefined {
  // A broker that a fuller one has reached in vain is of no use to the next, so the searches share this.
  const unseen = new Set(holders.toSorted((a, b) => load.of(a) - load.of(b)));
  const least = minOf(holders.map((holder) => load.of(holder)));
  for (const source of [...unseen].toReversed()) {
    if (load.of(source) - least < 2) break;
    if (!unseen.delete(source)) continue;
    const queue = [{ from: source, path: [source] }];
    for (const { from, path } of queue) {
      for (const to of unseen) {
        if (!load.canPass(from, to)) continue;
        if (load.of(source) - load.of(to) > 1) return [...path, to];
        unseen.delete(to);
        queue.push({ from: to, path: [...path, to] });
      }
    }
  }
  return undefined;
}
