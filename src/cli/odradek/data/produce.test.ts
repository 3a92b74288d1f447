import { expect, test } from "vitest";
import { parseLine } from "../../records/record-line.ts";
import { lineRules } from "./produce.ts";

test.each([",", ":", "\t"])("--null %j works when no separator in use equals it", (marker) => {
  expect(parseLine(Buffer.from(marker), 1, lineRules({ null: marker })).value).toBeNull();
  expect(parseLine(Buffer.from(`k=${marker}`), 1, lineRules({ null: marker, keySeparator: "=" }))).toEqual({
    headers: [],
    key: Buffer.from("k"),
    value: null,
  });
});

test.each([
  [{ null: ",", headers: true }, /^--null "," .*--headers/],
  [{ null: ":", headers: true }, /^--null ":" .*--headers/],
  [{ null: "\t", headers: true }, /^--null "\\t" .*--headers/],
  [{ null: "|", keySeparator: "|" }, /^--null "\|" .*--key-separator/],
  [{ keySeparator: "" }, /^--key-separator is empty/],
])("rejects %j and names the flags", (options, message) => {
  expect(() => lineRules(options)).toThrow(message);
});
