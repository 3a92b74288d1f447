import type { KeySample } from "../../admin/applications/frequent-keys.ts";
import type { WriteRefusal } from "../../admin/applications/refusals.ts";
import type { TopicWrites } from "../../admin/applications/topic-writes.ts";
import { counted, durationText } from "../../lib/text/wording.ts";
import { fittedTable } from "./table.ts";

export function writesLines({ topic, windowMs, recordsPerSecond, partitions }: TopicWrites): string[] {
  const period = `in the last ${secondsText(windowMs)}`;
  if (partitions.every(({ written }) => written === 0)) return [`Topic ${topic} received no records ${period}.`];
  const rate = Number(recordsPerSecond.toFixed(recordsPerSecond < 10 ? 2 : 0));
  const rows = partitions.map(({ partition, written, share }) => [partition, written, percentText(share)]);
  return [
    `Topic ${topic} received ${counted(rate, "record")} a second ${period}:`,
    ...fittedTable(["PARTITION", "RECORDS", "SHARE"], rows),
  ];
}

export function refusalLines(refusals: readonly WriteRefusal[]): string[] {
  if (refusals.length === 0) return ["No writes were refused lately."];
  const rows = refusals.map(({ topic, error, count, lastAgeMs, principal, clientHost, clientId }) => [
    topic,
    error,
    count,
    `${secondsText(lastAgeMs)} ago`,
    principal,
    clientHost,
    clientId,
  ]);
  return [
    "The latest refusals:",
    ...fittedTable(["TOPIC", "ERROR", "COUNT", "LAST", "USER", "HOST", "CLIENT-ID"], rows),
  ];
}

export function keyLines({ topic, partition, sampled, distinct, keys }: KeySample): string[] {
  if (sampled === 0) return [`Partition ${partition} of topic ${topic} has no records.`];
  const rows = keys.map(({ key, encoding, count }) => [
    count,
    percentText(count / sampled),
    key === null ? "(no key)" : encoding === "hex" ? `0x${key}` : JSON.stringify(key),
  ]);
  return [
    `Partition ${partition} of topic ${topic} has ${counted(distinct, "key")} in its newest ${counted(sampled, "record")}:`,
    ...fittedTable(["RECORDS", "SHARE", "KEY"], rows),
  ];
}

function percentText(share: number): string {
  return `${Math.round(100 * share)} %`;
}

function secondsText(ms: number): string {
  return durationText(1000 * Math.max(1, Math.round(ms / 1000)));
}
