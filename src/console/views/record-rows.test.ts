import { expect, test } from "vitest";
import { parseFilters } from "../../admin/record-filter.ts";
import { matcherOf } from "./record-matcher.ts";
import { parseColumns, recordRows } from "./record-rows.ts";

async function rowOf(value: string | null, columns: string[] = [], decoded?: object) {
  const record = {
    key: null,
    value: value === null ? null : Buffer.from(value),
    headers: [{ key: "a.b", value: Buffer.from("web") }],
  };
  const decoder = decoded && {
    decode: (records) => records.length,
    forget() {},
    get: (bytes) => (bytes === null ? undefined : decoded),
  };
  const {
    records: [row],
    fields,
  } = await recordRows([record], parseColumns(columns), decoder);
  return { payload: row.connect.value?.data, cells: row.cells.map((cell) => cell?.data), fields };
}

test("takes an envelope's payload and fields from beyond the preview, with all their digits", async () => {
  const payload = '{"id":9007199254740993,"x y":{"ok":false},"items":[1]}';
  const value = `{"schema":{"type":"struct","doc":"${"x".repeat(3000)}"},"payload":${payload}}`;
  const fields = ["value.payload.id", 'value.payload."x y".ok', "value.payload.items", 'header."a.b"'];
  expect(await rowOf(value, [...fields, "value", "value.none"])).toEqual({
    payload,
    fields,
    cells: ["9007199254740993", "false", "[1]", "web", payload, undefined],
  });
});

test("finds no envelope or field in other data", async () => {
  const deep = `{"schema":null,"payload":${"[".repeat(50_000)}${"]".repeat(50_000)}}`;
  for (const value of [
    null,
    "text",
    '{"schema":',
    '{"schema":"v1","payload":1}',
    '{"schema":null,"payload":1,"b":2}',
    deep,
  ])
    expect(await rowOf(value, ["value.a"])).toMatchObject({ payload: undefined, cells: [undefined] });
});

test("shows a decoded field as the record's details do", async () => {
  const decoded = { format: "avro", json: '{"day":1}', logicalTypes: { "/day": "date" } };
  expect((await rowOf("\x02", ["value.day"], decoded)).cells).toEqual(["1970-01-02"]);
});

test("refuses invalid columns", () => {
  expect(() => parseColumns(["id"])).toThrow("invalid column 'id': start it with key, value or header");
  expect(() => parseColumns(["value.a=1"])).toThrow("unexpected '=1'");
  expect(() => parseColumns(Array(21).fill("key"))).toThrow("at most 20");
  expect(() => parseColumns([`value.${"a".repeat(200)}`])).toThrow("at most 200");
});

function matches(record, criteria, decoded?: object): boolean {
  const decoder = decoded && { get: (bytes) => (bytes === null ? undefined : decoded) };
  return matcherOf({ ...criteria, decoder }).matches({ key: null, value: null, headers: [], ...record });
}

const envelope = (payload) => Buffer.from(JSON.stringify({ schema: { type: "struct" }, payload }));

test("each listed field finds its record by the text of its cell, with or without the envelope's payload step", async () => {
  const payload = { after: { id: 7, "a b": '王 "x"' }, schema: "public", payload: { n: 1.5 }, op: "c", tags: ["a"] };
  const value = envelope(payload);
  const fields = (await rowOf(String(value))).fields.filter((field) => field.startsWith("value"));
  const { cells } = await rowOf(String(value), fields);
  expect(fields).toHaveLength(6);
  for (const [index, field] of fields.entries())
    for (const path of [field, field.replace(".payload", "")]) {
      const holds = (condition) => matches({ value }, { where: parseFilters([path + condition]) });
      const text = JSON.stringify(cells[index]);
      expect([path, holds(`=${text}`), holds(`!=${text}`), holds("=other")]).toEqual([path, true, false, false]);
    }
  expect((await rowOf(String(value), ["value.after.id", "value.schema.type"])).cells).toEqual(["7", "struct"]);
});

test.each([
  ["key=1001", { key: envelope(1001) }, true],
  ["key>1001", { key: envelope(1001) }, false],
  ["value=王", { value: envelope("王") }, true],
  ['value~say "hi"', { value: envelope('I say "hi"') }, true],
  ["value=null", { value: envelope(null) }, false],
  ["value.after=null", { value: envelope({ after: 1 }) }, false],
  ["value.id=1", { value: Buffer.from('{"schema":"v1","payload":{"id":1}}') }, false],
])("the condition %s sees an envelope as the list does", (condition, record, expected) => {
  expect(matches(record, { where: parseFilters([condition]) })).toBe(expected);
});

test("a part of a date is found as it is shown and as it is stored", () => {
  const decoded = { format: "avro", json: '{"day":20454}', logicalTypes: { "/day": "date" } };
  const holds = (condition) => matches({ value: Buffer.of(2) }, { where: parseFilters([condition]) }, decoded);
  const conditions = ["value.day~2026-01", "value~2026-01", "value.day~2045", "value.day!~2026-01", "value.day~2027"];
  expect(conditions.map(holds)).toEqual([true, true, true, false, false]);
});

test("the text filter finds a cell's quotes, and a header's binary number", () => {
  const finds = (text, record) => matches(record, { filter: { text, field: "any" } });
  expect(finds('say "hi"', { value: Buffer.from(JSON.stringify({ note: 'I say "hi"' })) })).toBe(true);
  const headers = [{ key: "kafka_dlt-original-partition", value: Buffer.of(0, 0, 1, 0) }];
  expect([finds("partition=256", { headers }), finds("partition=257", { headers })]).toEqual([true, false]);
});
