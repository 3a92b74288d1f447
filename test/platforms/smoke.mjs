// What a developer does with a local cluster, on any system. It needs only Node.js and a built or installed package:
// node test/platforms/smoke.mjs [PACKAGE_DIRECTORY]
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { get } from "node:http";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import process from "node:process";
import { text } from "node:stream/consumers";
import { setTimeout } from "node:timers/promises";
import { promisify } from "node:util";

const WAIT_MS = 120_000;
const root = resolve(process.argv[2] ?? join(import.meta.dirname, "../.."));
const { startCluster } = createRequire(import.meta.url)(join(root, "dist/bundle/index.js"));
const scratch = mkdtempSync(join(tmpdir(), "odradek smoke é-"));
const directory = join(scratch, "cluster");
const temporary = join(scratch, "temporary");
mkdirSync(temporary);
process.env.TMPDIR = process.env.TEMP = temporary;

async function odradek(args, input = "") {
  const options = { cwd: scratch, timeout: WAIT_MS };
  const running = promisify(execFile)(process.execPath, [join(root, "bin/odradek"), ...args], options);
  running.child.stdin.end(input);
  return (await running).stdout;
}

const inCluster = (command, input) => odradek([...command.split(" "), "--dir", directory], input);
const logsOf = (node) => join(directory, `node-${node}`, "logs");
const filesOf = (partition) => [1, 2, 3].flatMap((node) => readdirSync(join(logsOf(node), partition)));

async function until(what, isDone) {
  const untilMs = Date.now() + WAIT_MS;
  while (!(await isDone())) {
    assert.ok(Date.now() < untilMs, `timed out waiting until ${what}`);
    await setTimeout(200);
  }
}

async function valuesOf(cluster, topic) {
  return (await cluster.consume(topic, { timeoutMs: WAIT_MS })).map(({ value }) => value);
}

async function withCluster(options, work) {
  const cluster = await startCluster(options);
  try {
    await work(cluster);
  } catch (error) {
    console.error(cluster.logs());
    throw error;
  } finally {
    await cluster.close();
  }
}

async function step(name, work) {
  const startMs = Date.now();
  await work();
  console.log(`ok ${name} (${Math.round((Date.now() - startMs) / 1000)} s)`);
}

async function failOver(cluster) {
  await cluster.produce("orders", "one");
  const leader = await cluster.leaderOf("orders");
  await cluster.kill(leader);
  await cluster.produce("orders", "two");
  assert.notEqual(await cluster.leaderOf("orders"), leader);
  await cluster.start(leader);
  await cluster.waitUntilHealthy({ timeoutMs: WAIT_MS });
  await cluster.pause(leader);
  await cluster.resume(leader);
  assert.deepEqual(await valuesOf(cluster, "orders"), ["one", "two"]);
}

async function removeRecords(cluster) {
  // Windows reserves `aux` with any extension, and drops a trailing dot, unless a path is passed in its long form.
  await cluster.createTopic("aux.short.", { config: { "segment.ms": 1, "retention.ms": 1 } });
  await cluster.produce("aux.short.", "old");
  const first = `${"0".repeat(20)}.log`;
  await until("retention removes a segment", () => !filesOf("aux.short.-0").some((name) => name.startsWith(first)));

  const config = { "cleanup.policy": "compact", "segment.ms": 1, "min.cleanable.dirty.ratio": 0 };
  await cluster.createTopic("latest", { config });
  await until("compaction removes a record", async () => {
    await cluster.produce("latest", { key: "key", value: "value" });
    return (await cluster.consume("latest"))[0].offset > 0;
  });

  await inCluster("topics delete aux.short. latest");
  const isLeft = (node) => readdirSync(logsOf(node)).some((name) => /^(aux|latest)/.test(name));
  await until("the deleted topics are gone", () => ![1, 2, 3].some(isLeft));
}

async function useCommands({ console: url }) {
  await assert.rejects(inCluster("up"), /already running \(process \d+\)/);
  const codecs = ["gzip", "snappy", "lz4", "zstd"];
  for (const codec of codecs) await inCluster(`produce orders --compression ${codec}`, `${codec}\n`);
  const read = await inCluster("consume orders --group readers --from-beginning --max 6");
  assert.deepEqual(read.trim().split("\n"), ["one", "two", ...codecs]);
  // Not fetch, whose socket options Wine lacks.
  const [page] = await once(get(url, { agent: false }), "response");
  assert.match(await text(page), /<html/);
  await inCluster("backup copy");
}

try {
  const settings = {
    "log.retention.check.interval.ms": 200,
    "log.segment.delete.delay.ms": 200,
    "log.cleaner.backoff.ms": 200,
    "offsets.topic.num.partitions": 3,
  };
  await withCluster({ directory, settings, topics: ["orders"] }, async (cluster) => {
    await step("a failover and a node's restart", () => failOver(cluster));
    await step("retention, compaction and topic deletion", () => removeRecords(cluster));
  });

  await step("up on the same data, the client commands, the console, a backup and down", async () => {
    const ready = JSON.parse(await inCluster("up --detach --json --console-port 0"));
    try {
      await useCommands(ready);
    } finally {
      await inCluster("down");
    }
    for (const node of [1, 2, 3]) {
      assert.ok(existsSync(join(logsOf(node), ".kafka_cleanshutdown")), `node ${node} did not stop cleanly`);
      assert.doesNotMatch(readFileSync(join(logsOf(node), "../node.log"), "utf8"), /Fatal error|Windows path/);
    }
  });

  await step("a restore into a secure temporary cluster in this process", async () => {
    await withCluster({ nodes: 1, inProcess: true, secure: true }, async (cluster) => {
      const access = ["--bootstrap", cluster.bootstrapServers, "--command-config", cluster.clientFiles.java];
      await odradek(["restore", "copy", ...access]);
      assert.equal((await valuesOf(cluster, "orders")).length, 6);
      await cluster.kill(1);
      await cluster.start(1);
      await cluster.reset();
    });
    assert.deepEqual(readdirSync(temporary), []);
  });

  if (process.platform === "win32") await assert.rejects(odradek(["deploy"]), /run them in WSL/);
  console.log(`passed on ${process.platform}-${process.arch}, Node.js ${process.versions.node}`);
} catch (error) {
  // Printed here, because a failed clean-up would hide it.
  console.error(error);
  process.exitCode = 1;
} finally {
  rmSync(scratch, { recursive: true, force: true, maxRetries: 5 });
}
