import type { ClusterMetadata } from "../../src/kafka/client/kafka-client.ts";
import type { RecordTimes } from "../../test/support/outages/application.ts";
import type { Step } from "../../test/support/outages/client-process.ts";
import type { Probe } from "../../test/support/outages/writers.ts";
import { quantile } from "../statistics.ts";

/** Writes must succeed for this long at the end. */
export const STABLE_MS = 3000;

export interface Outage {
  /** From the fault until writes succeeded for good; 0 if none failed, and null if they did not recover. */
  readonly seconds: number | null;
  /** How much of that time writes failed. Some faults stop them only later. */
  readonly stoppedSeconds: number;
}

export function outageOf(probes: readonly Pick<Probe, "startMs" | "doneMs">[], faultMs: number): Outage {
  let [stoppedMs, resumedMs] = [0, faultMs];
  let failedMs: number | undefined;
  for (const [index, { startMs, doneMs }] of probes.entries()) {
    if (doneMs === undefined) failedMs ??= Math.max(startMs, resumedMs);
    else if (failedMs !== undefined) {
      // Probes overlap, so a later one may finish first.
      resumedMs = Math.min(...probes.slice(index).map((probe) => probe.doneMs ?? Infinity));
      stoppedMs += resumedMs - failedMs;
      failedMs = undefined;
    }
  }
  const endMs = probes.at(-1)?.startMs ?? faultMs;
  if (failedMs !== undefined) stoppedMs += Math.max(0, endMs - failedMs);
  const isStable = failedMs === undefined && endMs - resumedMs >= STABLE_MS;
  return { seconds: isStable ? (resumedMs - faultMs) / 1000 : null, stoppedSeconds: stoppedMs / 1000 };
}

export interface Wait {
  readonly seconds: number;
  /** Whether a record was still overdue at the end, so that `seconds` is only a lower bound. */
  readonly isUnfinished: boolean;
}

/** The longest time after the fault for which one record waited to be acknowledged, or to be consumed. */
export function longestWait(records: readonly RecordTimes[], step: Step, faultMs: number, endMs: number): Wait {
  const waitMs = (record: RecordTimes): number => (record[step] ?? endMs) - Math.max(record.sent, faultMs);
  return {
    seconds: Math.max(0, ...records.map(waitMs)) / 1000,
    isUnfinished: records.some((record) => record[step] === undefined && waitMs(record) > STABLE_MS),
  };
}

export interface Changes {
  readonly controller: number;
  readonly leaders: number;
  readonly isrs: number;
}

/** Each count is the median of the brokers'. Probes overlap, so a broker that was cut off answers them out of order. */
export function changesOf(probes: readonly Pick<Probe, "views">[]): Changes {
  const histories = (probes[0]?.views ?? []).map((_, broker) => probes.flatMap(({ views }) => views[broker] ?? []));
  const count = (read: (view: ClusterMetadata) => (readonly [number, unknown])[]): number =>
    quantile(
      histories.map((history) => countChanges(history.flatMap(read))),
      0.5,
    );
  const partitions = (view: ClusterMetadata): ClusterMetadata["topics"][number]["partitions"] =>
    view.topics[0]?.partitions.filter(({ leaderId }) => leaderId >= 0) ?? [];
  return {
    controller: count(({ controllerId }) => (controllerId < 0 ? [] : [[0, controllerId]])),
    leaders: count((view) => partitions(view).map((each) => [each.partitionIndex, each.leaderId])),
    isrs: count((view) =>
      partitions(view).map((each) => [each.partitionIndex, each.isrNodes.toSorted((a, b) => a - b).join()]),
    ),
  };
}

function countChanges(entries: readonly (readonly [number, unknown])[]): number {
  const last = new Map<number, unknown>();
  let changes = 0;
  for (const [key, value] of entries) {
    if (last.has(key) && last.get(key) !== value) changes++;
    last.set(key, value);
  }
  return changes;
}
