import type { Clock } from "../../../host/clock.ts";
import { single, type Family } from "../../../lib/metrics.ts";
import type { Scrubber } from "./scrubber.ts";

/** None if the scrubber is disabled. */
export function scrubberFamilies(scrubber: Scrubber | undefined, clock: Clock): Family[] {
  if (scrubber === undefined) return [];
  const { counts, findings } = scrubber;
  const counter = (name: string, help: string, read: () => number): Family =>
    single("counter", `odradek_scrubber_${name}_total`, help, read);
  const gauge = (name: string, help: string, read: () => number | undefined): Family =>
    single("gauge", `odradek_scrubber_${name}`, help, read);
  return [
    counter("bytes", "Bytes that the scrubber has read", () => counts.bytes),
    counter("passes", "Passes over all logs that the scrubber has completed", () => counts.passes),
    counter("damage", "Times that the scrubber has found damage and begun to repair it", () => counts.damaged),
    gauge("unrepaired_segments", "Segments that the scrubber cannot read or repair", () => findings.unrepaired.length),
    gauge("remaining_bytes", "What the current pass has yet to read", () => scrubber.pass?.remainingCost ?? 0),
    gauge("period_seconds", "The value of odradek.scrubber.period.ms", () => scrubber.periodMs / 1000),
    gauge("age_seconds", "Time since the start of the last complete pass; no byte has gone unread for longer", () =>
      scrubber.verifiedSinceMs === undefined
        ? undefined
        : Math.max(0, clock.wallMs() - scrubber.verifiedSinceMs) / 1000,
    ),
  ];
}
