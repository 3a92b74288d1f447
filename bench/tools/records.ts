import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { packageRoot } from "../../test/support/harness/package-root.ts";
import { eventually, type ServerProcess } from "../../test/support/harness/processes.ts";
import type { Case } from "../case.ts";
import type { Contestant } from "../contestants/contestant.ts";
import { startChild } from "../drivers/run.ts";
import { scaled } from "../scale.ts";
import { createPartitionsEverywhere, deleteTopic } from "../topics.ts";
import { alternating, costOf, cpuAgainst, type Cost } from "./cost.ts";
import { ORDER_SCHEMA } from "./order-schema.ts";
import {
  checkCount,
  contentOf,
  fillTopic,
  headerOptions,
  kcatConsumer,
  kcatProducer,
  ordersFile,
  PARTITIONS,
  RARE,
} from "./orders.ts";
import { check, shell, workDirectory } from "./shell.ts";

const TOPIC = "orders";
const records = (): number => scaled(250_000);
const avroRecords = (): number => scaled(50_000);
const rareRecords = (): number => Math.ceil(records() / RARE.every);

const usual = { topology: "one", cluster: {}, peers: [], warmups: 1 } as const;
const fill = (cluster: Contestant): Promise<void> => fillTopic(cluster, TOPIC, ordersFile(records()));

async function counting(cluster: Contestant, script: string, expected: number): Promise<Cost> {
  const [cost, lines] = await costOf(cluster, () => shell(cluster, `${script} | wc -l`));
  check(`lines of "${script}"`, lines, expected);
  return cost;
}

let copies = 0;

/** The script must give a new topic the same records that `TOPIC` has. */
async function copying(cluster: Contestant, scriptFor: (topic: string) => string): Promise<Cost> {
  const topic = `copy${++copies}`;
  const script = scriptFor(topic);
  await createPartitionsEverywhere(cluster, topic, PARTITIONS);
  const [cost] = await costOf(cluster, () => shell(cluster, script));
  check(`records of "${script}"`, await contentOf(cluster, topic), await contentOf(cluster, TOPIC));
  await deleteTopic(cluster, topic);
  return cost;
}

function urlIn(server: ServerProcess, pattern: RegExp): Promise<string> {
  return eventually(`a URL that matches ${pattern}`, () => pattern.exec(server.output)?.[1]);
}

/** The console of `odradek up` counts as one of the cluster's processes. */
async function recordsUrl(cluster: Contestant): Promise<URL> {
  return new URL(`/api/topics/${TOPIC}/records`, await urlIn(cluster.node(0), /"console":\s*"([^"]+)"/));
}

async function search(cluster: Contestant): Promise<Cost> {
  const url = `${(await recordsUrl(cluster)).href}/search`;
  const [cost, matches] = await costOf(cluster, async () => {
    let found = 0;
    let rest: unknown;
    do {
      const body = JSON.stringify({ filter: RARE.status, from: "oldest", rest });
      const response = await fetch(url, { method: "POST", headers: { "content-type": "application/json" }, body });
      if (!response.ok) throw new Error(`the search failed: ${await response.text()}`);
      const page = (await response.json()) as { records: unknown[]; rest?: unknown[] | null };
      found += page.records.length;
      rest = page.rest?.length ? page.rest : undefined;
    } while (rest !== undefined);
    return found;
  });
  check("records that the search found", matches, rareRecords());
  return cost;
}

async function download(cluster: Contestant): Promise<Cost> {
  const url = `${(await recordsUrl(cluster)).href}/download?from=oldest&format=jsonl`;
  return counting(cluster, `curl -sSf --noproxy '*' '${url}'`, records());
}

/** The first schema of a new registry. */
const SCHEMA_ID = 1;

function avscProducer(topic: string): string {
  return `node "$ROOT/dist/bench/tools/avro-producer.js" $BROKERS ${topic} ${SCHEMA_ID} <${ordersFile(avroRecords())}`;
}

/** The registry serves one look-up, and is not counted. */
async function produceAvro(cluster: Contestant): Promise<Cost> {
  const registry = startChild(join(packageRoot, "bin/odradek"), ["registry", "-b", cluster.bootstrap, "--port", "0"]);
  try {
    const url = await urlIn(registry, /(http:\S+)\n/);
    await shell(cluster, `odradek schemas register order order.avsc --registry ${url}`);
    const options = `--registry ${url} --subject order --key-separator $'\\t' ${headerOptions(":")}`;
    const file = ordersFile(avroRecords());
    return await copying(cluster, (topic) => `odradek produce ${topic} -b $BROKERS ${options} <${file}`);
  } finally {
    await registry.stop();
  }
}

/** The tools that read or write records, each beside what a user would pick instead. */
export const recordToolCases: readonly Case[] = [
  {
    ...usual,
    id: "tools-produce-subject",
    title: "produce --subject, 50,000 records in Avro",
    figures: [cpuAgainst("avsc with KafkaJS", 1)],
    prepare: async (cluster) => {
      writeFileSync(join(workDirectory(), "order.avsc"), ORDER_SCHEMA);
      await createPartitionsEverywhere(cluster, TOPIC, PARTITIONS);
      await shell(cluster, avscProducer(TOPIC));
      await checkCount(cluster, TOPIC, avroRecords());
    },
    run: alternating(produceAvro, (cluster) => copying(cluster, avscProducer)),
  },
  {
    ...usual,
    id: "tools-consume",
    title: "consume, 250,000 records",
    figures: [cpuAgainst("kcat", 2.5)],
    prepare: fill,
    run: alternating(
      (cluster) => counting(cluster, `odradek consume ${TOPIC} -b $BROKERS -e`, records()),
      (cluster) => counting(cluster, kcatConsumer(TOPIC), records()),
    ),
  },
  {
    ...usual,
    id: "tools-produce-json",
    title: "produce --json, 250,000 records",
    figures: [cpuAgainst("kcat with plain lines", 5)],
    prepare: async (cluster) => {
      await fill(cluster);
      await checkCount(cluster, TOPIC, records());
      await shell(cluster, `odradek consume ${TOPIC} -b $BROKERS -e --json --raw >orders.jsonl`);
    },
    run: alternating(
      (cluster) => copying(cluster, (topic) => `odradek produce ${topic} -b $BROKERS --json <orders.jsonl`),
      (cluster) => copying(cluster, (topic) => kcatProducer(topic, ordersFile(records()))),
    ),
  },
  {
    ...usual,
    id: "tools-search",
    title: "The console's search, 250,000 records",
    figures: [cpuAgainst("kcat and grep", 2)],
    prepare: fill,
    run: alternating(search, (cluster) =>
      counting(cluster, `${kcatConsumer(TOPIC)} | grep ${RARE.status}`, rareRecords()),
    ),
  },
  {
    ...usual,
    id: "tools-download",
    title: "The console's download, 250,000 records",
    figures: [cpuAgainst("kcat -J", 2)],
    prepare: fill,
    run: alternating(download, (cluster) => counting(cluster, `${kcatConsumer(TOPIC)} -J`, records())),
  },
];
