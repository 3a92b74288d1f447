// Measures what an entry of each kind of client state takes in the heap of Apache Kafka 2.7.1 and ZooKeeper 3.5.9.
import process from "node:process";
import { parseArgs } from "node:util";
import { must } from "../../src/lib/assert.ts";
import { apacheKafkaClassPath } from "../../test/support/apache/apache-kafka.ts";
import { eventually } from "../../test/support/harness/processes.ts";
import { tableRow } from "../report.ts";
import { CLIENTS_AT_ONCE, GROWTHS, isInZooKeeper, type Growth } from "./kinds.ts";
import { withNode, type Node } from "./node.ts";
import { WAIT_MS_MAX } from "./probed-server.ts";

const APACHE_HEAPS_MIB = [256, 512, 1024];
/** The first entries also pay for code, buffers and the like. */
const WARM_UP_PART = 0.1;

const { values: options } = parseArgs({
  options: { only: { type: "string", default: "" } },
});
const growths = GROWTHS.filter(({ name }) => new RegExp(options.only).test(name));

async function add(growth: Growth, node: Node, calls: number): Promise<void> {
  let left = calls;
  const work = async (): Promise<void> => {
    while (left-- > 0) await eventually(`a new ${growth.name} is accepted`, () => growth.add(node), WAIT_MS_MAX);
  };
  await Promise.all(Array.from({ length: CLIENTS_AT_ONCE }, work));
}

async function entryBytes(growth: Growth, node: Node): Promise<number> {
  const server = isInZooKeeper(growth) ? node.member : node.broker;
  await add(growth, node, growth.sample * WARM_UP_PART);
  const before = await server.liveBytes();
  await add(growth, node, growth.sample);
  return Math.round(((await server.liveBytes()) - before) / (growth.sample * (growth.entries ?? 1)));
}

/** The counts are upper bounds: they leave no room for requests or for the garbage collector. */
async function measure(node: Node): Promise<void> {
  const idle = { broker: await node.broker.liveBytes(), member: await node.member.liveBytes() };
  console.log(`The idle broker's heap holds ${idle.broker} bytes, and the member's ${idle.member}.\n`);
  console.log(tableRow(["Entry", "Heap bytes", ...APACHE_HEAPS_MIB.map((mib) => `At most, in -Xmx${mib}m`)]));
  console.log(`|---|${"--:|".repeat(1 + APACHE_HEAPS_MIB.length)}`);
  for (const growth of growths.filter(({ apacheMax }) => apacheMax !== 0)) {
    const bytes = await entryBytes(growth, node);
    const idleBytes = isInZooKeeper(growth) ? idle.member : idle.broker;
    const countIn = (mib: number): number =>
      Math.min(growth.apacheMax ?? Infinity, Math.floor((mib * 2 ** 20 - idleBytes) / bytes));
    console.log(tableRow([growth.name, bytes, ...APACHE_HEAPS_MIB.map(countIn)]));
  }
}

await withNode({ apacheClassPath: must(await apacheKafkaClassPath("2.7.1"), "Apache Kafka's jars") }, measure);
process.exit(0);
