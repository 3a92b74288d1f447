import process from "node:process";
import { realHost } from "../../src/host/real/host.ts";
import type { Api } from "../../src/kafka/protocol/api.ts";
import { apis } from "../../src/kafka/protocol/apis.ts";
import { eventually, freePort, type ServerProcess } from "../../test/support/harness/processes.ts";
import { Target, TARGET_SETTINGS, type Sender } from "../../test/support/requests/worst-request-target.ts";
import {
  frameOf,
  itemsMaxOf,
  listsOf,
  WORST_ROWS,
  worstRequest,
  type Shape,
  type WorstRow,
} from "../../test/support/requests/worst-requests.ts";
import { milliseconds, type Case, type Measured } from "../case.ts";
import { plan } from "../contestants/plan.ts";
import { digits } from "../report.ts";
import { scaled } from "../scale.ts";

const PARTITIONS = 1000;
const CLUSTER_PARTITIONS = 100_000;

/** The most expensive combinations. */
function casesOf(row: WorstRow, path: readonly string[]): [Shape, Sender][] {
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

/** The longest hold of the event loop since the last call, which loop-probe.ts prints. */
async function longestHold(broker: ServerProcess): Promise<Hold> {
  const from = broker.output.length;
  broker.child.kill("SIGUSR2");
  const printed = await eventually(
    "the broker reports",
    () => /^loop-probe (.*)\n/m.exec(broker.output.slice(from))?.[1],
  );
  return JSON.parse(printed) as Hold;
}

async function sendAll(broker: ServerProcess, port: number, note: (line: string) => void): Promise<Measured> {
  const target = new Target(realHost({ logLevel: "silent" }), { host: "127.0.0.1", port });
  const topicId = await target.prepare(PARTITIONS);
  const longest = { clockMs: 0, cpuMs: 0 };
  const send = async (title: string, sender: Sender, chunks: readonly Buffer[]): Promise<void> => {
    await longestHold(broker);
    await target.exchange(sender, chunks);
    const { clockMs, cpuMs } = await longestHold(broker);
    note(`${title}, ${sender}: ${digits(clockMs)} ms, ${digits(cpuMs)} ms of CPU time`);
    longest.clockMs = Math.max(longest.clockMs, clockMs);
    longest.cpuMs = Math.max(longest.cpuMs, cpuMs);
  };
  for (const row of WORST_ROWS.slice(0, scaled(WORST_ROWS.length))) {
    for (const path of listsOf(row)) {
      for (const [shape, sender] of casesOf(row, path)) {
        const isAllowed = sender === "allowed";
        const itemsMax = Math.min(itemsMaxOf(row, isAllowed), (isAllowed ? row.itemsMax : undefined) ?? Infinity);
        const request = worstRequest(row, path, { shape, itemsMax, topicId });
        if (request !== undefined)
          await send(`${row.api.name} ${row.version}, ${path.join(".")}, ${shape}`, sender, request.chunks);
      }
    }
  }
  for (const [api, version, shape, request] of largeCluster(port))
    await send(`${api.name} ${version}, ${shape}`, "allowed", frameOf(api, version, request));
  return longest;
}

export const worstRequestsCase: Case = {
  id: "requests",
  title: "The longest hold of a broker's event loop by each API's worst requests",
  topology: "none",
  peers: [],
  rounds: 1,
  stepSecondsMax: 1800,
  figures: [milliseconds("clockMs", "by the clock"), milliseconds("cpuMs", "in CPU time", 100)],
  run: async ({ name }, _, note) => {
    const port = await freePort();
    const cluster = await plan(name, "one-apart", {
      settings: () => ({
        ...TARGET_SETTINGS,
        listeners: `SASL_PLAINTEXT://127.0.0.1:${port}`,
        "auto.create.topics.enable": true,
        "connection.failed.authentication.delay.ms": 0,
      }),
      env: { NODE_OPTIONS: `${process.env["NODE_OPTIONS"] ?? ""} --import ${import.meta.resolve("../loop-probe.js")}` },
    });
    try {
      cluster.launch();
      const broker = cluster.node(cluster.brokerProcess(1));
      await eventually("the broker is ready", () => broker.output.includes("Broker started"));
      return await sendAll(broker, port, note);
    } catch (error) {
      throw new Error(`${String(error)}\n${cluster.recentOutput()}`, { cause: error });
    } finally {
      await cluster.discard();
    }
  },
};
