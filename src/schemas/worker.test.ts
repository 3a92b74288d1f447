// @tier release
import { expect, onTestFinished, test } from "vitest";
import { avroContainer } from "../../test/support/schemas/avro-container.ts";
import { boundedThread } from "../host/real/threads.ts";
import { OperationalError } from "../lib/error.ts";
import { program } from "./schema-jobs.ts";
import { SliceBudget } from "./slices.ts";
import { SchemaWorker } from "./worker.ts";

test("the worker parses, encodes and decodes, and reports an invalid schema", async () => {
  const worker = new SchemaWorker(boundedThread);
  onTestFinished(() => worker.close());
  const source = { type: "AVRO", text: '{ "type": "long" }', dependencies: [] } as const;
  expect(await worker.parse(source)).toEqual({ canonical: '"long"', normalized: '"long"' });
  expect(await worker.encode(source, ["1"])).toEqual([{ value: Buffer.of(2) }]);
  expect(await worker.decode(source, [Buffer.from([2]), Buffer.alloc(0)])).toEqual([
    { value: "1" },
    { problem: "the record ends early, or has an invalid number" },
  ]);
  await expect(worker.parse({ ...source, text: '"lung"' })).rejects.toMatchObject({ code: "ERR_SCHEMA" });
});

test("a pattern that backtracks is stopped, and the next job gets a new thread", async () => {
  const worker = new SchemaWorker(boundedThread, { timeMs: 2000, heapMb: 256 });
  onTestFinished(() => worker.close());
  const source = { type: "JSON", text: '{"pattern":"^(a+)+$"}', dependencies: [] } as const;
  const [slow, next] = [worker.encode(source, [`"${"a".repeat(60)}b"`]), worker.parse(source)];
  await expect(slow).rejects.toThrow("takes more than 2 s");
  expect((await next).canonical).toBe(source.text);
});

test("a chain of references that is too long for the stack is an invalid schema", async () => {
  const worker = new SchemaWorker(boundedThread);
  onTestFinished(() => worker.close());
  const links = Array.from({ length: 20_000 }, (_, at) => [at, { $ref: `#/$defs/${at + 1}` }]);
  const text = JSON.stringify({ $defs: Object.fromEntries([...links, [links.length, {}]]) });
  await expect(worker.parse({ type: "JSON", text, dependencies: [] })).rejects.toMatchObject({ code: "ERR_SCHEMA" });
});

test("a record that exceeds the thread's memory costs only itself", async () => {
  const worker = new SchemaWorker(boundedThread, { timeMs: 60_000, heapMb: 48 });
  onTestFinished(() => worker.close());
  const source = { type: "AVRO", text: '"int"', dependencies: [], isLocal: true } as const;
  const costly = avroContainer({ type: "array", items: "int" }, [
    [490_000, Buffer.alloc(3 * 490_000, "020200", "hex")],
  ]);
  expect(await worker.decode(source, [Buffer.of(2), costly, Buffer.of(4)])).toEqual([
    { value: "1" },
    { problem: "the record is too complex: the work needs more than 48 MiB of memory" },
    { value: "2" },
  ]);
  await expect(worker.decode({ ...source, text: '"lung"' }, [Buffer.of(2)])).rejects.toMatchObject({
    code: "ERR_SCHEMA",
  });
});

test("records that are retried one by one end with the one that spends the budget", async () => {
  const tooMuch = new OperationalError("ERR_THREAD_LIMIT", "out of memory");
  const worker = new SchemaWorker(() => ({
    run: async (input) => (input.payloads.length > 1 ? Promise.reject(tooMuch) : program.run(input)),
    close() {},
  }));
  const long = "s".repeat(5000);
  const text = JSON.stringify({ type: "enum", name: "E", symbols: [long, "short"] });
  const payloads = [Buffer.of(0), Buffer.of(0), Buffer.of(2)];
  const results = await worker.decode({ type: "AVRO", text, dependencies: [] }, payloads, {
    budget: new SliceBudget({ length: 6000 }),
  });
  expect(results).toEqual([{ value: `"${long}"` }, { value: `"${long}"` }]);
});
