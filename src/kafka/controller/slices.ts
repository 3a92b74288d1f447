import { WORK_KINDS } from "../../host/scheduler/work-kinds.ts";
import { must } from "../../lib/assert.ts";
import { batchesOf } from "../../lib/collections/lists.ts";
import { sendAll, type Step, type ZkReply, type ZkRequest } from "../znodes/requests.ts";

/**
 * One event may concern every partition. Its loops therefore run in slices, between which the step yields. A yield without
 * requests lets the driver serve clients. No other event runs meanwhile, so it is as safe as a wait for ZooKeeper.
 */

/** The most reads or writes that wait for ZooKeeper at a time. Fewer would add round trips to every failover. */
export const PIPELINED_ZNODES_MAX = 2000;

/** Counts the items that an event has handled since its last pause. An event that fits one slice never pauses. */
export class Slices {
  readonly #itemsEach: number;
  #left: number;

  constructor(itemsEach: number = WORK_KINDS.controller.itemsEach) {
    this.#itemsEach = itemsEach;
    this.#left = itemsEach;
  }

  reset(): void {
    this.#left = this.#itemsEach;
  }

  /** Counts work, and pauses if the slice is used up. */
  *spend(items: number): Step<void> {
    if ((this.#left -= items) > 0) return;
    this.reset();
    yield [];
  }

  *forEach<T>(items: Iterable<T>, task: (item: T, index: number) => void): Step<void> {
    let index = 0;
    for (const item of items) {
      task(item, index++);
      if (--this.#left <= 0) yield* this.spend(0);
    }
  }

  *map<T, R>(items: Iterable<T>, task: (item: T, index: number) => R): Step<R[]> {
    const results: R[] = [];
    yield* this.forEach(items, (item, index) => void results.push(task(item, index)));
    return results;
  }
}

/** Sends one request for each item, a slice at a time. The broker's other requests to ZooKeeper can pass in between. */
export function* sendEach<T, R>(
  items: readonly T[],
  requestOf: (item: T) => ZkRequest,
  resultOf: (item: T, reply: ZkReply, request: ZkRequest) => R,
): Step<R[]> {
  const results: R[] = [];
  for (const slice of batchesOf(items, PIPELINED_ZNODES_MAX)) {
    const requests = slice.map((item) => requestOf(item));
    const replies = yield* sendAll(requests);
    for (const [index, item] of slice.entries())
      results.push(resultOf(item, must(replies[index], "reply"), must(requests[index], "request")));
  }
  return results;
}
