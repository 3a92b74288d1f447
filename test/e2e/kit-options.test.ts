import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { parseSettings, withSettings } from "../../src/cli/odradek/local/up-settings.ts";
import { openCluster } from "../../src/run/local-cluster/cluster-directory.ts";
import { parseProperties } from "../../src/lib/java/properties.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { run, temporaryDirectory } from "../support/harness/processes.ts";

const BUNDLE = join(packageRoot, "dist/bundle");

test("--set stores a value once and as text, and a wrong one changes nothing", async () => {
  const directory = temporaryDirectory();
  onTestFinished(() => directory.remove());
  const cluster = await openCluster(directory.path, { nodes: 1 });
  const set = async (...texts: string[]) => withSettings(cluster, parseSettings(texts));
  const stored = () => readFileSync(join(directory.path, "node-1/config/server.properties"), "latin1");
  const rack = "a\\b=线\nnum.partitions=9";
  await set(`broker.rack=${rack}`);
  const first = stored();
  expect(parseProperties(first, "").get("broker.rack")?.value).toBe(rack);
  await set(`broker.rack=${rack}`);
  await expect(set("broker.rack=b", "num.partitions=many")).rejects.toThrow(/--set.*num.partitions/);
  expect(stored()).toBe(first);
});

test.each([
  ["num.partitions", "expected key=value"],
  ["num.partitons=2", "did you mean num.partitions?"],
  ["cleanup.policy=compact", "is a topic config"],
  ["zookeeper.connect=a:1/x", "own members"],
  ["num.partitions=many", "num.partitions=many"],
  ["broker.id=1", "differs between nodes"],
])("--set %s is refused", (text, message) => {
  expect(() => parseSettings([text])).toThrow(message);
});

test("the library works under fake timers", async () => {
  const program = `
    const { startCluster } = require(process.argv[1]);
    require("node:test").mock.timers.enable({ now: 1e12 });
    startCluster({ nodes: 1, inProcess: true, secure: true }).then(async (cluster) => {
      await cluster.produce("t", "written");
      const [{ value, timestamp }] = await cluster.consume("t");
      console.log(value, String(timestamp));
      await cluster.close();
    });`;
  expect(await run(process.execPath, ["-e", program, join(BUNDLE, "index.js")])).toMatchObject({
    code: 0,
    stdout: "written 1000000000000\n",
  });
});

test("the library takes its timers from the globals, which scripts/real-time.js replaces", () => {
  const name = readdirSync(BUNDLE).find((each) => /^library-\w+\.js$/.test(each)) ?? "";
  const code = readFileSync(join(BUNDLE, name), "latin1");
  expect(code.match(/require\("(node:)?timers[^)]*\)|\.nextTick\(/g)).toEqual(['require("node:timers")']);
});
