// Grows each kind of client state past its limit, and checks that the server serves, restarts and stays responsive.
import process from "node:process";
import { parseArgs } from "node:util";
import type { BrokerConnection } from "../../src/kafka/client/connection/broker-connection.ts";
import { apis } from "../../src/kafka/protocol/apis.ts";
import { assert } from "../../src/lib/assert.ts";
import { eventually } from "../../test/support/harness/processes.ts";
import { loadAverage } from "../processes.ts";
import { tableRow } from "../report.ts";
import {
  CLIENTS_AT_ONCE,
  GROWTHS,
  initProducer,
  isInZooKeeper,
  PARTITIONS,
  produce,
  TOPIC,
  type Clients,
  type Growth,
} from "./kinds.ts";
import { servesExistingClient, withNode, type Node } from "./node.ts";
import { WAIT_MS_MAX, type Probe } from "./probed-server.ts";

const GOAL_MS = 100;
const SMALL_REQUESTS_IN_FLIGHT = 10;
const REFUSALS = 20;

const { values: options } = parseArgs({
  options: { only: { type: "string", default: "" }, memory: { type: "string", default: "512m" } },
});

/** Returns the number of entries that were accepted. */
async function grow(growth: Growth, clients: Clients): Promise<number> {
  let [accepted, refused] = [0, 0];
  const work = async (kafka: BrokerConnection): Promise<void> => {
    while (refused < REFUSALS)
      if (await growth.add({ ...clients, kafka })) accepted++;
      else refused++;
  };
  const connections = await Promise.all(Array.from({ length: CLIENTS_AT_ONCE }, clients.connect));
  const inFlight = growth.entries === undefined ? SMALL_REQUESTS_IN_FLIGHT : 1;
  await Promise.all(connections.flatMap((kafka) => Array.from({ length: inFlight }, () => work(kafka))));
  return accepted * (growth.entries ?? 1);
}

/** Lists and describes everything, once the coordinators have loaded it. Returns how many groups and ids there are. */
async function inventory(kafka: BrokerConnection): Promise<string> {
  let counts = "";
  const list = async (): Promise<boolean> => {
    if (!(await servesExistingClient(kafka))) return false;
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
async function measure(growth: Growth, node: Node): Promise<number> {
  const { broker, member, connect } = node;
  const server = isInZooKeeper(growth) ? member : broker;
  let { kafka } = node;
  const { producerId } = await initProducer(kafka, null);
  assert(await produce(kafka, producerId, 0), "the first producer was refused");
  const estimatedBefore = await node.estimatedBytes(server);
  const before = await server.probe();

  const entries = await grow(growth, node);
  const estimated = (await node.estimatedBytes(server)) - estimatedBefore;
  const grown = await server.probe();
  console.error(`${growth.name}: ${entries} accepted in a heap of ${grown.heapUsed} bytes; listing and restarting`);
  assert(await produce(kafka, producerId, 1), "an existing producer was refused at the limit");
  const stored = await inventory(kafka);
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
  console.log(
    tableRow([
      growth.name,
      entries,
      Math.round(estimated / entries),
      ...[grown, restarted].map(({ heapUsed }) => Math.round((heapUsed - before.heapUsed) / entries)),
      grown.heapUsed / 2 ** 20,
      rssMib,
      ...holds.map(({ clockMs, cpuMs }) => `${clockMs.toFixed(0)} (${cpuMs.toFixed(0)})`),
    ]),
  );
  return Math.max(...holds.map(({ clockMs }) => clockMs));
}

// A broker refuses no connection: it closes idle ones instead.
const rows = GROWTHS.filter(({ name, kind }) => kind !== "connections" && new RegExp(options.only).test(name));
assert(rows.length > 0, `--only ${options.only} matches no row`);
console.log(
  `ODRADEK_MEMORY=${options.memory}, Node.js ${process.version}. The last four columns are the longest hold in ms (in CPU time).\n`,
);
console.log(
  "| State | Accepted | Estimated bytes each | Heap bytes each | After a restart | " +
    "Heap, MiB | RSS, MiB | Growing | Listing | Loading | Deleting |",
);
console.log(`|---|${"--:|".repeat(10)}`);
let longestMs = 0;
for (const growth of rows)
  longestMs = Math.max(longestMs, await withNode({ memory: options.memory }, (node) => measure(growth, node)));
console.log(`\nLongest hold: ${longestMs.toFixed(0)} ms; the goal is ${GOAL_MS}. Load average: ${loadAverage()}`);
process.exit(longestMs < GOAL_MS ? 0 : 1);
