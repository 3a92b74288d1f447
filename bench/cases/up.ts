import { readFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { realHost } from "../../src/host/real/host.ts";
import { KafkaClient } from "../../src/kafka/client/kafka-client.ts";
import { Producer } from "../../src/kafka/client/producer/producer.ts";
import { electLeaders } from "../../src/kafka/protocol/messages/elect-leaders.ts";
import { must } from "../../src/lib/assert.ts";
import { eventually } from "../../test/support/harness/processes.ts";
import { milliseconds, type Case, type Measured } from "../case.ts";
import type { Contestant } from "../contestants/contestant.ts";
import { plan } from "../contestants/plan.ts";
import { cpuSecondsBetween, cpuTimes, isRunning, memoryMb, processTree } from "../processes.ts";
import { retried } from "../topics.ts";

/** What only `odradek up` has: the phases of its start, its nodes' idle cost, and the restart of a node. */

const NODES = 3;
const TOPIC = "bench";
const PARTITIONS = 6;
/** The election type of ElectLeaders. */
const PREFERRED = 0;
const host = realHost({ logLevel: "silent" });

/** The phases of a start, and the log line that ends each. */
const PHASES: readonly (readonly [string, RegExp])[] = [
  ["member's files read", /^(Wrote snapshot|Loaded database)/],
  ["member listens", /^Starting leader election/],
  ["leader of the ensemble elected", /^Leader elected/],
  ["members serve", /^Serving clients/],
  ["broker's ZooKeeper session", /^Connected to ZooKeeper/],
  ["brokers serve", /^Broker started/],
  ["controller ready", /^Controller is ready/],
];

/** Starts the cluster, and returns the ms until the last node ended each phase. */
async function timedStart(cluster: Contestant): Promise<Measured> {
  const began = Date.now();
  cluster.launch();
  // Requests would slow the start.
  await eventually("odradek up is ready", () => cluster.recentOutput().includes('"readyMs"'));
  const cpuMs = 1000 * cpuSecondsBetween(new Map(), cpuTimes(cluster.roots));
  await cluster.serving();
  await cluster.stop();
  const logs = cluster.logDirs.map((directory) =>
    readFileSync(join(directory, "../node.log"), "utf8")
      .trimEnd()
      .split("\n")
      .map((line) => JSON.parse(line) as { time: number; msg: string })
      .filter(({ time }) => time >= began),
  );
  const endOf = (pattern: RegExp): number =>
    Math.max(...logs.flatMap((log) => log.find(({ msg }) => pattern.test(msg))?.time ?? [])) - began;
  return { cpuMs, ...Object.fromEntries(PHASES.map(([name, pattern]) => [name, endOf(pattern)])) };
}

/** On the Node.js that made the build's code cache, as `odradek up` runs. */
const ALONE = { peers: [], cluster: { env: {} } } as const;
const IDLE_SECONDS = 20;

const START_FIGURES = [
  ...PHASES.map(([name]) => milliseconds(name, name, name === "brokers serve" ? 1000 : undefined)),
  milliseconds("cpuMs", "CPU of all four processes"),
];

const firstStart: Case = {
  ...ALONE,
  id: "up-first",
  title: "First start",
  topology: "none",
  rounds: 5,
  figures: START_FIGURES,
  run: async ({ name }) => timedStart(await plan(name, "plain", ALONE.cluster)),
};

const laterStart: Case = { ...firstStart, id: "up-again", title: "Later start", warmups: 1, run: timedStart };

function nodePids({ roots }: Contestant): number[] {
  const pids = processTree(roots).filter((pid) => !roots.includes(pid));
  if (pids.length !== NODES) throw new Error(`odradek up has ${pids.length} processes for ${NODES} nodes`);
  return pids.toSorted((a, b) => a - b);
}

const idle: Case = {
  ...ALONE,
  id: "up-idle",
  title: "Idle, the costliest node",
  topology: "plain",
  once: true,
  figures: [
    { key: "percent", title: "CPU", unit: "% of a core", better: "less", limit: 1 },
    { key: "rss", title: "resident memory", unit: "MB", better: "less", limit: 100 },
  ],
  run: async (cluster) => {
    await sleep(5000);
    const pids = nodePids(cluster);
    const before = cpuTimes(pids);
    await sleep(IDLE_SECONDS * 1000);
    return {
      percent: Math.max(...pids.map((pid) => (100 * cpuSecondsBetween(before, cpuTimes([pid]))) / IDLE_SECONDS)),
      rss: Math.max(...pids.map((pid) => memoryMb(pid).rss)),
    };
  },
};

async function leaders(client: KafkaClient): Promise<{ ids: Set<number>; inSync: boolean }> {
  const partitions = (await client.metadata([TOPIC])).topics.flatMap((topic) => topic.partitions);
  return {
    ids: new Set(partitions.map(({ leaderId }) => leaderId)),
    inSync: partitions.length === PARTITIONS && partitions.every(({ isrNodes }) => isrNodes.length === NODES),
  };
}

type Send = (partition: number) => Promise<unknown>;

/** A case that ends the oldest node in each round, while every node leads some partitions. */
function nodeLoss(
  about: Pick<Case, "id" | "title" | "figures">,
  acks: 1 | -1,
  measure: (pid: number, send: Send, client: KafkaClient) => Promise<Measured>,
): Case {
  return {
    ...ALONE,
    ...about,
    topology: "plain",
    rounds: NODES,
    prepare: async ({ admin }) => {
      await admin.createTopic({ name: TOPIC, partitions: PARTITIONS, replicationFactor: NODES });
    },
    run: async (cluster) => {
      const bootstrap = cluster.bootstrap
        .split(",")
        .map((address) => ({ host: "127.0.0.1", port: Number(address.split(":")[1]) }));
      const client = new KafkaClient({
        host,
        bootstrap,
        clientId: "bench",
        requestTimeoutMs: 5000,
        random: host.random,
      });
      const producer = new Producer(client, {
        acks,
        codec: 0,
        lingerMs: 0,
        batchBytes: 16_384,
        bufferBytes: 1 << 20,
        recordBytesMax: 1 << 20,
        retries: 1000,
        retryBackoffMs: 20,
        requestTimeoutMs: 5000,
        metadataTimeoutMs: 30_000,
        metadataMaxAgeMs: 60_000,
        idempotent: false,
      });
      try {
        await retried(async () => {
          const election = { electionType: PREFERRED, topicPartitions: null, timeoutMs: 5000 };
          await client.send("controller", electLeaders, () => election);
          const { ids, inSync } = await leaders(client);
          if (!inSync || ids.has(-1) || ids.size < NODES) throw new Error("the leaders are not balanced");
        });
        const send: Send = (partition) =>
          producer.send({ topic: TOPIC, partition, key: null, value: Buffer.from("x") });
        return await measure(must(nodePids(cluster)[0], "a node"), send, client);
      } finally {
        await producer.close();
        await client.close();
      }
    },
  };
}

const restarted = nodeLoss(
  {
    id: "up-kill",
    title: "A node is killed and restarted",
    figures: [milliseconds("ms", "every partition accepts a record", 2000)],
  },
  1,
  async (pid, send) => {
    process.kill(pid, "SIGKILL");
    while (isRunning(pid)) await sleep(1);
    const began = performance.now();
    await Promise.all(Array.from({ length: PARTITIONS }, (_, partition) => send(partition)));
    return { ms: performance.now() - began };
  },
);

const shutdown = nodeLoss(
  {
    id: "up-shutdown",
    title: "Controlled shutdown under load",
    figures: [
      milliseconds("ms", "leaders moved", 1000),
      milliseconds("slowestMs", "slowest record"),
      { key: "failed", title: "failed", unit: "records", better: "less", limit: 0 },
    ],
  },
  -1,
  async (pid, send, client) => {
    const waits: Promise<number>[] = [];
    let failed = 0;
    const load = setInterval(() => {
      const sent = performance.now();
      const done = send(waits.length % PARTITIONS).catch(() => failed++);
      waits.push(done.then(() => performance.now() - sent));
    }, 5);
    let ms: number;
    try {
      await sleep(1000);
      const began = performance.now();
      process.kill(pid, "SIGTERM");
      await retried(async () => {
        const { ids } = await leaders(client);
        if (ids.has(-1) || ids.size !== NODES - 1) throw new Error("the leaders have not moved");
      });
      ms = performance.now() - began;
      await sleep(1000);
    } finally {
      clearInterval(load);
    }
    const slowestMs = Math.max(...(await Promise.all(waits)));
    return { ms, slowestMs, failed };
  },
);

export const upCases: readonly Case[] = [firstStart, laterStart, idle, restarted, { ...shutdown, once: true }];
