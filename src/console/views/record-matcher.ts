import { binaryNumberIn } from "../../admin/dead-letters/frameworks.ts";
import { applyFilters, type RecordFilter } from "../../admin/record-filter.ts";
import type { ConsumedRecord } from "../../kafka/client/fetch/fetched-batches.ts";
import { isFoundInEitherForm } from "../../lib/text/json-escapes.ts";
import type { Decoder } from "../../schemas/record-decoder.ts";
import { withDates } from "../../schemas/times.ts";

export interface TextFilter {
  /** Matched anywhere, in any case and with any spacing. A header is matched as `name=value`. */
  readonly text: string;
  readonly field: "any" | "key" | "value" | "header";
}

export interface RecordCriteria {
  readonly filter?: TextFilter | undefined;
  /** The filters of `odradek consume`. */
  readonly where?: readonly RecordFilter[] | undefined;
  /** With one, the filters see the JSON of the keys and values that it can decode. */
  readonly decoder?: Decoder | undefined;
}

interface RecordMatcher {
  /** Undefined if `matches` needs no decoded data. */
  readonly decoder: Decoder | undefined;
  readonly matches: (record: ConsumedRecord) => boolean;
  /** Why `where` could not be applied to a record, which was left out. */
  readonly undecoded: () => string | undefined;
}

export function matcherOf({ filter = { text: "", field: "any" }, where = [], decoder }: RecordCriteria): RecordMatcher {
  const filtersData = where.some(({ target }) => target.part !== "header");
  const searchesData = filter.text !== "" && filter.field !== "header";
  const hasText = textMatcher(filter, decoder);
  let undecoded: string | undefined;
  return {
    decoder: searchesData || filtersData ? decoder : undefined,
    matches(record) {
      const verdict = applyFilters(where, record, decoder);
      if (typeof verdict === "boolean") return verdict && hasText(record);
      undecoded ??= `offset ${record.offset} of ${record.topic}-${record.partition}: ${verdict.problem}`;
      return false;
    },
    undecoded: () => undecoded,
  };
}

/** A blank, or its escape in a JSON string. */
const BLANK = String.raw`(?:\s|\\[nrt])`;

/** A row shows a run of blanks as one, and fields of JSON without the blanks around their punctuation. */
function patternOf(text: string): string {
  const literal = (word: string): string => word.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");
  const phrase = (words: string): string =>
    words
      .split(/\s+/)
      .map(literal)
      // A repetition at the start would take quadratic time.
      .reduce((before, word) => (before === "" ? BLANK : `${before}${BLANK}+`) + word);
  const parts = text.split(/\s*([{}[\],:])\s*/).filter((part) => part !== "");
  return parts.map(phrase).join(String.raw`\s*`);
}

function textMatcher({ text, field }: TextFilter, decoder: Decoder | undefined): RecordMatcher["matches"] {
  if (text === "") return () => true;
  // A row shows a string field without the backslashes that JSON puts before quotes.
  const forms = new Set([text, JSON.stringify(text).slice(1, -1)]);
  const pattern = new RegExp(Array.from(forms, patternOf).join("|"), "iu");
  const isIn = (data: string, prefix = ""): boolean => isFoundInEitherForm(data, (form) => pattern.test(prefix + form));
  const has = (bytes: Buffer | null): boolean => {
    if (bytes === null) return false;
    const decoded = decoder?.get(bytes);
    if (decoded === undefined || "problem" in decoded) return isIn(bytes.toString());
    return isIn(decoded.text ?? decoded.json) || pattern.test(withDates(decoded) ?? "");
  };
  const hasHeader = (header: ConsumedRecord["headers"][number]): boolean =>
    [header.value?.toString() ?? "", binaryNumberIn(header)].some(
      (form) => form !== undefined && isIn(form, `${header.key}=`),
    );
  const places = field === "any" ? (["key", "value", "header"] as const) : [field];
  return (record) => places.some((place) => (place === "header" ? record.headers.some(hasHeader) : has(record[place])));
}
