import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { chromium, type Page } from "playwright-core";
import { realHost } from "../src/host/real/host.ts";
import { ClusterAdmin } from "../src/kafka/client/cluster-admin.ts";
import { GroupAdmin } from "../src/kafka/client/group-admin.ts";
import { KafkaClient } from "../src/kafka/client/kafka-client.ts";
import { must } from "../src/lib/assert.ts";
import { createOp } from "../src/zookeeper/client/operations.ts";
import { ZooKeeperClient } from "../src/zookeeper/client/client.ts";
import { freePlace, up, type Ready } from "../test/support/clusters/local-cluster.ts";
import { packageRoot } from "../test/support/harness/package-root.ts";
import { ServerProcess } from "../test/support/harness/processes.ts";
import { runAlone } from "./alone.ts";
import { milliseconds, type Case } from "./case.ts";
import { memoryMb, processTree } from "./processes.ts";
import { scaled, setScale } from "./scale.ts";

/** Measures how soon each page of the console shows a large cluster, and its memory while it tails a busy topic. */

const { values } = parseArgs({ options: { scale: { type: "string", default: "1" } } });
setScale(Number(values.scale));

const [PARTITIONS, GROUPS, CHILDREN] = [scaled(5000), scaled(1000), scaled(100_000)];
const TAIL_SAMPLE_MS = scaled(10_000);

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

/** In the browser. */
declare const document: { querySelector(selector: string): { readonly textContent: string } | null };

const ARRIVED = /([\d,]+) arrived/;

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
    await znodes.multi(upTo(Math.min(5000, CHILDREN - first)).map((n) => createOp(`/many/item-${first + n}`, null)));
  await znodes.close();
}

function pageCase(page: Page, [path, text]: (typeof PAGES)[number]): Case {
  return {
    id: `console-page${path}`,
    title: `Page ${path}`,
    topology: "none",
    rounds: 5,
    figures: [milliseconds("ms", "")],
    run: async () => {
      await page.goto("about:blank");
      const began = performance.now();
      await page.goto(path, { waitUntil: "commit" });
      // A function, because the console's Content Security Policy does not let a string be evaluated again.
      await page.waitForFunction((wanted) => document.querySelector("main")?.textContent.includes(wanted), text);
      return { ms: performance.now() - began };
    },
  };
}

/** Each round is a later sample of the same tail. `nodes` are the cluster's processes without the console's. */
function tailCase(page: Page, ready: Ready, nodes: readonly number[]): Case {
  let producer: ServerProcess | undefined;
  return {
    id: "console-tail",
    title: "Tail of a busy topic",
    topology: "none",
    rounds: 4,
    figures: [
      { key: "arrived", title: "arrived", unit: "records", better: "more" },
      { key: "console", title: "the console's memory", unit: "MB", better: "less" },
      { key: "page", title: "the page's heap", unit: "MB", better: "less" },
    ],
    prepare: async () => {
      const load = new ServerProcess(`${packageRoot}/bin/kafka-producer-perf-test.sh`, [
        ..."--topic busy --num-records 100000000 --record-size 1000 --throughput 10000 --producer-props".split(" "),
        `bootstrap.servers=${ready.kafka.join()}`,
      ]);
      process.on("exit", () => load.child.kill("SIGKILL"));
      producer = load;
      await page.goto("/records?topic=busy&live=1");
      await page.getByText(ARRIVED).waitFor();
    },
    clean: async () => void (await producer?.stop("SIGKILL")),
    run: async () => {
      await sleep(TAIL_SAMPLE_MS);
      const devtools = await page.context().newCDPSession(page);
      await devtools.send("HeapProfiler.collectGarbage");
      const { usedSize } = await devtools.send("Runtime.getHeapUsage");
      const arrived = ARRIVED.exec((await page.textContent("main")) ?? "")?.[1];
      const pid = processTree([ready.pids.up]).find((one) => !nodes.includes(one));
      return {
        arrived: Number(arrived?.replaceAll(",", "")),
        console: memoryMb(must(pid, "the console's process")).rss,
        page: usedSize / 1e6,
      };
    },
  };
}

const place = await freePlace();
const { process: cluster, ready } = await up({ ...place, flags: [...place.flags, "--console-port", "0"] });
// A signal ends the run without the `finally` below.
process.on("exit", () => cluster.child.kill());
const browser = await chromium.launch({ executablePath: process.env["CHROMIUM"] ?? "/usr/bin/chromium" });
try {
  await fill(ready);
  const nodes = processTree([ready.pids.up]);
  const page = await browser.newPage({ baseURL: must(ready.console ?? undefined, "the console's address") });
  process.exitCode = await runAlone([...PAGES.map((one) => pageCase(page, one)), tailCase(page, ready, nodes)]);
} finally {
  await browser.close();
  await cluster.stop();
  place.remove();
}
