import { assertNever } from "../lib/assert.ts";
import { addLongs, maxLong, type Long } from "../lib/bytes/long.ts";

/** How to reset a group's offsets (KIP-122). Times are milliseconds since the epoch. */
export type ResetScenario =
  | { readonly kind: "to-offset"; readonly offset: Long }
  | { readonly kind: "shift-by"; readonly by: Long }
  | { readonly kind: "to-time"; readonly time: number }
  | { readonly kind: "to-earliest" | "to-latest" | "to-current" }
  /** Keyed by partition name, such as `topic-0`. */
  | { readonly kind: "planned"; readonly offsets: ReadonlyMap<string, Long> };

/** The current offsets of a partition that is to be reset. */
export interface PartitionOffsets {
  readonly topic: string;
  readonly partition: number;
  readonly start: number;
  readonly end: number;
  /** Undefined if the group has no committed offset. */
  readonly committed?: Long | undefined;
  /** The offset of the first record at or after the scenario's time; undefined if there is none. */
  readonly atTime?: number | undefined;
}

export interface ResetRow {
  readonly topic: string;
  readonly partition: number;
  readonly offset: Long;
}

export interface ResetWarning extends ResetRow {
  readonly kind: "above the end" | "below the start";
  /** The requested offset; `offset` is the value after clamping. */
  readonly wanted: Long;
}

export interface ResetPlan {
  readonly rows: readonly ResetRow[];
  readonly warnings: readonly ResetWarning[];
  /** Partitions that can't be shifted because they have no committed offset. Any of these fails the whole request. */
  readonly uncommitted: readonly PartitionOffsets[];
}

/** Which offsets a scenario needs, besides the committed ones. */
export function requiredOffsets({ kind }: ResetScenario): {
  readonly start: boolean;
  readonly end: boolean;
  readonly time: boolean;
} {
  const clamped = kind === "to-offset" || kind === "shift-by" || kind === "planned";
  return { start: clamped || kind === "to-earliest", end: kind !== "to-earliest", time: kind === "to-time" };
}

/** Source: core/…/admin/ConsumerGroupCommand.scala, prepareOffsetsToReset, checkOffsetsRange. */
export function planReset(scenario: ResetScenario, partitions: readonly PartitionOffsets[]): ResetPlan {
  const rows: ResetRow[] = [];
  const warnings: ResetWarning[] = [];
  const uncommitted: PartitionOffsets[] = [];
  for (const facts of partitions) {
    const wanted = wantedOffset(scenario, facts);
    if (wanted === "uncommitted") {
      uncommitted.push(facts);
      continue;
    }
    if (wanted === undefined) continue;
    const { topic, partition, start, end } = facts;
    const row = {
      topic,
      partition,
      offset: wanted.clamped ? maxLong(start, wanted.offset > end ? end : wanted.offset) : wanted.offset,
    };
    if (row.offset !== wanted.offset)
      warnings.push({ ...row, kind: wanted.offset > end ? "above the end" : "below the start", wanted: wanted.offset });
    rows.push(row);
  }
  return { rows, warnings, uncommitted };
}

/** Returns undefined if the partition is not in the plan. */
function wantedOffset(
  scenario: ResetScenario,
  { topic, partition, start, end, committed, atTime }: PartitionOffsets,
): { readonly offset: Long; readonly clamped: boolean } | "uncommitted" | undefined {
  switch (scenario.kind) {
    case "to-offset":
      return { offset: scenario.offset, clamped: true };
    case "shift-by":
      return committed === undefined ? "uncommitted" : { offset: addLongs(committed, scenario.by), clamped: true };
    case "to-time":
      return { offset: atTime ?? end, clamped: false };
    case "to-earliest":
      return { offset: start, clamped: false };
    case "to-latest":
      return { offset: end, clamped: false };
    case "to-current":
      return { offset: committed ?? end, clamped: false };
    case "planned": {
      const offset = scenario.offsets.get(`${topic}-${partition}`);
      return offset === undefined ? undefined : { offset, clamped: true };
    }
    default:
      return assertNever(scenario);
  }
}

/** The same text as the warning of Apache's tool. */
export function warningText({ kind, topic, partition, wanted, offset }: ResetWarning): string {
  const side = kind === "above the end" ? "higher than latest" : "lower than earliest";
  return `New offset (${wanted}) is ${side} offset for topic partition ${topic}-${partition}. Value will be set to ${offset}`;
}
