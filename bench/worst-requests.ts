import { writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { parseArgs } from "node:util";
import { realHost } from "../src/host/real/host.ts";
import type { Api } from "../src/kafka/protocol/api.ts";
import { apis } from "../src/kafka/protocol/apis.ts";
import { packageRoot } from "../test/support/harness/package-root.ts";
import { eventually, freePort, ServerProcess, temporaryDirectory } from "../test/support/harness/processes.ts";
import { Target, TARGET_SETTINGS, type Sender } from "../test/support/requests/worst-request-target.ts";
import {
  frameOf,
  itemsMaxOf,
  listsOf,
  WORST_ROWS,
  worstRequest,
  type Shape,
  type WorstRequest,
  type WorstRow,
} from "../test/support/requests/worst-requests.ts";
import { cpuMs, loadAverage, memoryMb } from "./processes.ts";
import { tableRow } from "./report.ts";
import { properties, type Settings } from "./settings.ts";

/** Sends each API's worst cases to a real broker, and reports the longest hold of its event loop for each. */

const GOAL_MS = 100;
const PARTITIONS = 1000;
const CLUSTER_PARTITIONS = 100_000;

const { values: options } = parseArgs({
  options: { only: { type: "string", default: "" }, all: { type: "boolean", default: false } },
});

/** Without --all, only the most expensive combinations. */
function casesOf(row: WorstRow, path: readonly string[]): [Shape, Sender][] {
  const shapes = ["most", "repeated", "longest"] as const;
  if (options.all)
    return shapes.flatMap((shape) =>
      (["unauthenticated", "denied", "allowed"] as const).map((sender): [Shape, Sender] => [shape, sender]),
    );
  const [first] = listsOf(row);
  const isLastOfApi = WORST_ROWS.findLast(({ api }) => api === row.api) === row;
  if (!isLastOfApi || path.join() !== first?.join()) return [["most", "allowed"]];
  return [
    ["most", "unauthenticated"],
    ["most", "denied"],
    ["most", "allowed"],
    ["repeated", "allowed"],
    ["longest", "allowed"],
  ];
}

/**
 * Requests whose cost depends on the cluster's size. They run last, because the first one fills the
 * broker's metadata with partitions that have no znode or log.
 */
function largeCluster(port: number): (readonly [Api, number, string, Readonly<Record<string, unknown>>])[] {
  const state = { controllerEpoch: 1, leader: 1, leaderEpoch: 0, isr: [1, 2, 3], zkVersion: 0, replicas: [1, 2, 3] };
  const indexes = Array.from({ length: 100 }, (_, index) => index);
  const names = Array.from({ length: CLUSTER_PARTITIONS / indexes.length }, (_, index) => `large-${index}`);
  const topicStates = names.map((topicName) => ({
    topicName,
    partitionStates: indexes.map((partitionIndex) => ({ partitionIndex, ...state })),
  }));
  const endpoints = [{ port, host: "127.0.0.1", listener: "SASL_PLAINTEXT", securityProtocol: 2 }];
  const offsets = indexes.map((partitionIndex) => ({ partitionIndex, committedOffset: 0, committedMetadata: "" }));
  const wide = [{ name: "wide", numPartitions: 80_000, replicationFactor: 1, assignments: [], configs: [] }];
  return [
    [
      apis.updateMetadata,
      6,
      "a large cluster",
      { controllerId: 1, controllerEpoch: 1, topicStates, liveBrokers: [{ id: 1, endpoints }] },
    ],
    [
      apis.metadata,
      9,
      "all of it",
      { topics: null, includeClusterAuthorizedOperations: true, includeTopicAuthorizedOperations: true },
    ],
    [apis.electLeaders, 2, "all of it", { electionType: 0, topicPartitions: null, timeoutMs: 0 }],
    [apis.offsetCommit, 8, "all of it", { groupId: "g", topics: names.map((name) => ({ name, partitions: offsets })) }],
    [apis.createTopics, 7, "the widest topic", { topics: wide, validateOnly: true }],
  ];
}

interface Hold {
  readonly clockMs: number;
  readonly cpuMs: number;
}

const directory = temporaryDirectory();
const servers: ServerProcess[] = [];
let onHold: (hold: Hold) => void = () => undefined;

async function start(script: string, settings: Settings, readyText: string, env = {}): Promise<ServerProcess> {
  const file = join(directory.path, `${script}.properties`);
  writeFileSync(file, properties(settings));
  const onLine = (line: string): void => {
    if (line.startsWith("loop-probe ")) onHold(JSON.parse(line.slice("loop-probe ".length)) as Hold);
  };
  const server = new ServerProcess(join(packageRoot, "bin", script), [file], { env, onLine });
  servers.unshift(server);
  await eventually(`${script} is ready`, () => server.output.includes(readyText));
  return server;
}

try {
  const [clientPort, port] = [await freePort(), await freePort()];
  await start(
    "zookeeper-server-start.sh",
    { dataDir: join(directory.path, "zookeeper"), clientPort, clientPortAddress: "127.0.0.1" },
    "binding to port",
  );
  const settings = {
    ...TARGET_SETTINGS,
    "broker.id": 1,
    listeners: `SASL_PLAINTEXT://127.0.0.1:${port}`,
    "log.dirs": join(directory.path, "logs"),
    "zookeeper.connect": `127.0.0.1:${clientPort}`,
    "connection.failed.authentication.delay.ms": 0,
  };
  const NODE_OPTIONS = `${process.env["NODE_OPTIONS"] ?? ""} --import ${new URL("loop-probe.js", import.meta.url).href}`;
  const broker = await start("kafka-server-start.sh", settings, "Broker started", { NODE_OPTIONS });
  const longestHold = (): Promise<Hold> =>
    Promise.race([
      new Promise<Hold>((resolve) => {
        onHold = resolve;
        broker.child.kill("SIGUSR2");
      }),
      broker.ended().then(() => Promise.reject(new Error(`the broker has ended:\n${broker.output.slice(-2000)}`))),
    ]);
  const target = new Target(realHost({ logLevel: "silent" }), { host: "127.0.0.1", port });
  const topicId = await target.prepare(PARTITIONS);

  console.log(
    "| Request | List | Shape | Sender | Items | Request, KB | Response, KB | Time, ms | Longest hold, ms | In CPU time, ms |",
  );
  console.log("|---|---|---|---|--:|--:|--:|--:|--:|--:|");
  const holds: (Hold & { readonly title: string })[] = [];
  let memoryMax = 0;
  const measure = async (
    title: readonly string[],
    sender: Sender,
    { chunks, count }: Pick<WorstRequest, "chunks" | "count">,
  ): Promise<void> => {
    await longestHold();
    const startMs = performance.now();
    const response = await target.exchange(sender, chunks);
    const tookMs = performance.now() - startMs;
    const hold = await longestHold();
    memoryMax = Math.max(memoryMax, memoryMb(broker.child.pid ?? 0).rss);
    holds.push({ ...hold, title: [...title, sender].join(" ") });
    const bytes = chunks.reduce((sum, chunk) => sum + chunk.length, 0);
    const figures = [
      count,
      bytes / 1000,
      response === "closed" ? response : response / 1000,
      tookMs,
      hold.clockMs,
      hold.cpuMs,
    ];
    console.log(tableRow([...title, sender, ...figures]));
  };
  const isWanted = (name: string): boolean => new RegExp(options.only, "i").test(name);
  for (const row of WORST_ROWS.filter(({ api }) => isWanted(api.name))) {
    for (const path of listsOf(row)) {
      for (const [shape, sender] of casesOf(row, path)) {
        const isAllowed = sender === "allowed";
        const itemsMax = Math.min(itemsMaxOf(row, isAllowed), (isAllowed ? row.itemsMax : undefined) ?? Infinity);
        const request = worstRequest(row, path, { shape, itemsMax, topicId });
        if (request !== undefined)
          await measure([`${row.api.name} ${row.version}`, path.join("."), shape], sender, request);
      }
    }
  }
  if (isWanted("cluster"))
    for (const [api, version, shape, request] of largeCluster(port))
      await measure([`${api.name} ${version}`, "", shape], "allowed", {
        chunks: frameOf(api, version, request),
        count: CLUSTER_PARTITIONS,
      });
  for (const [key, name] of [
    ["clockMs", "By the clock"],
    ["cpuMs", "In CPU time"],
  ] as const) {
    const [worst] = holds.toSorted((a, b) => b[key] - a[key]);
    const over = holds.filter((hold) => hold[key] > GOAL_MS).length;
    console.log(
      `\n${name}: ${over} of ${holds.length} over ${GOAL_MS} ms; longest ${worst?.[key].toFixed(0)} ms (${worst?.title})`,
    );
  }
  console.log(
    `\nThe broker's highest RSS after a request: ${memoryMax.toFixed(0)} MB. Its CPU time: ${(cpuMs(broker.child.pid ?? 0) / 1000).toFixed(0)} s. Load average: ${loadAverage()}`,
  );
} finally {
  for (const server of servers) await server.stop("SIGKILL");
  directory.remove();
}
