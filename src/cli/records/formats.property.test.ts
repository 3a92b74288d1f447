// @tier release
// @isolated
import avsc from "avsc";
import * as fc from "fast-check";
import { beforeAll, expect, test, vi } from "vitest";
import { recordCommands } from "../../../test/support/commands/record-commands.ts";
import { avroContainer } from "../../../test/support/schemas/avro-container.ts";
import { writeFileSync } from "../../host/durable-file.ts";
import { fingerprintOf } from "../../schemas/avro/fingerprint.ts";
import { linkSchema, readSchema } from "../../schemas/avro/link.ts";
import { AVRO_FRAMINGS, PLAIN_FORMATS } from "../../schemas/format-names.ts";
import { framed } from "../../schemas/record-decoder.ts";

// A simulated world cannot wait for a real thread.
vi.mock("../../host/real/threads.ts", async (original) => {
  const { program } = await import("../../schemas/schema-jobs.ts");
  return { ...(await original()), boundedThread: () => ({ run: async (input) => program.run(input), close() {} }) };
});

const RUNS = { numRuns: 3 };
const many = (value) => fc.array(value, { minLength: 30, maxLength: 60 });

let commands;
let topics = 0;
beforeAll(async () => void (commands = await recordCommands()));

const save = (path, text) => writeFileSync(commands.host.disk, path, Buffer.from(text));

async function produce(format, lines) {
  const topic = `t${topics++}`;
  await commands.create(topic, 1);
  await commands.lines(`produce ${topic} --value-format ${format}`, { input: Buffer.from(`${lines.join("\n")}\n`) });
  return topic;
}

const produceJson = (format, values) =>
  produce(
    format,
    values.map((value) => JSON.stringify(value)),
  );
const produceBytes = (values) =>
  produce(
    "hex",
    values.map((bytes) => bytes.toString("hex")),
  );
const utf8 = (output) => Buffer.from(output, "latin1").toString();
/** Fails on a warning. */
const consume = async (topic, format) =>
  (await commands.lines(`consume ${topic} -e --value-format ${format}`)).map(utf8);
const consumeJson = async (topic, format) => (await consume(topic, format)).map((line) => JSON.parse(line));

const textIn = (min, max) => fc.string({ unit: fc.integer({ min, max }).map((code) => String.fromCodePoint(code)) });
const PLAIN_VALUES = {
  text: fc.string({ unit: "grapheme" }),
  hex: fc.uint8Array().map((bytes) => Buffer.from(bytes).toString("hex")),
  integer: fc.integer().map(String),
  long: fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }).map(String),
  double: fc.double().map((number) => (Object.is(number, -0) ? "-0.0" : String(number))),
  uuid: fc.uuid(),
  uuid16: fc.uuid(),
  gbk: fc.oneof(fc.string(), textIn(0x4e_00, 0x9f_a5)),
  latin1: fc.oneof(fc.string(), textIn(0xa0, 0xff)),
};

test.each(PLAIN_FORMATS)("%s is read as it was written", async (format) => {
  const property = fc.property(many(PLAIN_VALUES[format]), async (lines) => {
    expect(await consume(await produce(format, lines), format)).toEqual(lines);
  });
  await fc.assert(property, RUNS);
});

/** In Avro, these constants are the first bytes of the framings. */
const int = fc.oneof(fc.constant(0), fc.constantFrom(-98, -40), fc.integer());
const schemaId = fc.oneof(fc.integer({ min: 1, max: 40 }), fc.integer({ min: 1, max: 0xff_ffff }));
const result = fc.record({ code: int, retries: int, id: fc.string({ maxLength: 60, size: "max" }) });
const recordOf = (types) => ({
  type: "record",
  name: "R",
  fields: Object.entries(types).map(([name, type]) => ({ name, type })),
});
const RESULT = recordOf({ code: "int", retries: "int", id: "string" });
const SCHEMAS = [
  [RESULT, fc.oneof(result, fc.string({ minLength: 16, maxLength: 55 }).map(ambiguousResult))],
  [
    recordOf({
      note: ["null", "string"],
      done: "boolean",
      sizes: { type: "array", items: "int" },
      n: "int",
      id: "string",
    }),
    fc.record({
      note: fc.option(fc.string(), { freq: 2 }),
      done: fc.boolean(),
      sizes: fc.array(int),
      n: int,
      id: fc.string(),
    }),
  ],
  ["string", fc.string({ unit: "grapheme" })],
];
const AMBIGUOUS = ambiguousResult("0".repeat(27));

/** Without its first five bytes, it is another result, whose id is `rest`. */
function ambiguousResult(rest) {
  return { code: 0, retries: 0, id: `00d7${String.fromCodePoint(2 * rest.length)}${rest}` };
}

const FRAME = {
  registry: (data, _, id) => framed(id, data),
  "single-object": (data, schema) => {
    const fingerprint = fingerprintOf(linkSchema(readSchema(JSON.stringify(schema)), new Map()));
    return Buffer.concat([Buffer.from(`c301${fingerprint}`, "hex"), data]);
  },
  container: (data, schema) => avroContainer(schema, [[1, data]], "deflate"),
};

test.each(AVRO_FRAMINGS)("Avro in the framing %s is read as it was written, or with a warning", async (framing) => {
  for (const [schema, value] of SCHEMAS) {
    save("/a.avsc", JSON.stringify(schema));
    const type = avsc.Type.forSchema(schema);
    const property = fc.property(many(value), schemaId, async (values, id) => {
      const topic = await (framing === "plain"
        ? produceJson("/a.avsc", values)
        : produceBytes(values.map((one) => FRAME[framing](type.toBuffer(one), schema, id))));
      expect(await consumeJson(topic, `/a.avsc:${framing}`)).toEqual(values);

      const { stdout, stderr } = await commands.odradek(`consume ${topic} -e --json --value-format /a.avsc`);
      const read = utf8(stdout)
        .trimEnd()
        .split("\n")
        .map((line) => JSON.parse(line).value);
      const isGuess = read.map(({ possibleFramings = [] }) => possibleFramings.includes(framing));
      const certain = (all) => all.filter((_, index) => !isGuess[index]);
      expect(certain(read).map(({ json }) => json)).toEqual(certain(values));
      expect(stderr.includes(`FILE.avsc:${framing}`)).toBe(isGuess.includes(true));
    });
    await fc.assert(property, RUNS);
  }
});

test("Protobuf is read as it was written, with or without a schema id", async () => {
  save("/a.proto", 'syntax = "proto3"; message R { int32 code = 1; sint32 retries = 2; string id = 3; }');
  const property = fc.property(many(result), schemaId, async (values, id) => {
    const plain = await produceJson("/a.proto", values);
    const withId = await produceBytes(
      (await consume(plain, "hex")).map((hex) => framed(id, Buffer.from(`00${hex}`, "hex"))),
    );
    for (const topic of [plain, withId]) expect(await consumeJson(topic, "/a.proto")).toEqual(values);
  });
  await fc.assert(property, RUNS);
});

test("Avro that fits two framings is neither printed nor copied silently, and only a named framing is tried", async () => {
  const { odradek } = commands;
  save("/a.avsc", JSON.stringify(RESULT));
  const topic = await produceJson("/a.avsc:plain", [AMBIGUOUS, AMBIGUOUS]);
  const as = `${topic} --value-format /a.avsc`;
  expect(await consumeJson(topic, "/a.avsc:plain")).toEqual([AMBIGUOUS, AMBIGUOUS]);
  const { stdout, stderr } = await odradek(`consume ${as} -e --json`);
  expect(stderr).toMatch(/^warning: .* fits the Avro framings registry and plain.*FILE.avsc:plain\n$/);
  for (const [line, message] of [
    [`produce ${as} --json`, "fitted several Avro framings"],
    [`produce ${as}:registry --json`, "can only be read"],
    [`consume ${as}:container -e`, "does not start like a container"],
    [`consume ${as}:single-object -e`, "does not start like a single object"],
    [`consume ${as}:bare -e`, "must be one of registry, single-object, plain, container"],
  ])
    expect((await odradek(line, { input: stdout })).stderr).toContain(message);
});

test("a schema's error names a file beside it that is not UTF-8, which does not matter if it is not needed", async () => {
  commands.host.disk.makeDirectorySync("/schemas");
  const record = (name, type, doc) => JSON.stringify({ type: "record", name, doc, fields: [{ name: "f", type }] });
  save("/schemas/b.avsc", Buffer.from(record("B", "int", "caf\u00e9"), "latin1"));
  save("/schemas/a.avsc", record("A", "B"));
  const { stderr } = await commands.odradek("produce t --value-format /schemas/a.avsc");
  expect(stderr).toContain("/schemas/b.avsc:1: this line is not UTF-8");
  save("/schemas/c.avsc", record("B", "int"));
  const topic = await produceJson("/schemas/a.avsc", [{ f: { f: 1 } }]);
  expect(await consumeJson(topic, "/schemas/a.avsc")).toEqual([{ f: { f: 1 } }]);
});
