import { expect, test } from "vitest";
import type { Clock } from "../host/clock.ts";
import { RegistryClient, type HttpSend } from "./client.ts";
import { framed, RecordDecoder } from "./record-decoder.ts";
import { resolveReferences } from "./references.ts";
import { program } from "./schema-jobs.ts";
import { SchemaWorker } from "./worker.ts";

function decoderWith(send: HttpSend, monotonicMs = (): number => 0): (...values: Buffer[]) => Promise<unknown[]> {
  const worker = new SchemaWorker(() => ({ run: (input) => Promise.resolve(program.run(input as never)), close() {} }));
  const decoder = new RecordDecoder(new RegistryClient({ url: "http://registry" }, send), worker, {
    monotonicMs,
  } as Clock);
  return async (...values) => {
    await decoder.decode(values.map((value) => ({ key: null, value })));
    return values.map((value) => decoder.get(value));
  };
}

const record = (id: number, ...bytes: number[]): Buffer => framed(id, Buffer.from(bytes));
const LONG = { status: 200, body: JSON.stringify({ schema: '"long"' }) };

test("each record gets its own result, and data without a schema id gets none", async () => {
  const decode = decoderWith(({ url }) =>
    Promise.resolve(url.includes("/ids/1?") ? LONG : { status: 404, body: '{"message":"Schema not found"}' }),
  );
  expect(await decode(record(1, 2), record(1), record(2, 2), Buffer.from("plain"), Buffer.alloc(8))).toEqual([
    { schemaId: 1, schemaType: "AVRO", json: "1" },
    { schemaId: 1, problem: "the record ends early, or has an invalid number" },
    { schemaId: 2, problem: "Schema not found" },
    undefined,
    undefined,
  ]);
});

test("a registry that is down is asked once, and again after a while", async () => {
  let [nowMs, requests] = [0, 0];
  const decode = decoderWith(
    () => (++requests === 1 ? Promise.reject(new Error("refused")) : Promise.resolve(LONG)),
    () => nowMs,
  );
  const problem =
    "cannot reach the schema registry at http://registry: refused. Check the URL, and that the registry is running";
  expect(await decode(record(1, 2), record(2, 2))).toMatchObject([{ problem }, { problem }]);
  nowMs += 5000;
  expect(await decode(record(1, 2), record(1, 4))).toMatchObject([{ json: "1" }, { json: "2" }]);
  expect(requests).toBe(2);
});

test("references come after those that they need, and a cycle is named", async () => {
  const to = (names: string) => names.split("").map((name) => ({ name, subject: name, version: 1 }));
  const resolve = (graph: Record<string, string>) =>
    resolveReferences("AVRO", to("a"), ({ subject }) =>
      subject in graph ? { text: subject, references: to(graph[subject] ?? "") } : undefined,
    );
  expect((await resolve({ a: "bc", b: "c", c: "" })).map(({ name }) => name)).toEqual(["c", "b", "a"]);
  await expect(resolve({ a: "b", b: "a" })).rejects.toThrow("cycle: a (subject a, version 1) -> b");
  await expect(resolve({ a: "b" })).rejects.toThrow("reference b (subject b, version 1): no such version");
});
