import { expect, test } from "vitest";
import { parseColumns, recordRows } from "./record-rows.ts";

async function rowOf(value: string | null, columns: string[] = [], decoded?: object) {
  const record = {
    key: null,
    value: value === null ? null : Buffer.from(value),
    headers: [{ key: "a.b", value: Buffer.from("web") }],
  };
  const decoder = decoded && { decode() {}, get: (bytes) => (bytes === null ? undefined : decoded) };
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
