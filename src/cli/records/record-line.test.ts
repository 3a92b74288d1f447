import { expect, test } from "vitest";
import { errorCode } from "../../lib/error.ts";
import { DEFAULT_LINE_RULES, parseLine, ruleConflict, type LineRules } from "./record-line.ts";

function shown(line: string, rules: Partial<LineRules>): unknown {
  try {
    const { key, value, headers } = parseLine(Buffer.from(line), 7, { ...DEFAULT_LINE_RULES, ...rules });
    return [
      headers.map((header) => `${header.key}=${header.value === null ? "null" : String(header.value)}`).join("&"),
      key === null ? null : String(key),
      value === null ? null : String(value),
    ];
  } catch (error) {
    return errorCode(error);
  }
}

const all = { key: true, headers: true } as const;
const lenient = { ...all, lenient: true } as const;
const marked = { ...all, nullMarker: "NULL" } as const;

test.each<[what: string, line: string, rules: Partial<LineRules>, expected: unknown]>([
  ["a line is a value", "a\tb", {}, ["", null, "a\tb"]],
  ["an empty line is an empty value", "", {}, ["", null, ""]],
  ["the key ends at the first separator", "k\tv\tw", { key: true }, ["", "k", "v\tw"]],
  ["separators may be long", "k=>v", { key: true, keySeparator: "=>" }, ["", "k", "v"]],
  ["key and value may be empty", "\t", { key: true }, ["", "", ""]],
  ["a missing key is an error", "value", { key: true }, "ERR_LINE"],
  ["lenient: a missing key is null", "value", { key: true, lenient: true }, ["", null, "value"]],
  ["headers, key, value", "h1:a,h2:b\tk\tv", all, ["h1=a&h2=b", "k", "v"]],
  [
    "the key separator may differ from the headers delimiter",
    "h:a\tk|v",
    { ...all, keySeparator: "|" },
    ["h=a", "k", "v"],
  ],
  ["headers without a key", "h:a\tv", { headers: true }, ["h=a", null, "v"]],
  ["a header's value may contain the separator", "h:a:b\tv", { headers: true }, ["h=a:b", null, "v"]],
  ["trailing empty headers are dropped", "h:a,,\tv", { headers: true }, ["h=a", null, "v"]],
  ["separators alone yield no headers", ",,\tv", { headers: true }, ["", null, "v"]],
  ["an empty header section is one malformed header", "\tv", { headers: true }, "ERR_LINE"],
  ["a header without its separator is an error", "h\tv", { headers: true }, "ERR_LINE"],
  ["lenient: a header without its separator has a null value", "h\tk\tv", lenient, ["h=null", "k", "v"]],
  ["lenient: a single delimiter ends the headers", "h:a\tv", lenient, ["h=a", null, "v"]],
  ["lenient: a line without delimiters is a value", "v", lenient, ["", null, "v"]],
  ["null as a value", "h:a\tk\tNULL", marked, ["h=a", "k", null]],
  ["null as a key", "h:a\tNULL\tv", marked, ["h=a", null, "v"]],
  ["null as headers: none", "NULL\tk\tv", marked, ["", "k", "v"]],
  ["null as a header's value", "h:NULL,g:x\tk\tv", marked, ["h=null&g=x", "k", "v"]],
  ["null as a header's key is an error", "NULL:a\tk\tv", marked, "ERR_LINE"],
  ["the null marker must match a whole part", "h:a\tkNULL\tNULLv", marked, ["h=a", "kNULL", "NULLv"]],
])("%s", (_what, line, rules, expected) => {
  expect(shown(line, rules)).toEqual(expected);
});

test("the error for a malformed line gives its number and text", () => {
  expect(() => parseLine(Buffer.from("no key here"), 7, { ...DEFAULT_LINE_RULES, key: true })).toThrow(
    /line 7 .*no key here/,
  );
});

test("separators and the null marker must differ, except the key separator and the headers delimiter", () => {
  const conflict = (rules: Partial<LineRules>): string | undefined => ruleConflict({ ...DEFAULT_LINE_RULES, ...rules });
  expect(conflict(all)).toBeUndefined();
  expect(conflict({ ...all, headersSeparator: "\t" })).toContain("headers.delimiter and headers.separator");
  expect(conflict({ ...all, headersKeySeparator: "," })).toContain("headers.separator and headers.key.separator");
  expect(conflict({ ...all, nullMarker: ":" })).toContain("headers.key.separator and null.marker");
  expect(conflict({ keySeparator: "|", nullMarker: "|" })).toContain("null.marker and key.separator");
  expect(conflict({ key: true, keySeparator: "" })).toBe("key.separator is empty");
});

test("a header's key must be UTF-8, and loses a byte order mark", () => {
  const rules = { ...DEFAULT_LINE_RULES, headers: true };
  expect(parseLine(Buffer.from("\ufeff编号:1\tv"), 1, rules).headers[0].key).toBe("编号");
  expect(() => parseLine(Buffer.from("\xc4\xd6:1\tv", "latin1"), 7, rules)).toThrow(/^line 7 .*key is not UTF-8/);
});
