import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { eventually } from "../../test/support/harness/processes.ts";
import type { Case, Measured } from "../case.ts";
import type { Contestant } from "../contestants/contestant.ts";
import { plan } from "../contestants/plan.ts";
import { drive } from "../drivers/run.ts";
import { scaled } from "../scale.ts";
import { against, alternating, costOf, CPU_TIME, cpuAgainst, WALL_TIME, type Cost } from "./cost.ts";
import { checkCount, fillTopic, ordersFile } from "./orders.ts";
import { check, shell, workDirectory } from "./shell.ts";

const TOPIC = "orders";

const deleteAllCase: Case = {
  id: "tools-deleteall",
  title: "zk deleteall, 20,000 znodes",
  topology: "ensemble",
  cluster: {},
  peers: [],
  warmups: 1,
  figures: [{ ...WALL_TIME, limit: 3 }],
  run: async (cluster) => {
    const connect = cluster.members.join(",");
    await drive("replay", { op: "children", connect, root: "/many", children: scaled(20_000), count: 1 });
    const zk = (command: string): Promise<string> => shell(cluster, `odradek zk --zookeeper ${connect} ${command}`);
    const [cost] = await costOf(cluster, () => zk("deleteall /many"));
    check("znodes after deleteall", await zk("ls /"), "[zookeeper]");
    return cost;
  },
};

function segmentsOf({ logDirs }: Contestant): string {
  return logDirs.map((directory) => `'${directory}'/${TOPIC}-*/*.log`).join(" ");
}

/** The script must read the segments of all replicas. `bytesIn` tells from its output how much it has read. */
async function reading(cluster: Contestant, script: string, bytesIn: (output: string) => number): Promise<Cost> {
  const [cost, output] = await costOf(cluster, () => shell(cluster, script));
  check(
    `bytes read by "${script}"`,
    bytesIn(output),
    sumOf(await shell(cluster, `stat -c %s ${segmentsOf(cluster)}`), 0),
  );
  return cost;
}

function sumOf(lines: string, column: number): number {
  return lines.split("\n").reduce((sum, line) => sum + Number(line.split(" ")[column]), 0);
}

const verifyCase: Case = {
  id: "tools-verify",
  title: "verify, a million records on three replicas",
  topology: "plain",
  cluster: {},
  peers: [],
  warmups: 1,
  figures: [cpuAgainst("cksum", 4)],
  prepare: async (cluster) => {
    await fillTopic(cluster, TOPIC, ordersFile(scaled(250_000)), 4);
    await checkCount(cluster, TOPIC, 4 * scaled(250_000));
  },
  run: alternating(
    (cluster) =>
      reading(
        cluster,
        `odradek verify ${TOPIC} -b $BROKERS --json`,
        (json) => (JSON.parse(json) as { bytes: number }).bytes,
      ),
    (cluster) => reading(cluster, `cksum ${segmentsOf(cluster)}`, (lines) => sumOf(lines, 1)),
  ),
};

async function onNewCluster<T>(use: (cluster: Contestant) => Promise<T>): Promise<T> {
  const cluster = await plan("odradek", "one");
  try {
    cluster.launch();
    await cluster.serving();
    await eventually("the end of the start", () => cluster.node(0).output.includes("readyMs"));
    return await use(cluster);
  } finally {
    // The files stay until the end of the run, because ext4 creates files slowly after many were deleted.
    await cluster.kill();
  }
}

/** Compares a tenfold input with a single one. Each measurement has a new cluster. */
function tenfold(measure: (cluster: Contestant, times: number) => Promise<Measured>): Case["run"] {
  const side = (times: number) => (): Promise<Measured> => onNewCluster((cluster) => measure(cluster, times));
  return alternating(side(10), side(1));
}

async function applyAndExport(cluster: Contestant, times: number): Promise<Measured> {
  const topics = times * scaled(100);
  const entry = "{ partitions: 1, replicationFactor: 1, config: { retention.ms: 30d } }";
  const lines = Array.from({ length: topics }, (_, at) => `  shop.t${at}: ${entry}\n`);
  writeFileSync(join(workDirectory(), "kafka.yaml"), `topics:\n${lines.join("")}`);
  const [applied] = await costOf(cluster, () => shell(cluster, "odradek apply kafka.yaml -b $BROKERS --yes"));
  const led = await shell(cluster, `kcat -L -b $BROKERS | grep -A1 'topic "shop' | grep -c 'leader 1,'`);
  check("topics with a leader after apply", led, topics);
  const [exported, yaml] = await costOf(cluster, () => shell(cluster, "odradek export -b $BROKERS"));
  check("exported topics with their config", yaml.split("retention.ms").length - 1, topics);
  return { applyCpu: applied.cpu, applyTime: applied.seconds, exportCpu: exported.cpu, exportTime: exported.seconds };
}

const applyCase: Case = {
  id: "tools-apply-export",
  title: "1,000 topics",
  topology: "none",
  peers: [],
  figures: ["apply", "export"].flatMap((tool) => [
    against("100 topics", { ...CPU_TIME, key: `${tool}Cpu`, title: `${tool}, CPU` }),
    against("100 topics", { ...WALL_TIME, key: `${tool}Time`, title: `${tool}, time` }),
  ]),
  run: tenfold(applyAndExport),
};

const restoredRecords = (times: number): number => times * scaled(100_000);

async function backUp(times: number): Promise<void> {
  await onNewCluster(async (cluster) => {
    await fillTopic(cluster, TOPIC, ordersFile(restoredRecords(1)), times);
    await shell(cluster, `odradek backup backup-${times} -b $BROKERS`);
  });
}

async function restore(cluster: Contestant, times: number): Promise<Cost> {
  // Otherwise the restore could wait for the writeback of the last one.
  await shell(cluster, "sync");
  const [cost] = await costOf(cluster, () => shell(cluster, `odradek restore backup-${times} -b $BROKERS`));
  await checkCount(cluster, TOPIC, restoredRecords(times));
  return cost;
}

const restoreCase: Case = {
  id: "tools-restore",
  title: "restore, a million records",
  topology: "none",
  peers: [],
  figures: [CPU_TIME, WALL_TIME].map((figure) => against("100,000 records", figure)),
  prepare: () => backUp(1).then(() => backUp(10)),
  run: tenfold(restore),
};

/** The tools that check or change a cluster. */
export const operationToolCases: readonly Case[] = [deleteAllCase, verifyCase, restoreCase, applyCase];
