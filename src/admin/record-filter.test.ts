import { describe, expect, it } from "vitest";
import { applyFilters, parseFilters } from "./record-filter.ts";

const RECORD = {
  key: Buffer.from("007"),
  value: Buffer.from(
    '{"id":9007199254740993,"long":"9223372036854775807","price":10.50,"paid":true,"note":null,"word":"null",' +
      '"a.b":"x y","user":{"name":"Zoë"},"items":[{"sku":"A-1"},{"sku":"B=2"}]}',
  ),
  headers: [
    { key: "via", value: Buffer.from("web") },
    { key: "via", value: Buffer.from("proxy") },
    { key: "trace.id", value: Buffer.from("") },
  ],
};

describe("record filters", () => {
  it.each([
    ["key=007", "key=7"],
    ["key<8", "key<7"],
    ["value~Zoë", "value~zoë"],
    ["value!~Bob", "value!~Zoë"],
    ["value.id=9007199254740993", "value.id=9007199254740992"],
    ["value.id>9007199254740992", "value.id>9007199254740993"],
    ["value.long>=9223372036854775807", "value.long<=9223372036854775806"],
    ["value.price == 10.5", "value.price != 1.05e1"],
    ["value.paid=true", "value.paid>0"],
    ["value.note=null", 'value.note="null"'],
    ['value.word="null"', "value.word=null"],
    ["value.missing=null", "value.missing<1"],
    ["value.missing!=1", "value.missing~null"],
    ['value."a.b"=x y', "value.a.b=x y"],
    ["value.user.name=Zoë", "value.user.constructor!=null"],
    ["value.items[1].sku=B=2", "value.items[2].sku=B=2"],
    ["value.items~A-1", "value.items.length=2"],
    ["header.via=proxy", "header.via!=proxy"],
    ["header.trace.id=", "header.trace.id=null"],
    ["header.other=null", "header.other="],
  ])("matches %s, but not %s", (yes, no) => {
    expect(applyFilters(parseFilters([yes]), RECORD)).toBe(true);
    expect(applyFilters(parseFilters([no]), RECORD)).toBe(false);
    expect(applyFilters(parseFilters([yes, no]), RECORD)).toBe(false);
  });

  it.each([
    ["value.at=2026-12-31 21:30:05.5 +08:00", 'value.at="2026-12-31T13:30:05.5Z"'],
    ["value.at=1798723805500", "value.at>1798723805500"],
    ["value.ms=2026-12-31T13:30:05.5Z", "value.ms<2026-12-31"],
    ["value.fine>2026-12-31T13:30:05Z", "value.fine=2026-12-31T13:30:05Z"],
    ["value.version=1.10", "value.version=1.1"],
  ])("compares times by value, and other strings as text: %s, but not %s", (yes, no) => {
    const fields = {
      at: "2026-12-31T13:30:05.500Z",
      ms: 1798723805500,
      fine: "2026-12-31T13:30:05.000001Z",
      version: "1.10",
    };
    const record = { ...RECORD, value: Buffer.from(JSON.stringify(fields)) };
    expect([yes, no].map((filter) => applyFilters(parseFilters([filter]), record))).toEqual([true, false]);
  });

  it("compares a whole key as text, even if it looks like a time", () => {
    const record = { ...RECORD, key: Buffer.from("2026-01-05") };
    expect(applyFilters(parseFilters(["key=1767571200000"]), record)).toBe(false);
  });

  it("finds no fields in a value that is not JSON", () => {
    for (const value of [null, Buffer.from("[INFO] started"), Buffer.of(0xff), Buffer.from("[".repeat(100_000))])
      expect(applyFilters(parseFilters(["value.a=null"]), { ...RECORD, value })).toBe(true);
  });

  it("reads a repeated key, a byte order mark and deep nesting", () => {
    for (const text of ['{"a":2,"a":1}', '\ufeff{"a":1}', `{"a":1,"b":${"[".repeat(300)}${"]".repeat(300)}}`])
      expect(applyFilters(parseFilters(["value.a=1"]), { ...RECORD, value: Buffer.from(text) })).toBe(true);
  });

  it("reports JSON that it cannot read, unless another filter rules the record out", () => {
    for (const text of ['{"a":1', '{"a":1,"n":NaN}', `{"a":${"[".repeat(100_000)}`]) {
      const record = { ...RECORD, value: Buffer.from(text) };
      expect(applyFilters(parseFilters(["value.a!=1", "key=007"]), record)).toHaveProperty("problem");
      expect(applyFilters(parseFilters(["value.a!=1", "key=other"]), record)).toBe(false);
    }
  });

  it.each([
    ["--registry", undefined],
    ["refused", { get: () => ({ schemaId: 1, problem: "refused" }) }],
  ])("reports undecoded data (%s), unless its bytes settle the filter", (cause, decoder) => {
    const record = { ...RECORD, value: Buffer.from("\0\0\0\0\u0001text") };
    const apply = (filter: string) => applyFilters(parseFilters([filter]), record, decoder);
    for (const filter of ["value.a=1", "value.a!=1", "value.a=null", "value~failed", "value!~failed", "value=text"])
      expect(apply(filter)).toEqual({ problem: expect.stringContaining(cause) });
    expect(["value~text", "value!~text", "value=null"].map(apply)).toEqual([true, false, false]);
  });

  it("looks at the decoded key and value", () => {
    const get = (bytes: Buffer | null) =>
      ({ schemaId: 1, schemaType: "AVRO", json: bytes === RECORD.key ? '"ann"' : '{"n":2}' }) as const;
    expect(applyFilters(parseFilters(["key=ann", "value.n=2", "value!~price"]), RECORD, { get })).toBe(true);
  });

  it.each([
    ["status=paid", "start it with key, value or header"],
    ["values=1", "start it with key, value or header"],
    ["header=1", "name the header"],
    ["value.a", "at its end"],
    ["value..a=1", "at '..a=1'"],
    ["value.a>soon", "expected a number after >"],
    ["value.a=>1", "unexpected > after ="],
    ["value.a='x'", "double quotes"],
    ["value.a=1 && value.b=2", "a filter of its own"],
    ["value.a>1 OR key = b", "a filter of its own"],
    ['key="a', "not a valid JSON string"],
  ])("refuses %s", (text, message) => expect(() => parseFilters([text])).toThrow(message));

  it("has limits", () => {
    expect(() => parseFilters([`key=${"x".repeat(997)}`])).toThrow("at most 1000 characters");
    expect(() => parseFilters(Array.from({ length: 21 }, () => "key=a"))).toThrow("at most 20");
  });
});

it.each([
  ["value.op=d", true],
  ["value.op!=d", false],
  ["value.op=null", false],
  ["value.payload.op=d", true],
  ["value.schema=null", true],
])("in Connect's envelope, %s is %s", (filter, verdict) => {
  const record = { key: null, headers: [], value: Buffer.from('{"schema":null,"payload":{"op":"d"}}') };
  expect(applyFilters(parseFilters([filter]), record)).toBe(verdict);
});
