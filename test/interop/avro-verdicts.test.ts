import { join } from "node:path";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { SEED_OFFSET } from "../support/harness/seed.ts";
import { fingerprintOf } from "../../src/schemas/avro/fingerprint.ts";
import { linkSchema, readSchema } from "../../src/schemas/avro/link.ts";
import { schemaOf } from "../../src/schemas/testing.ts";
import { mavenClassPath } from "../support/apache/apache-kafka.ts";
import { JAVA, jvm } from "../support/apache/jvm.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { run } from "../support/harness/processes.ts";
import { avroSchema } from "../support/schemas/avro-schemas.ts";
import { related } from "../support/schemas/related.ts";

const PAIRS = 5000;
const classPath = await mavenClassPath("avro-1.12.0", ["org.apache.avro:avro:1.12.0"]);

test.skipIf(classPath === undefined)(
  "verdicts, canonical forms and fingerprints equal those of Apache Avro's Java library",
  async () => {
    const sampled = await fc.sample(related(avroSchema), { numRuns: 2 * PAIRS, seed: SEED_OFFSET + 1 });
    const lines = sampled
      .map((pair) => pair.map((schema) => JSON.stringify(schema)))
      .filter(([reader, writer]) => reader !== writer)
      .map((pair) => pair.join("\t"));
    const pairs = [...new Set(lines)].slice(0, PAIRS);
    expect(pairs).toHaveLength(PAIRS);
    const source = join(packageRoot, "test/support/schemas/AvroVerdicts.java");
    const java = await run(JAVA, jvm(classPath ?? "", source), { input: pairs.join("\n"), timeoutMs: 120_000 });
    expect(java).toMatchObject({ code: 0 });
    const theirs = java.stdout.trimEnd().split("\n");
    const differences = pairs.flatMap((pair, index) => {
      const [readerText, writerText] = pair.split("\t");
      const reader = schemaOf("AVRO", readerText);
      const fingerprint = fingerprintOf(linkSchema(readSchema(readerText), new Map()));
      const verdict = reader.reasons(schemaOf("AVRO", writerText)).length === 0 ? "COMPATIBLE" : "INCOMPATIBLE";
      const ours = [verdict, reader.canonical(), fingerprint].join("\t");
      return ours === theirs[index] ? [] : [{ pair, ours, theirs: theirs[index] }];
    });
    expect(differences.toSorted((a, b) => a.pair.length - b.pair.length).slice(0, 3)).toEqual([]);
    const compatible = theirs.filter((line) => line.startsWith("COMPATIBLE")).length;
    expect(Math.min(compatible, PAIRS - compatible)).toBeGreaterThan(PAIRS / 5);
  },
  180_000,
);
