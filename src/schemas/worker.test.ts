import { expect, onTestFinished, test } from "vitest";
import { boundedThread } from "../host/real/threads.ts";
import { SchemaWorker } from "./worker.ts";

test("the worker parses, encodes and decodes, and reports an invalid schema", async () => {
  const worker = new SchemaWorker(boundedThread);
  onTestFinished(() => worker.close());
  const source = { type: "AVRO", text: '{ "type": "long" }', dependencies: [] } as const;
  expect(await worker.parse(source)).toEqual({ canonical: '"long"', normalized: '"long"' });
  expect(await worker.encode(source, ["1"])).toEqual([{ value: new Uint8Array([2]) }]);
  expect(await worker.decode(source, [Buffer.from([2]), Buffer.alloc(0)])).toEqual([
    { value: "1" },
    { problem: "the record ends early, or has an invalid number" },
  ]);
  await expect(worker.parse({ ...source, text: '"lung"' })).rejects.toMatchObject({ code: "ERR_SCHEMA" });
});
