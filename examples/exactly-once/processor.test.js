import assert from "node:assert/strict";
import { test } from "node:test";
import { startCluster } from "odradek";
import { startProcessor } from "./processor.js";

await test(
  "a word is shouted once, although the processor crashes before its commit",
  { timeout: 60_000 },
  async (t) => {
    const cluster = await startCluster({ nodes: 1, topics: ["words", "shouts"] });
    t.after(() => cluster.close());
    const shouts = async (options) => (await cluster.consume("shouts", options)).map(({ value }) => value);

    await cluster.produce("words", "one");
    const first = await startProcessor(cluster.brokers);
    await shouts({ count: 1 });

    const fault = await cluster.inject({ api: "EndTxn", error: "INVALID_TXN_STATE" });
    await cluster.produce("words", ["two", "three"]);
    await first.crashed;
    await first.stop();
    await fault.remove();

    const second = await startProcessor(cluster.brokers);
    const committed = await shouts({ count: 3 });
    await second.stop();
    assert.deepEqual(committed, ["ONE", "TWO", "THREE"]);
    // The aborted attempt is in the log, where only a read_uncommitted consumer sees it.
    assert.deepEqual(await shouts({ readUncommitted: true }), ["ONE", "TWO", "TWO", "THREE"]);
  },
);
