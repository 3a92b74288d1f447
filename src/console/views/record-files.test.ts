import { parse } from "csv-parse/sync";
import { expect, test } from "vitest";
import { decoderFor } from "../../schemas/data-formats.ts";
import { csvFile, jsonLines } from "./record-files.ts";

const recordOf = (value, headers = []) => ({
  partition: 0,
  offset: 1,
  timestamp: 2,
  key: Buffer.from("李"),
  value: Buffer.from(value),
  headers,
});

async function rowOf(record, fields = [], decoder?) {
  const file = csvFile(fields, { decoder, timeZone: "Europe/Berlin" });
  await decoder?.decode([record]);
  const text = file.head + file.lines([record]);
  expect(text).toMatch(/^\ufeffpartition,/);
  return parse(text, { bom: true, columns: true })[0];
}

const ESCAPED = '{"customer": "\\u738b"}';

test("a spreadsheet gets the characters that the list shows", async () => {
  const row = await rowOf(recordOf(ESCAPED, [{ key: "h", value: Buffer.from('"\\u738b"') }]));
  expect(row).toMatchObject({ key: "李", value: '{"customer": "王"}', value_encoding: "utf8" });
  expect(JSON.parse(row.headers)).toEqual([{ name: "h", value: '"王"' }]);
  expect(await rowOf(recordOf([0xcd, 0xf5]), [], decoderFor({ value: "gbk" }))).toMatchObject({ value: "王" });
  expect(await rowOf(recordOf([0xff]))).toMatchObject({ value: "/w==", value_encoding: "base64" });
});

test("chosen columns are whole, and are never formulas", async () => {
  const payload = { long: "长".repeat(1000), formula: "=1+1", hidden: "\t@A1", n: -5, list: [1] };
  const record = recordOf(JSON.stringify({ schema: null, payload }), [
    { key: "h", value: Buffer.from("+1+1") },
    { key: "b", value: Buffer.of(0xff) },
  ]);
  const fields = [...Object.keys(payload).map((name) => `value.${name}`), "value.none", "header.h", "header.b"];
  const row = await rowOf(record, fields);
  expect(Object.keys(row)).toEqual(["partition", "offset", "timestamp", "key", "key_encoding", ...fields]);
  expect(fields.map((field) => row[field])).toEqual([
    payload.long,
    "'=1+1",
    "'\t@A1",
    "-5",
    "[1]",
    "",
    "'+1+1",
    "base64:/w==",
  ]);
  expect((await rowOf(recordOf('{"schema":null,"payload":"\\u003d1"}'))).value).toBe("'=1");
});

test("a field of a record that cannot be decoded does not pass for a missing one", async () => {
  const row = await rowOf(recordOf("abc"), ["value.a"], decoderFor({ value: "long" }));
  expect(row["value.a"]).toMatch(/^not decoded: the format long needs 8 bytes/);
});

test("a time has the offset that the zone had then, and a timestamp that is no date stays as it is", async () => {
  const timeOf = async (timestamp) => (await rowOf({ ...recordOf(""), timestamp })).timestamp;
  expect(await timeOf(Date.UTC(2026, 0, 1, 12))).toBe("2026-01-01 13:00:00.000 +01:00");
  expect(await timeOf(Date.UTC(2026, 6, 1, 12))).toBe("2026-07-01 14:00:00.000 +02:00");
  for (const odd of [-5, 9e15, 2n ** 62n]) expect(await timeOf(odd)).toBe(String(odd));
  expect(() => csvFile([], { timeZone: "Mars" })).toThrow("unknown time zone Mars");
});

test("JSON lines have one line for each record, whatever its text", () => {
  const values = ['},{"topic":', "},{", "\\", "a\nb\u2028"];
  const headers = values.map((key) => ({ key, value: Buffer.from(key) }));
  const text = jsonLines(values.map((value) => ({ topic: "t", ...recordOf(value, headers) })));
  expect(text).not.toContain("\u2028");
  const lines = text.split("\n");
  expect(lines.pop()).toBe("");
  const named = values.map((name) => ({ name, value: name }));
  expect(lines.map((line) => JSON.parse(line))).toMatchObject(values.map((value) => ({ value, headers: named })));
  expect(jsonLines([])).toBe("");
});
