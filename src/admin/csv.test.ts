import { expect, test } from "vitest";
import { errorCode } from "../lib/error.ts";
import { formatCsv, formatResetPlan, parseResetPlan } from "./csv.ts";

const codeOf = (task: () => unknown): string | undefined => {
  try {
    task();
    return undefined;
  } catch (error) {
    return `${errorCode(error)} ${(error as Error).message.split(" ")[0]}`;
  }
};

test("quotes strings of 25 or more characters, and those with a space, a quote or a comma", () => {
  const [plain, long] = ["x".repeat(24), "x".repeat(25)];
  expect(
    formatCsv([
      [plain, 0, 5],
      [long, 1, 6],
      ["a b", 2, 7],
      ['a"b', 3, 8],
      ["a,b", 4, 9],
    ]),
  ).toBe(`${plain},0,5\n"${long}",1,6\n"a b",2,7\n"a""b",3,8\n"a,b",4,9\n`);
});

test("round-trips plans with and without a group, with carriage returns and empty lines", () => {
  const rows = [
    { group: 'g "1"', topic: "t,1", partition: 0, offset: 5 },
    { group: "x".repeat(30), topic: "t", partition: 12, offset: 7 },
  ];
  const text = formatCsv(rows.map(({ group, topic, partition, offset }) => [group, topic, partition, offset]));
  for (const input of [text, `${text}\n`, text.replaceAll("\n", "\r\n")]) {
    for (const single of [true, false]) expect(parseResetPlan(input, { origin: "f", single })).toEqual(rows);
  }
  expect(parseResetPlan(' t x , 1 ,"2"\n', { origin: "f", single: true })).toEqual([
    { topic: "t x", partition: 1, offset: 2 },
  ]);
});

test("rejects a malformed line with its location", () => {
  const parse = (text: string, single = true) => codeOf(() => parseResetPlan(text, { origin: "f", single }));
  expect(parse("t,0,1\nt,1\n")).toBe("ERR_CSV f:2:");
  expect(parse("t,0,1\ng,t,0,1\n")).toBe("ERR_CSV f:2:");
  expect(parse("t,0,1\n", false)).toBe("ERR_CSV f:1:");
  expect(parse("t,0,\n")).toBe("ERR_CSV f:1:");
  expect(parse("t,0,9223372036854775808\n")).toBe("ERR_CSV f:1:");
  expect(parse("t,9007199254740993,0\n")).toBe("ERR_CSV f:1:");
  expect(parse('"t,0,1\n')).toBe("ERR_CSV f:1:");
});

test.each([
  ["semicolons", "t;0;1234\r\n"],
  ["tabs and old line ends", "t\t0\t1234\r\r"],
  ["Excel's sep line", "sep=|\r\nt|0|1234"],
  ["empty rows and columns", ",,,,\n \nt,0,1234,,\n,,,,\n"],
  ["spaces around quotes", '"t" , "0", "1234"'],
  ["a header", "topic,partition,offset\nt,0,1234"],
  ["a title, and named columns among others", "Plan, March\n\n;NEW-OFFSET;Note;Topic;Partition\n;1234;x;t;0"],
  ["thousands separators", 't,0,"1,234"'],
  ["decimals", "t;0,00;1.234,00"],
  ["a narrow space", "t;0.0;1\u202f234"],
])("reads a plan with %s", (_what, text) => {
  expect(parseResetPlan(text, { origin: "f", single: true })).toEqual([{ topic: "t", partition: 0, offset: 1234 }]);
});

test("keeps group ids exact, also those that look like a header or contain another delimiter", () => {
  const plan = ["", " g ", "a;1;2", "a\rb", "group", "订单"].map((group) => ({
    group,
    topic: "topic",
    partition: 0,
    offset: 1,
  }));
  for (const rows of [plan, ...plan.map((row) => [row])])
    expect(parseResetPlan(formatResetPlan(rows, { single: false }).text, { origin: "f", single: true })).toEqual(rows);
});

test.each([
  ["t,0,1\n\nt,1,1.23E+11", 'f:3: "1.23E+11" is not a valid offset'],
  ["t;0;1.000", 'f:1: "1.000" is not a valid offset'],
  ["t,0,1.5", 'f:1: "1.5" is not a valid offset'],
  ["t,0,x\nt,1,5", 'f:1: "x" is not a valid offset'],
  ["topic,partition,current-offset,new-offset\nt,0,1,2", "f:1: expected one offset column"],
])("does not guess at %j", (text, message) => {
  expect(() => parseResetPlan(text, { origin: "f", single: true })).toThrow(message);
});

test("warns of an export that is too long to import", () => {
  const row = { group: "g".repeat(32_000), topic: "t", partition: 0, offset: 0 };
  const { warnings } = formatResetPlan(
    Array.from({ length: 2100 }, () => row),
    { single: false },
  );
  expect(warnings).toEqual([expect.stringContaining("split this export")]);
});
