import type { Cursor } from "./pass.ts";

/** A plain file in a log directory, which Apache Kafka ignores. */
export const SCRUBBER_FILE = "scrubber-checkpoint";
const VERSION = 1;

/** Times are in milliseconds since the epoch. */
export interface ScrubberCheckpoint {
  readonly passStartMs: number;
  /** Undefined if that pass is complete. */
  readonly next: Cursor | undefined;
  /** The start of the last complete pass. */
  readonly verifiedSinceMs: number | undefined;
}

export function formatCheckpoint(checkpoint: ScrubberCheckpoint): string {
  return `${JSON.stringify({ version: VERSION, ...checkpoint })}\n`;
}

/** Undefined if the text is malformed, or from a time that has not come yet. */
export function parseCheckpoint(text: string, wallMs: number): ScrubberCheckpoint | undefined {
  let parsed: unknown;
  try {
    parsed = JSON.parse(text);
  } catch {
    return undefined;
  }
  const isPast = (value: unknown): value is number => typeof value === "number" && value <= wallMs;
  const { version, passStartMs, next, verifiedSinceMs } = fieldsOf(parsed);
  if (version !== VERSION || !isPast(passStartMs)) return undefined;
  if (verifiedSinceMs !== undefined && !isPast(verifiedSinceMs)) return undefined;
  if (next === undefined) return { passStartMs, next, verifiedSinceMs };
  const { partition, offset } = fieldsOf(next);
  if (typeof partition !== "string" || typeof offset !== "number") return undefined;
  return { passStartMs, next: { partition, offset }, verifiedSinceMs };
}

function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === "object" ? { ...value } : {};
}
