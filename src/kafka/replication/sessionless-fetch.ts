import type { Timers } from "../../host/clock.ts";
import { DataWait } from "./data-wait.ts";
import {
  availableBytes,
  isUrgent,
  minBytesOf,
  withPreferredReplica,
  type Fetched,
  type FetchOptions,
  type FetchTarget,
} from "./fetch.ts";
import { ResponseReads } from "./response-reads.ts";

/**
 * Reads the partitions in order. If that yields fewer than `minBytes` and no error or divergence, waits up to
 * `maxWaitMs` for more data and reads again. Source: ReplicaManager.fetchMessages, DelayedFetch.
 */
export async function fetchFrom(
  targets: readonly FetchTarget[],
  options: FetchOptions,
  timers: Timers,
): Promise<readonly Fetched[]> {
  const first = await readAll(targets, options);
  const bytes = first.reduce((sum, fetched) => sum + fetched.bytes, 0);
  if (options.maxWaitMs <= 0 || targets.length === 0 || bytes >= minBytesOf(options) || first.some(isUrgent))
    return first;
  await waitForData(targets, options, timers);
  return readAll(targets, options);
}

async function readAll(targets: readonly FetchTarget[], options: FetchOptions): Promise<Fetched[]> {
  const reads = new ResponseReads(options);
  for (const target of targets) {
    if (options.pace?.spend(1) === true) await options.pace.pause();
    const waiting = reads.add(target.partition, target, target.preferredReplica === undefined ? Infinity : 0);
    if (waiting !== undefined) await waiting;
  }
  await reads.settle();
  return reads.results.map((fetched, index) => withPreferredReplica(fetched, targets[index]?.preferredReplica));
}

/** Resolves when a read would return `minBytes` or an error, or when `maxWaitMs` has elapsed. */
async function waitForData(targets: readonly FetchTarget[], options: FetchOptions, timers: Timers): Promise<void> {
  const wait = new DataWait(targets, {
    timers,
    minBytes: minBytesOf(options),
    maxWaitMs: options.maxWaitMs,
    availableIn: (target) => availableBytes(target.partition, target, options),
  });
  const stops = targets.map((target) =>
    typeof target.partition === "number" ? undefined : target.partition.watch(() => wait.changed(target)),
  );
  await wait.done;
  for (const stop of stops) stop?.();
}
