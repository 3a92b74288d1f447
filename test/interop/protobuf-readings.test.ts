import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { schemaOf } from "../../src/schemas/testing.ts";
import { mavenClassPath } from "../support/apache/apache-kafka.ts";
import { JAVA, jvm } from "../support/apache/jvm.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { run } from "../support/harness/processes.ts";
import { SEED_OFFSET } from "../support/harness/seed.ts";
import { protobufRecord } from "../support/schemas/protobuf-records.ts";
import { related } from "../support/schemas/related.ts";

const PAIRS = 3000;
const classPath = await mavenClassPath("protobuf-4.29.3", ["com.google.protobuf:protobuf-java-util:4.29.3"]);

/** The two print different digits for the same float, and different numbers of U+FFFD for the same bytes. */
function comparable(json: string) {
  const floats = (value) =>
    JSON.parse(JSON.stringify(value), (_, one) => (typeof one === "number" ? Math.fround(one) : one));
  return JSON.parse(json.replace(/\ufffd+/g, "?"), (key, value) => (key.startsWith("float") ? floats(value) : value));
}

function reading(reader, payload) {
  try {
    const notes = {};
    const json = reader.decode(payload, { notes, needsTypes: false });
    return [notes.unknownFields === undefined ? "whole" : "partial", comparable(json)];
  } catch (error) {
    if (error.code !== "ERR_SCHEMA_DATA") throw error;
    return [error.message.includes("tag: varint overflows") ? "overlong tag" : "refused", null];
  }
}

test.skipIf(classPath === undefined)(
  "data of another schema is read as Google's Java library reads it",
  async () => {
    const versions = await fc.sample(related(protobufRecord), { numRuns: PAIRS / 2, seed: SEED_OFFSET + 1 });
    const payloads = versions.map(([{ schema, value }]) => schemaOf("PROTOBUF", schema).encode(JSON.stringify(value)));
    // Each reader gets the data of a related schema, and that of an unrelated one.
    const pairs = versions.flatMap(([, { schema }], index) => {
      const reader = schemaOf("PROTOBUF", schema);
      return [payloads[index], payloads.at(index - 1)].map((payload) => ({ schema, reader, payload }));
    });
    const input = pairs
      .map(({ reader, payload }) => `${reader.formatted("serialized")}\t${payload.toString("base64", 1)}`)
      .join("\n");
    const source = join(packageRoot, "test/support/schemas/ProtobufReadings.java");
    const java = await run(JAVA, jvm(classPath ?? "", source), { input, timeoutMs: 120_000 });
    expect(java).toMatchObject({ code: 0 });
    const lines = java.stdout.split("\n").map((line) => line.split("\t"));
    const differences = pairs.flatMap(({ schema, reader, payload }, index) => {
      const [ours, theirs] = [reading(reader, payload), [lines[index][0], comparable(lines[index][1])]];
      // Java reads only the low 32 bits of a tag that has more. No writer makes such a tag, and we refuse it.
      return ours[0] === "overlong tag" || isDeepStrictEqual(ours, theirs)
        ? []
        : [{ schema, data: payload.toString("hex", 1), ours, theirs }];
    });
    expect(differences.slice(0, 5).map((one) => JSON.stringify(one))).toEqual([]);
    for (const outcome of ["whole", "partial", "refused"])
      expect(lines.filter(([found]) => found === outcome).length).toBeGreaterThan(PAIRS / 50);
  },
  180_000,
);
