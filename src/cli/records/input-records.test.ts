import { expect, test } from "vitest";
import { OperationalError } from "../../lib/error.ts";
import { program } from "../../schemas/schema-jobs.ts";
import { SchemaWorker } from "../../schemas/worker.ts";
import { inputRecords } from "./input-records.ts";
import { DEFAULT_LINE_RULES } from "./record-line.ts";
import { lineEncoder } from "./schema-records.ts";

const RULES = { ...DEFAULT_LINE_RULES, key: true, keySeparator: "=", nullMarker: "-" };

/** Keys are hex, and values Avro. The worker's thread exceeds its limit on the value 13. */
async function read(lines, schema = "int") {
  const jobs = [];
  const run = async (input) => {
    jobs.push(input.lines.length);
    if (input.lines.includes("13")) throw new OperationalError("ERR_THREAD_LIMIT", "too slow");
    return program.run(input);
  };
  const source = { type: "AVRO", text: JSON.stringify(schema), dependencies: [] };
  const value = { name: "a.avsc", source, worker: new SchemaWorker(() => ({ run, close() {} })) };
  const encode = await lineEncoder(undefined, "t", {}, { key: "hex", value });
  const input = (async function* () {
    yield Buffer.from(`${lines.join("\n")}\n`, "latin1");
  })();
  const groups = [];
  let problem;
  try {
    for await (const group of inputRecords(input, { rules: RULES, encode, isText: true }, new AbortController().signal))
      groups.push(group);
  } catch (error) {
    problem = error.message;
  }
  const hex = (bytes) => bytes?.toString("hex") ?? "null";
  const records = groups.flat().map(({ number, record }) => `${number} ${hex(record.key)} ${hex(record.value)}`);
  return { records, groups, jobs, problem };
}

test("the lines of a chunk are encoded in one job, and keep their numbers and nulls", async () => {
  expect(await read(["aa=1", "", "bb=-", "-=2"])).toMatchObject({
    records: ["1 aa 02", "3 bb null", "4 null 04"],
    jobs: [2],
    problem: undefined,
  });
});

test.each([
  ["cc=true", "line 3 does not fit --value-format a.avsc: expected a whole number"],
  ["x=true", "line 3 does not fit --key-format hex"],
  ["cc=\xff", "line 3 does not fit --value-format a.avsc: the text is not UTF-8"],
  ["cc", "line 3 has no key"],
  ["cc=13", "too slow"],
])("the records before the line %j are yielded, and none after it", async (bad, problem) => {
  expect(await read(["aa=1", "bb=-", bad, "dd=2", "ee=[]", "ff"])).toMatchObject({
    records: ["1 aa 02", "2 bb null"],
    problem: expect.stringContaining(problem),
  });
});

test("short lines that a default makes large are encoded a few at a time", async () => {
  const schema = { type: "record", name: "R", fields: [{ name: "s", type: "string", default: "s".repeat(400_000) }] };
  const { groups } = await read(Array(7).fill("aa={}"), schema);
  expect(groups.map((group) => group.length)).toEqual([3, 3, 1]);
});
