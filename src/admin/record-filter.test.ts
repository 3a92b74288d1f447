import { describe, expect, it } from "vitest";
import { matchesFilters, parseFilters } from "./record-filter.ts";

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
    expect(matchesFilters(parseFilters([yes]), RECORD)).toBe(true);
    expect(matchesFilters(parseFilters([no]), RECORD)).toBe(false);
    expect(matchesFilters(parseFilters([yes, no]), RECORD)).toBe(false);
  });

  it("finds no fields in a value that is not JSON", () => {
    for (const value of [null, Buffer.from('{"a":1'), Buffer.of(0xff), Buffer.from("[".repeat(100_000))])
      expect(matchesFilters(parseFilters(["value.a=null"]), { ...RECORD, value })).toBe(true);
  });

  it("looks at the decoded key and value", () => {
    const get = (bytes: Buffer | null) =>
      ({ schemaId: 1, schemaType: "AVRO", json: bytes === RECORD.key ? '"ann"' : '{"n":2}' }) as const;
    expect(matchesFilters(parseFilters(["key=ann", "value.n=2", "value!~price"]), RECORD, { get })).toBe(true);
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
    ['key="a', "not a valid JSON string"],
  ])("refuses %s", (text, message) => expect(() => parseFilters([text])).toThrow(message));

  it("has limits", () => {
    expect(() => parseFilters([`key=${"x".repeat(997)}`])).toThrow("at most 1000 characters");
    expect(() => parseFilters(Array.from({ length: 21 }, () => "key=a"))).toThrow("at most 20");
  });
});
