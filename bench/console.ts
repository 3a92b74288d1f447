import { setTimeout as sleep } from "node:timers/promises";
import { chromium, type Page } from "playwright-core";
import { realHost } from "../src/host/real/host.ts";
import { ClusterAdmin } from "../src/kafka/client/cluster-admin.ts";
import { GroupAdmin } from "../src/kafka/client/group-admin.ts";
import { KafkaClient } from "../src/kafka/client/kafka-client.ts";
import { must } from "../src/lib/assert.ts";
import { createOp } from "../src/zookeeper/client/operations.ts";
import { ZooKeeperClient } from "../src/zookeeper/client/client.ts";
import { freePlace, up, type Ready } from "../test/support/local-cluster.ts";
import { packageRoot } from "../test/support/package-root.ts";
import { eventually, ServerProcess } from "../test/support/processes.ts";
import { memoryMb, processTree } from "./processes.ts";
import { spread } from "./statistics.ts";

/** Measures how soon each page of the console shows a large cluster, and its memory while it tails a busy topic. */

const [PARTITIONS, GROUPS, CHILDREN] = [5000, 1000, 100_000];
const LOADS = 5;
const TAIL_SAMPLES = 4;
const TAIL_SAMPLE_MS = 10_000;

/** Each page, and a text that it shows only once its data has arrived. */
const PAGES = [
  ["/", "Controller"],
  ["/topics", "wide"],
  ["/topics/wide", "Partitions by broker"],
  ["/records?topic=wide", "No records"],
  ["/groups", "reader-0"],
  ["/brokers", "Controller"],
  ["/transactions", "Nothing is held back"],
  ["/zookeeper?path=/many", "item-0"],
] as const;

const host = realHost({ logLevel: "silent" });
const upTo = (count: number): number[] => Array.from({ length: count }, (_, index) => index);

async function fill({ kafka, zookeeper }: Ready): Promise<void> {
  const bootstrap = kafka.map((address) => ({ host: "localhost", port: Number(address.split(":")[1]) }));
  const client = new KafkaClient({
    host,
    bootstrap,
    clientId: "bench",
    requestTimeoutMs: 120_000,
    random: host.random,
  });
  const admin = new ClusterAdmin(client, { timeoutMs: 110_000 });
  await admin.createTopic({ name: "wide", partitions: PARTITIONS, replicationFactor: 1 });
  await admin.createTopic({ name: "busy", partitions: 3, replicationFactor: 1 });
  const groups = new GroupAdmin(client);
  await Promise.all(
    upTo(GROUPS).map((n) => groups.resetOffsets(`reader-${n}`, [{ topic: "wide", partition: n, offset: 0 }])),
  );
  await client.close();

  const znodes = new ZooKeeperClient(host, { connect: zookeeper.join(), sessionTimeoutMs: 30_000 });
  znodes.start();
  await znodes.create("/many", null);
  for (let first = 0; first < CHILDREN; first += 5000)
    await znodes.multi(upTo(5000).map((n) => createOp(`/many/item-${first + n}`, null)));
  await znodes.close();
}

async function timePages(page: Page): Promise<void> {
  for (const [path, text] of PAGES) {
    const took: number[] = [];
    for (let load = 0; load < LOADS; load++) {
      await page.goto("about:blank");
      const began = performance.now();
      await page.goto(path, { waitUntil: "commit" });
      await page.waitForFunction(`document.querySelector("main")?.textContent.includes(${JSON.stringify(text)})`);
      took.push(Math.round(performance.now() - began));
    }
    console.log(`${path.padEnd(24)} first ${took[0]} ms, median ${spread(took).median} ms`);
  }
}

async function watchTail(page: Page, ready: Ready, consolePid: number): Promise<void> {
  const producer = new ServerProcess(`${packageRoot}/bin/kafka-producer-perf-test.sh`, [
    ..."--topic busy --num-records 100000000 --record-size 1000 --throughput 10000 --producer-props".split(" "),
    `bootstrap.servers=${ready.kafka.join()}`,
  ]);
  try {
    await page.goto("/records?topic=busy&live=1");
    const devtools = await page.context().newCDPSession(page);
    for (let sample = 1; sample <= TAIL_SAMPLES; sample++) {
      await sleep(TAIL_SAMPLE_MS);
      await devtools.send("HeapProfiler.collectGarbage");
      const { usedSize } = await devtools.send("Runtime.getHeapUsage");
      const arrived = /[\d,]+ arrived/.exec((await page.textContent("main")) ?? "")?.[0];
      const memory = `console ${Math.round(memoryMb(consolePid).rss)} MB, page ${Math.round(usedSize / 1e6)} MB`;
      console.log(`tail after ${(sample * TAIL_SAMPLE_MS) / 1000} s: ${arrived}; ${memory}`);
    }
  } finally {
    await producer.stop("SIGKILL");
  }
}

const place = await freePlace();
const { process: cluster, ready } = await up({ ...place, flags: [...place.flags, "--console-port", "0"] });
const browser = await chromium.launch({ executablePath: process.env["CHROMIUM"] ?? "/usr/bin/chromium" });
try {
  await fill(ready);
  const processes = (): number[] => processTree([must(cluster.child.pid, "the cluster's process")]);
  const nodes = processes();
  const page = await browser.newPage({ baseURL: must(ready.console ?? undefined, "the console's address") });
  await timePages(page);
  await watchTail(
    page,
    ready,
    await eventually("the console's process", () => processes().find((pid) => !nodes.includes(pid))),
  );
} finally {
  await browser.close();
  await cluster.stop();
  place.remove();
}
