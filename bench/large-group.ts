import { mkdirSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { realHost } from "../src/host/real/host.ts";
import { BrokerConnection } from "../src/kafka/client/broker-connection.ts";
import { apis } from "../src/kafka/protocol/apis.ts";
import { ErrorCode, errorName } from "../src/kafka/protocol/error-codes.ts";
import { must } from "../src/lib/assert.ts";
import { apacheKafkaClassPath } from "../test/support/apache/apache-kafka.ts";
import { NEWEST_KAFKA, startNewestKafka, writeProperties } from "../test/support/apache/newest-kafka.ts";
import { packageRoot } from "../test/support/harness/package-root.ts";
import { eventually, freePort, ServerProcess, temporaryDirectory } from "../test/support/harness/processes.ts";
import { loadAverage } from "./processes.ts";
import { tableRow } from "./report.ts";

/**
 * Adds one member at a time to a large group of the consumer protocol, on Odradek and on the newest Apache Kafka. The
 * members only send heartbeats, each on its own connection, and give up and take partitions at once.
 */

const { values: options } = parseArgs({
  options: {
    members: { type: "string", default: "1000" },
    partitions: { type: "string", default: "10000" },
    joins: { type: "string", default: "9" },
  },
});
const [MEMBERS, PARTITIONS, JOINS] = [Number(options.members), Number(options.partitions), Number(options.joins)];
const HEARTBEAT_MS = 1000;
const SETUP_MS_MAX = 180_000;
/** A KRaft controller refuses a request that writes more than 10,000 records. */
const PARTITIONS_PER_REQUEST = 5000;
const SETTINGS = {
  "offsets.topic.replication.factor": 1,
  "offsets.topic.num.partitions": 1,
  "group.consumer.heartbeat.interval.ms": HEARTBEAT_MS,
  "group.consumer.min.heartbeat.interval.ms": HEARTBEAT_MS,
  "group.consumer.session.timeout.ms": 60_000,
};
/** Undoes the options that tests use for a fast start. */
const SERVER_JVM = ["-Xmx2g", "-XX:TieredStopAtLevel=4", "-XX:-UseSerialGC", "-XX:+UseG1GC"];
const RETRIED: ReadonlySet<number> = new Set([
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.NOT_COORDINATOR,
]);

const host = realHost({ logLevel: "silent" });

function connect(port: number): Promise<BrokerConnection> {
  const timeouts = { connectTimeoutMs: 60_000, requestTimeoutMs: SETUP_MS_MAX };
  return BrokerConnection.connect(host, { host: "127.0.0.1", port, clientId: "bench", ...timeouts });
}

class Member {
  epoch = 0;
  owned: readonly number[] = [];
  /** How many partitions it has given up. */
  revoked = 0;
  slowestMs = 0;

  async run(port: number, memberId: string, signal: AbortSignal): Promise<void> {
    const connection = await connect(port);
    let changes: object = {
      rebalanceTimeoutMs: 60_000,
      subscribedTopicNames: ["t"],
      topicPartitions: [],
    };
    try {
      while (!signal.aborted) {
        const startMs = performance.now();
        const request = { groupId: "g", memberId, memberEpoch: this.epoch, ...changes };
        const { errorCode, memberEpoch, assignment } = await connection.send(apis.consumerGroupHeartbeat, 1, request);
        this.slowestMs = Math.max(this.slowestMs, performance.now() - startMs);
        if (errorCode === ErrorCode.NONE) {
          this.epoch = memberEpoch;
          changes = assignment ?? {};
          const next = assignment?.topicPartitions.flatMap(({ partitions }) => partitions) ?? this.owned;
          const kept = new Set(next);
          this.revoked += this.owned.filter((partition) => !kept.has(partition)).length;
          this.owned = next;
          // As clients do, it acknowledges a new assignment at once.
          if (assignment !== null) continue;
        } else if (!RETRIED.has(errorCode)) throw new Error(`${memberId}: ${errorName(errorCode)}`);
        await sleep(HEARTBEAT_MS);
      }
    } finally {
      connection.close();
    }
  }
}

async function createTopic(port: number): Promise<void> {
  const admin = await connect(port);
  const check = ([result]: readonly { errorCode: number; errorMessage: string | null }[]): void => {
    const { errorCode, errorMessage } = must(result, "a result");
    if (errorCode !== ErrorCode.NONE)
      throw new Error(`Failed to create partitions: ${errorName(errorCode)}: ${errorMessage}`);
  };
  const common = { timeoutMs: SETUP_MS_MAX, validateOnly: false };
  let count = Math.min(PARTITIONS, PARTITIONS_PER_REQUEST);
  const topic = { name: "t", numPartitions: count, replicationFactor: 1, assignments: [], configs: [] };
  await admin.send(apis.findCoordinator, 3, { key: "g", coordinatorKeys: [] });
  check((await admin.send(apis.createTopics, 7, { topics: [topic], ...common })).topics);
  while (count < PARTITIONS) {
    count = Math.min(PARTITIONS, count + PARTITIONS_PER_REQUEST);
    const topics = [{ name: "t", count, assignments: null }];
    check((await admin.send(apis.createPartitions, 3, { topics, ...common })).results);
  }
  const logs = async (): Promise<number> =>
    (await admin.send(apis.describeLogDirs, 2, { topics: null })).results[0]?.topics.find(({ name }) => name === "t")
      ?.partitions.length ?? 0;
  await eventually("the logs exist", async () => sleep(1000, (await logs()) === PARTITIONS), SETUP_MS_MAX);
  admin.close();
}

/** `onJoins` is called when the group is formed, and the measured part begins. */
async function measure(port: number, onJoins?: () => Promise<unknown>): Promise<string[]> {
  await createTopic(port);
  const stop = new AbortController();
  const members: Member[] = [];
  const runs: Promise<void>[] = [];
  const add = (): void => {
    const member = new Member();
    runs.push(
      member.run(port, `member-${members.push(member)}`, stop.signal).catch((error: unknown) => stop.abort(error)),
    );
  };
  const isBalanced = (): boolean => {
    stop.signal.throwIfAborted();
    const least = Math.floor(PARTITIONS / members.length);
    const total = members.reduce((sum, { owned }) => sum + owned.length, 0);
    return total === PARTITIONS && members.every(({ owned }) => owned.length >= least && owned.length <= least + 1);
  };
  const settle = (): Promise<boolean> =>
    eventually(
      "the group is stable",
      () => isBalanced() && members.every(({ epoch }) => epoch === members[0]?.epoch),
      SETUP_MS_MAX,
    );
  try {
    // Spread over one interval, as the heartbeats of real members are.
    for (let count = 0; count < MEMBERS; count++) await sleep(HEARTBEAT_MS / MEMBERS, add());
    await settle();
    for (const member of members) Object.assign(member, { revoked: 0, slowestMs: 0 });
    await onJoins?.();
    const times: number[] = [];
    for (let count = 0; count < JOINS; count++) {
      // Both wait this long between two assignments.
      await sleep(1500);
      const startMs = performance.now();
      add();
      await eventually("the new member has its partitions", isBalanced, SETUP_MS_MAX);
      times.push(performance.now() - startMs);
      await settle();
    }
    const revoked = members.reduce((sum, member) => sum + member.revoked, 0) / JOINS;
    const median = must(times.toSorted((a, b) => a - b)[JOINS >> 1], "a join");
    return [median, Math.max(...times), revoked, Math.max(...members.map(({ slowestMs }) => slowestMs))].map((value) =>
      value.toFixed(0),
    );
  } finally {
    stop.abort();
    await Promise.all(runs);
  }
}

const directory = temporaryDirectory();
const servers: ServerProcess[] = [];
const stopServers = async (): Promise<void> => {
  for (const server of servers.splice(0)) await server.stop("SIGKILL");
};
const print = (cells: readonly string[]): void => void process.stdout.write(`${tableRow(cells)}\n`);

try {
  process.stdout.write(
    `${MEMBERS} members, ${PARTITIONS} partitions, heartbeats every ${HEARTBEAT_MS} ms, load ${loadAverage()}\n`,
  );
  print([
    "Broker",
    "Join, median ms",
    "Join, slowest ms",
    "Partitions revoked by a join",
    "Slowest heartbeat ms",
    "Longest hold of the event loop ms",
  ]);
  const [clientPort, port] = [await freePort(), await freePort()];
  let onHold: (hold: string) => void;
  const onLine = (line: string): void => {
    if (!line.startsWith("loop-probe ")) return;
    const { clockMs, cpuMs } = JSON.parse(line.slice("loop-probe ".length)) as { clockMs: number; cpuMs: number };
    onHold(`${clockMs.toFixed(0)} (${cpuMs.toFixed(0)} of CPU)`);
  };
  const start = (script: string, settings: Parameters<typeof writeProperties>[1], env = {}): ServerProcess => {
    const file = writeProperties(join(directory.path, `${script}.properties`), settings);
    const server = new ServerProcess(join(packageRoot, "bin", script), [file], { env, onLine });
    servers.unshift(server);
    return server;
  };
  start("zookeeper-server-start.sh", {
    clientPort,
    clientPortAddress: "127.0.0.1",
    dataDir: join(directory.path, "zookeeper"),
  });
  const broker = start(
    "kafka-server-start.sh",
    {
      ...SETTINGS,
      "broker.id": 1,
      listeners: `PLAINTEXT://127.0.0.1:${port}`,
      "zookeeper.connect": `127.0.0.1:${clientPort}`,
      "log.dirs": join(directory.path, "odradek"),
    },
    { NODE_OPTIONS: `--import ${new URL("loop-probe.js", import.meta.url).href}` },
  );
  await eventually("the broker is ready", () => broker.output.includes("Broker started"));
  const longestHold = (): Promise<string> =>
    new Promise((resolve) => {
      onHold = resolve;
      broker.child.kill("SIGUSR2");
    });
  print(["Odradek", ...(await measure(port, longestHold)), await longestHold()]);
  await stopServers();

  const home = join(directory.path, "apache");
  mkdirSync(home);
  const apache = await startNewestKafka(
    must(await apacheKafkaClassPath(NEWEST_KAFKA), "Kafka's jars"),
    home,
    SETTINGS,
    SERVER_JVM,
  );
  servers.push(apache.server);
  print([`Apache Kafka ${NEWEST_KAFKA}`, ...(await measure(Number(apache.bootstrap.split(":")[1]))), ""]);
} finally {
  await stopServers();
  directory.remove();
}
