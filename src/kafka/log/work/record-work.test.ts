// @isolated
import { expect, test } from "vitest";
import { realHost } from "../../../host/real/host.ts";
import { World } from "../../../host/sim/world.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { Codec } from "../../records/batch.ts";
import { DECOMPRESSED_BYTES_MAX } from "../../records/compression.ts";
import { defaultLogConfig, produceRules } from "../log-config.ts";
import { testBatch } from "../testing.ts";
import { RecordWork } from "./record-work.ts";

const rules = produceRules(defaultLogConfig, "client");
const input = (bytes: number) => ({ records: testBatch({ bytes, codec: Codec.zstd }), rules, wallMs: 0 });

test("runs small jobs at once until the turn is used up, and the rest in later turns", async () => {
  const world = new World({ seed: 1 });
  const work = new RecordWork(world.addNode("broker").host);
  const small = input(10);
  const outputs = Array.from({ length: 500 }, () => work.run("produce", small));
  expect([outputs[0] instanceof Promise, outputs[499] instanceof Promise]).toEqual([false, true]);
  const done = await world.settle(Promise.all(outputs.map((output) => Promise.resolve(output))));
  expect(new Set(done.map(({ kind }) => kind))).toEqual(new Set(["batch"]));
});

test("runs large jobs on real threads, up to the limit on decompressed bytes", async () => {
  const work = new RecordWork(realHost({ logLevel: "silent" }));
  const large = work.run("produce", { ...input(2_000_000), rules: { ...rules, codec: Codec.lz4 } });
  expect(large).toBeInstanceOf(Promise);
  expect(await large).toMatchObject({ kind: "batch", rewritten: expect.any(Buffer) });
  expect(await work.run("produce", input(DECOMPRESSED_BYTES_MAX))).toMatchObject({
    error: ErrorCode.MESSAGE_TOO_LARGE,
  });
});
