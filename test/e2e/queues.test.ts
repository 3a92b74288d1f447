import { resolve } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { ShareConsumer } from "../../src/kafka/client/share/share-consumer.ts";
import { ownClient } from "../support/clusters/own-client.ts";
import { run } from "../support/harness/processes.ts";

const { startCluster } = await import(new URL("../../dist/bundle/index.mjs", import.meta.url).href);
const ODRADEK = resolve(import.meta.dirname, "../../bin/odradek");

test.each([1, 3])("a queue needs no configuration on %d node(s), and reset() removes it", async (nodes) => {
  const cluster = await startCluster({ nodes });
  const client = ownClient(cluster.bootstrapServers);
  onTestFinished(async () => {
    await client.close();
    await cluster.close();
  });
  const odradek = (line) => run(ODRADEK, [...line.split(" "), "--bootstrap", cluster.bootstrapServers]);
  const take = "consume jobs --share-group workers --from-beginning --max 1 --print delivery,value";
  await cluster.createTopic("jobs", { partitions: 1 });
  await cluster.produce("jobs", ["first", "second"]);
  expect(await odradek(take)).toMatchObject({ code: 0, stdout: "Delivery:1\tfirst\n" });

  // This worker dies with its job, and stays a member until its session expires.
  const worker = new ShareConsumer(client, { groupId: "workers", topics: ["jobs"] });
  expect(await worker.poll(30_000)).toMatchObject([{ offset: 1 }]);
  await client.close();
  await worker.close();
  expect(await odradek(take)).toMatchObject({ code: 0, stdout: "Delivery:2\tsecond\n" });

  await cluster.reset();
  expect(await odradek("groups list")).toMatchObject({ code: 0, stdout: "" });
});
