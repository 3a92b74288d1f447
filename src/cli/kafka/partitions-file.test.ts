import { expect, test } from "vitest";
import { readAssignmentFile, readOffsetsFile, readPartitionsFile, readTopicsFile } from "./partitions-file.ts";

const FILE = { option: "--file", path: "f.json" };
const ENTRY = '{"topic": "t", "partition": 0, "offset": 4, "replicas": [1]}';
const TEXT = `{"topics": [${ENTRY}],\n"partitions": [${ENTRY}]}`;
const AT = { topic: "t", partition: 0 };

function saved(content) {
  const warnings = [];
  return {
    host: { disk: { readFile: async () => Buffer.from(content) } },
    err: (line) => warnings.push(line),
    warnings,
  };
}

test.each([
  ["a closing brace too many", `${TEXT}}`, true],
  ["a second object", `${TEXT}\n{"partitions": []}`, true],
  ["the end of a here-document", `${TEXT}\nEOF\n`, true],
  ["blank lines", `\r\n ${TEXT}\r\n\r\n`, false],
  ["repeated keys", `{"topics": 1, "partitions": [], ${TEXT.slice(1)}`, false],
  ["braces and backslashes in a string", `{"note": "}\\" C:\\data\\users\\\\", ${TEXT.slice(1)}`, false],
  ["a byte order mark", `\ufeff${TEXT}`, false],
  ["UTF-16", Buffer.from(`\ufeff${TEXT}`, "utf16le"), false],
])("every file may have %s", async (_name, content, warns) => {
  const io = saved(content);
  expect(await readTopicsFile(io, FILE)).toEqual(["t"]);
  expect(io.warnings).toEqual(warns ? ["Warning: f.json: the JSON ends on line 2, and the rest is ignored"] : []);
  expect(await readPartitionsFile(io, FILE)).toEqual([AT]);
  expect(await readOffsetsFile(io, FILE)).toEqual([{ ...AT, offset: 4 }]);
  expect(await readAssignmentFile(io, FILE, true)).toEqual([{ ...AT, replicas: [1], logDirs: ["any"] }]);
});

test("an offset may be any long", async () => {
  const io = saved(TEXT.replaceAll("4", "9223372036854775807"));
  expect(await readOffsetsFile(io, FILE)).toEqual([{ ...AT, offset: Number.MAX_SAFE_INTEGER }]);
});

test.each([
  ["{}", []],
  [`{"partitions": [${ENTRY}, ${ENTRY.replace("[1]", "[2]")}]}`, [[2]]],
  [TEXT.replaceAll("[1]", "[1, 1]"), [[1, 1]]],
  [TEXT.replaceAll("[1]", '[1], "log_dirs": ["data"]'), [[1]]],
])("%s can be verified or cancelled, and not executed", async (text, replicas) => {
  expect((await readAssignmentFile(saved(text), FILE, false)).map((one) => one.replicas)).toEqual(replicas);
  await expect(readAssignmentFile(saved(text), FILE, true)).rejects.toMatchObject({ code: "ERR_USAGE" });
});

test("a file without topics has none, with a warning", async () => {
  const io = saved('{"version": 1}');
  expect([await readTopicsFile(io, FILE), io.warnings]).toEqual([[], [expect.stringContaining('no "topics"')]]);
});

test.each(["", "[]", `text ${TEXT}`, TEXT.slice(0, -1)])("%j is refused", async (text) => {
  await expect(readTopicsFile(saved(text), FILE)).rejects.toThrow("f.json");
});
