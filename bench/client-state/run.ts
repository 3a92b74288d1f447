// Grows each kind of client state past its limit, and checks that the server serves, restarts and stays responsive.
import { join } from "node:path";
import process from "node:process";
import { parseArgs } from "node:util";
import { realHost } from "../../src/host/real/host.ts";
import { BrokerConnection } from "../../src/kafka/client/broker-connection.ts";
import { apis } from "../../src/kafka/protocol/apis.ts";
import { assert } from "../../src/lib/assert.ts";
import { ZooKeeperClient } from "../../src/zookeeper/client/client.ts";
import { eventually, freePort, temporaryDirectory } from "../../test/support/harness/processes.ts";
import { loadAverage } from "../processes.ts";
import { tableRow } from "../report.ts";
import {
  commit,
  createTopic,
  GROWTHS,
  initProducer,
  PARTITIONS,
  produce,
  TOPIC,
  type Clients,
  type Growth,
} from "./kinds.ts";
import { ProbedServer, type Probe } from "./probed-server.ts";

const GOAL_MS = 100;
const CLIENTS_AT_ONCE = 20;
const REFUSALS = 200;
const WAIT_MS_MAX = 120_000;
const LOOPBACK = "127.0.0.1";

const { values: options } = parseArgs({
  options: { only: { type: "string", default: "" }, memory: { type: "string", default: "512m" } },
});
const isMembers = ({ kind }: Growth): boolean => kind === "znodes" || kind === "watches";
const host = realHost({ logLevel: "silent" });

/** Returns the number of entries that were accepted. */
async function grow(growth: Growth, clients: Clients): Promise<number> {
  let [accepted, refused] = [0, 0];
  const work = async (): Promise<void> => {
    while (refused < REFUSALS)
      if (await growth.add(clients)) accepted++;
      else refused++;
  };
  await Promise.all(Array.from({ length: CLIENTS_AT_ONCE }, work));
  return accepted * (growth.entries ?? 1);
}

/** Lists and describes everything, once the coordinators have loaded it. Returns how many groups and ids there are. */
async function inventory(kafka: BrokerConnection): Promise<string> {
  let counts = "";
  const list = async (): Promise<boolean> => {
    if (!(await commit(kafka, "existing")) || (await initProducer(kafka, "existing")).errorCode !== 0) return false;
    const groups = await kafka.send(apis.listGroups, 4, { statesFilter: [], typesFilter: [] });
    const ids = await kafka.send(apis.listTransactions, 0, { stateFilters: [], producerIdFilters: [] });
    counts = `${groups.groups.length} groups and ${ids.transactionStates.length} transactional ids`;
    return groups.errorCode === 0 && ids.errorCode === 0;
  };
  await eventually("the coordinators serve the existing client", list, WAIT_MS_MAX);
  await kafka.send(apis.describeProducers, 0, { topics: [{ name: TOPIC, partitionIndexes: PARTITIONS }] });
  const anyAcl = { resourceTypeFilter: 1, resourceNameFilter: null, principalFilter: null, hostFilter: null };
  const { resources } = await kafka.send(apis.describeAcls, 2, { ...anyAcl, operation: 1, permissionType: 1 });
  return `${counts}, and ${resources.length} resources with ACLs`;
}

/** Prints a row, and returns the longest hold. */
async function measure(name: string, growths: readonly Growth[]): Promise<number> {
  const directory = temporaryDirectory();
  const [clientPort, port, metricsPort] = [await freePort(), await freePort(), await freePort()];
  const member = new ProbedServer("zookeeper", directory.path, options.memory, {
    dataDir: join(directory.path, "zookeeper"),
    clientPort,
    clientPortAddress: LOOPBACK,
    maxClientCnxns: 0,
    "admin.enableServer": "false",
  });
  const broker = new ProbedServer("kafka", directory.path, options.memory, {
    "broker.id": 1,
    listeners: `PLAINTEXT://${LOOPBACK}:${port}`,
    "log.dirs": join(directory.path, "logs"),
    "zookeeper.connect": `${LOOPBACK}:${clientPort}`,
    "offsets.topic.replication.factor": 1,
    "transaction.state.log.replication.factor": 1,
    "transaction.state.log.min.isr": 1,
    "group.initial.rebalance.delay.ms": 0,
    "authorizer.class.name": "kafka.security.authorizer.AclAuthorizer",
    "super.users": "User:ANONYMOUS",
    "odradek.metrics.host": LOOPBACK,
    "odradek.metrics.port": metricsPort,
  });
  const server = growths.some(isMembers) ? member : broker;
  const sessions: ZooKeeperClient[] = [];
  const openSession = (): ZooKeeperClient => {
    const session = new ZooKeeperClient(host, { connect: `${LOOPBACK}:${clientPort}`, sessionTimeoutMs: 30_000 });
    sessions.push(session);
    session.start();
    return session;
  };
  const opened: BrokerConnection[] = [];
  const connect = async (): Promise<BrokerConnection> => {
    const connection = await BrokerConnection.connect(host, {
      host: LOOPBACK,
      port,
      clientId: "bench",
      connectTimeoutMs: WAIT_MS_MAX,
      requestTimeoutMs: WAIT_MS_MAX,
    });
    opened.push(connection);
    return connection;
  };
  try {
    await member.start();
    await broker.start();
    const zookeeper = openSession();
    let kafka = await connect();
    await eventually("the topic is created", () => createTopic(kafka, TOPIC, PARTITIONS.length));
    for (const keyType of [0, 1])
      await kafka.send(apis.findCoordinator, 2, { key: "existing", keyType, coordinatorKeys: [] });
    await inventory(kafka);
    const { producerId } = await initProducer(kafka, null);
    assert(await produce(kafka, producerId, 0), "the first producer was refused");
    const before = await server.probe();

    let entries = 0;
    for (const growth of growths) {
      entries += await grow(growth, { kafka, zookeeper, connect, openSession });
      await eventually(`the limit of ${growth.kind} is reached`, () =>
        new RegExp(`${growth.kind}.*Refusing new|Refusing new.*${growth.kind}`).test(server.output),
      );
    }
    const grown = await server.probe();
    assert(await produce(kafka, producerId, 1), "an existing producer was refused at the limit");
    const stored = await inventory(kafka);
    await (await fetch(`http://${LOOPBACK}:${metricsPort}/metrics`)).text();
    const { rssMib } = server;
    const listed = await server.probe();

    await server.kill();
    await server.start();
    // Until now, it had no clients to keep waiting.
    await server.probe();
    kafka = await connect();
    const loaded = await inventory(kafka);
    assert(loaded === stored, `${stored} were stored, and ${loaded} loaded`);
    assert(await produce(kafka, producerId, 2), "an existing producer was refused after the restart");
    const restarted = await server.probe();

    const deletion = { topicNames: [TOPIC], topics: [], timeoutMs: WAIT_MS_MAX };
    await eventually(
      "the topic is deleted",
      async () => (await kafka.send(apis.deleteTopics, 4, deletion)).responses[0]?.errorCode === 0,
      WAIT_MS_MAX,
    );
    await eventually(
      "its offsets are removed",
      () => broker.output.includes("Removed offsets of deleted partitions"),
      WAIT_MS_MAX,
    );
    const holds: Probe[] = [grown, listed, restarted, await server.probe()];
    const each =
      growths.length === 1
        ? [entries, ...[grown, restarted].map(({ heapUsed }) => Math.round((heapUsed - before.heapUsed) / entries))]
        : ["", "", ""];
    console.log(
      tableRow([
        name,
        ...each,
        grown.heapUsed / 2 ** 20,
        rssMib,
        ...holds.map(({ clockMs, cpuMs }) => `${clockMs.toFixed(0)} (${cpuMs.toFixed(0)})`),
      ]),
    );
    return Math.max(...holds.map(({ clockMs }) => clockMs));
  } catch (error) {
    throw new Error(`${name} failed. The end of the server's log:\n${server.output.slice(-3000)}`, { cause: error });
  } finally {
    for (const connection of opened) connection.close();
    await Promise.all([broker.kill(), member.kill(), ...sessions.map((session) => session.abandon())]);
    directory.remove();
  }
}

const oneOfEach = GROWTHS.filter((one) => !isMembers(one) && one === GROWTHS.find(({ kind }) => kind === one.kind));
const rows = [...GROWTHS.map((one) => [one.name, [one]] as const), ["all at once", oneOfEach] as const].filter(
  ([name]) => new RegExp(options.only).test(name),
);
assert(rows.length > 0, `--only ${options.only} matches no row`);
console.log(
  `ODRADEK_MEMORY=${options.memory}, Node.js ${process.version}. The last four columns are the longest hold in ms (in CPU time).\n`,
);
console.log(
  "| State | Accepted | Heap bytes each | After a restart | Heap, MiB | RSS, MiB | Growing | Listing | Loading | Deleting |",
);
console.log(`|---|${"--:|".repeat(9)}`);
let longestMs = 0;
for (const [name, growths] of rows) {
  const holdMs = await measure(name, growths);
  // With all kinds at once, the heap is nearly full and the holds are the garbage collector's.
  if (growths.length === 1) longestMs = Math.max(longestMs, holdMs);
}
console.log(
  `\nLongest hold with one kind: ${longestMs.toFixed(0)} ms; the goal is ${GOAL_MS}. Load average: ${loadAverage()}`,
);
process.exit(longestMs < GOAL_MS ? 0 : 1);
