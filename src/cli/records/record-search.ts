import { partitionName } from "../../admin/partitions.ts";
import { matchesFilters, type RecordFilter } from "../../admin/record-filter.ts";
import type { ConsumedRecord } from "../../kafka/client/consumer.ts";
import { OperationalError } from "../../lib/error.ts";
import type { RecordDecoder } from "../../schemas/record-decoder.ts";

export interface SearchRules {
  readonly filters: readonly RecordFilter[];
  /** Timestamps need not be in order, so older records can follow the offset of this time. */
  readonly since: number | undefined;
  readonly decoder: RecordDecoder | undefined;
  /** What to do if a filter names a field of data that has a schema, and that data was not decoded. */
  readonly onUndecoded: "ignore" | "report" | "stop";
}

/** Applies the filters of `consume`. A record that it cannot look into must not pass for one that does not match. */
export class RecordSearch {
  readonly #rules: SearchRules;
  readonly #partsWithFields: readonly ("key" | "value")[];
  /** Describes the first record that could not be searched, under "report". */
  problem: string | undefined;

  constructor(rules: SearchRules) {
    this.#rules = rules;
    this.#partsWithFields = rules.filters.flatMap(({ target }) =>
      target.part !== "header" && target.path.length > 0 ? [target.part] : [],
    );
  }

  /** Throws ERR_FORMAT under "stop". */
  matches(record: ConsumedRecord): boolean {
    const { filters, since, decoder, onUndecoded } = this.#rules;
    if (since !== undefined && record.timestamp < since) return false;
    const cause = onUndecoded === "ignore" ? undefined : this.#whyUndecoded(record);
    if (cause === undefined) return matchesFilters(filters, record, decoder);
    const problem = `cannot apply --filter to offset ${record.offset} of ${partitionName(record)}: ${cause}`;
    if (onUndecoded === "stop") throw new OperationalError("ERR_FORMAT", problem);
    this.problem ??= problem;
    return false;
  }

  #whyUndecoded(record: ConsumedRecord): string | undefined {
    const { decoder } = this.#rules;
    for (const part of this.#partsWithFields) {
      const decoded = decoder?.get(record[part]);
      if (decoded !== undefined && "problem" in decoded) return decoded.problem;
      const mayNameSchema = record[part]?.[0] === 0;
      if (mayNameSchema && decoder === undefined)
        return `its ${part} seems to have a schema. Name the registry with --registry, or add --raw`;
    }
    return undefined;
  }
}
