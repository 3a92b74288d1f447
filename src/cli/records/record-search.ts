import { partitionName } from "../../admin/partitions.ts";
import { applyFilters, type RecordFilter } from "../../admin/record-filter.ts";
import type { ConsumedRecord } from "../../kafka/client/consumer/consumer.ts";
import { OperationalError } from "../../lib/error.ts";
import type { Decoder } from "../../schemas/record-decoder.ts";

export interface SearchRules {
  readonly filters: readonly RecordFilter[];
  /** Timestamps need not be in order, so a range of times is not a range of offsets. */
  readonly since: number | undefined;
  readonly until: number | undefined;
  readonly decoder: Decoder | undefined;
  /** What to do if the filters cannot tell whether a record matches. */
  readonly onProblem: "report" | "stop";
}

/** Applies the filters of `consume`. A record that it cannot look into must not pass for one that does not match. */
export class RecordSearch {
  readonly #rules: SearchRules;
  #firstProblem: string | undefined;
  #problemCount = 0;
  /** The offsets between which each partition's problems have been counted, because --last reads records twice. */
  readonly #counted = new Map<string, { readonly low: number; readonly high: number }>();

  constructor(rules: SearchRules) {
    this.#rules = rules;
  }

  /** Counts the records that could not be searched, and describes the first. */
  get problem(): string | undefined {
    if (this.#firstProblem === undefined) return undefined;
    const subject = this.#problemCount === 1 ? "1 record was" : `${this.#problemCount} records were`;
    return `${subject} not searched: ${this.#firstProblem}`;
  }

  isInTimeRange({ timestamp }: ConsumedRecord): boolean {
    const { since = -Infinity, until = Infinity } = this.#rules;
    return timestamp >= since && timestamp < until;
  }

  /** Throws ERR_FORMAT under "stop". */
  matches(record: ConsumedRecord): boolean {
    const { filters, since, until, decoder, onProblem } = this.#rules;
    const isUndated = record.timestamp < 0 && (since ?? until) !== undefined;
    const verdict = isUndated
      ? { problem: "it has no timestamp" }
      : this.isInTimeRange(record) && applyFilters(filters, record, decoder);
    if (typeof verdict === "boolean") return verdict;
    const condition = isUndated ? "the time range" : "--filter";
    const problem = `cannot apply ${condition} to offset ${record.offset} of ${partitionName(record)}: ${verdict.problem}`;
    if (onProblem === "stop") throw new OperationalError("ERR_FORMAT", problem);
    this.#firstProblem ??= problem;
    this.#countProblem(partitionName(record), record.offset);
    return false;
  }

  #countProblem(partition: string, offset: number): void {
    const { low, high } = this.#counted.get(partition) ?? { low: Infinity, high: -Infinity };
    if (offset < low || offset > high) this.#problemCount++;
    this.#counted.set(partition, { low: Math.min(low, offset), high: Math.max(high, offset) });
  }
}
