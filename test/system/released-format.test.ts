// @tier gate
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { freePlace, odradek, up } from "../support/clusters/local-cluster.ts";
import { zookeeper } from "../support/zookeeper/node-zookeeper-client.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { run, temporaryDirectory } from "../support/harness/processes.ts";
import { Driver, KAFKAJS } from "../support/transactions/driver.ts";

/**
 * fixtures/format-1.tgz is a cluster directory written by release 0.1.0, with what that release printed about it. Nodes
 * 1 and 2 stopped cleanly and node 3 was killed. Never regenerate it: a new format gets a fixture of its own.
 */
test("opens a cluster directory of format 1 with its records, offsets, configuration and znodes, and takes transactions", async () => {
  const [unpacked, place] = [temporaryDirectory(), await freePlace()];
  onTestFinished(() => [unpacked, place].forEach((each) => each.remove()));
  const fixture = join(packageRoot, "test/fixtures/format-1.tgz");
  expect(await run("tar", ["-xzf", fixture, "-C", unpacked.path, "expected"])).toMatchObject({ code: 0 });
  expect(await run("tar", ["-xzf", fixture, "-C", place.directory, "--strip-components=1", "format-1"])).toMatchObject({
    code: 0,
  });
  const ports = [9092, 2181, 2888, 3888].flatMap((first) => [first, first + 1, first + 2]);
  const configuration = new Map<string, string>();
  for (const node of [1, 2, 3]) {
    for (const name of ["server", "zookeeper"]) {
      const path = join(place.directory, `node-${node}/config/${name}.properties`);
      const text = readFileSync(path, "utf8").replace(/\b\d{4}\b/g, (number) =>
        ports.includes(Number(number)) ? String(place.kafkaPort + ports.indexOf(Number(number))) : number,
      );
      writeFileSync(path, text.replaceAll("@DIRECTORY@", place.directory));
      configuration.set(path, readFileSync(path, "utf8"));
    }
  }

  const cluster = await up(place);
  onTestFinished(() => cluster.process.stop().then(() => undefined));
  const expected = (name: string) => readFileSync(join(unpacked.path, "expected", name), "utf8");
  const printed = async (...args: string[]) => (await odradek([...args, "--json", "--dir", place.directory])).stdout;
  const lines = (text: string) => text.trimEnd().split("\n").toSorted();

  const records = lines(expected("records.jsonl"));
  expect(records).toHaveLength(105);
  expect(lines(await printed("consume", "orders", "--from-beginning", "--max", "105"))).toEqual(records);
  const [{ offsets }] = JSON.parse(expected("group.json"));
  expect(JSON.parse(await printed("groups", "describe", "readers"))).toMatchObject([{ offsets }]);
  const [{ id, configs, partitions }] = JSON.parse(expected("topic.json"));
  expect(JSON.parse(await printed("topics", "describe", "orders"))).toMatchObject([
    { id, configs, partitions: partitions.map(({ replicas }: { replicas: number[] }) => ({ replicas })) },
  ]);

  const client = zookeeper.createClient(cluster.ready.zookeeper.join(","));
  client.connect();
  onTestFinished(() => client.close());
  const data = await new Promise((resolve) =>
    client.getData("/application", undefined, (error, bytes) => resolve(error ?? bytes)),
  );
  expect(String(data)).toBe("kept");

  const bootstrap = `127.0.0.1:${place.kafkaPort}`;
  const driver = new Driver(KAFKAJS, bootstrap);
  onTestFinished(() => driver.kill());
  await driver.call("init", "producer", "upgraded");
  for (const outcome of ["abort", "commit"] as const) {
    await driver.call("begin", "producer");
    await driver.call("send", "producer", "orders", outcome);
    await driver.call(outcome, "producer");
  }
  const consumer = `--bootstrap-server ${bootstrap} --topic orders --from-beginning --isolation-level read_committed`;
  const args = [...consumer.split(" "), "--max-messages", String(records.length + 3)];
  const { stdout } = await run(join(packageRoot, "bin/kafka-console-consumer.sh"), args);
  expect(stdout.match(/^(abort|commit)$/gm)).toEqual(["commit", "commit", "commit"]);
  for (const [path, text] of configuration) expect(readFileSync(path, "utf8")).toBe(text);
});
