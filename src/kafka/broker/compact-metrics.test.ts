import { readFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, expect, test } from "vitest";
import { parseExposition, type ExposedFamily } from "../../../test/support/monitoring/exposition.ts";
import { MONITORING, shippedRules } from "../../../test/support/monitoring/prometheus.ts";
import { appendRecords, commitOffsets, valuesOf } from "../../../test/support/simulated/group-lag.ts";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import { prepareMetrics, renderMetrics } from "../../lib/metrics.ts";
import { createTopics } from "../protocol/messages/create-topics.ts";
import { alterShareGroupOffsets } from "../protocol/messages/share-group-offsets.ts";
import { COMPACT_SERIES_MAX, GrowthRanking, largest } from "./compact-metrics.ts";

type Scrape = Map<string, ExposedFamily>;

/** Each group lags by more than 100 on one of the two partitions of "t". The topic "idle" has no records. */
async function scrapeWith(isCompact: boolean, idlePartitions: number): Promise<Scrape> {
  const cluster = await SimulatedBrokers.start(1, [`odradek.metrics.compact=${isCompact}`]);
  const { world } = cluster;
  const client = cluster.client();
  const topic = (name: string, numPartitions: number) => ({
    name,
    numPartitions,
    replicationFactor: 1,
    assignments: [],
    configs: [],
  });
  const topics = [topic("t", 2), topic("idle", idlePartitions)];
  await cluster.send(1, createTopics, 4, { topics, timeoutMs: 10_000, validateOnly: false });
  await world.settle(appendRecords(client, "t", [102, 102]));
  await world.settle(commitOffsets(client, "g", "t", [1, 2]));
  const { responses } = await cluster.send(1, alterShareGroupOffsets, 0, {
    groupId: "q",
    topics: [{ topicName: "t", partitions: [{ partitionIndex: 0, startOffset: 100 }] }],
  });
  const { groups, families } = cluster.broker(1);
  const key = { groupId: "q", topicId: responses[0].topicId, partition: 0 };
  const state = await groups.shareStates.read(key);
  const totals = { redeliveries: 1, dropped: 1, deadLetters: 1 };
  await world.settle(groups.shareStates.write(key, { ...state, ...totals, leaderEpoch: 0, nextStateEpoch: 1 }));
  await world.settle(prepareMetrics(families));
  return parseExposition([...renderMetrics(families)].join(""));
}

const seriesOf = (scrape: Scrape) => [...scrape.values()].flatMap(({ samples }) => [...samples.keys()]);
const metricsIn = (expressions: readonly string[]) =>
  new Set(expressions.flatMap((one) => one.match(/\w+(?=\{)/g) ?? []));

let full: Scrape;
let compact: Scrape;
beforeAll(async () => {
  [full, compact] = [await scrapeWith(false, 10), await scrapeWith(true, 10)];
});

test("a compact scrape has the series that the alert rules read, except those far below their thresholds", () => {
  const read = metricsIn(shippedRules().map(({ expr }) => expr));
  const kept = new Set(seriesOf(compact));
  const wanted = seriesOf(full).filter((series) => read.has(series.replace(/\{.*/, "")));
  expect(wanted).toContain('odradek_share_group_dropped_total{consumergroup="q",partition="0",topic="t"}');
  expect(wanted.filter((series) => !kept.has(series))).toEqual([
    'kafka_consumergroup_lag{consumergroup="g",partition="1",topic="t"}',
    'kafka_consumergroup_lag{consumergroup="q",partition="0",topic="t"}',
    'odradek_share_group_dropped_total{consumergroup="q",partition="1",topic="t"}',
  ]);
  expect(valuesOf(compact, "kafka_consumergroup_lag")).toEqual([101, 102]);
  expect(shippedRules().find(({ alert }) => alert === "OdradekGroupStalled")?.expr).toContain("} > 100\n");
});

test("a compact scrape has every metric that the dashboard reads", () => {
  const { panels } = JSON.parse(readFileSync(join(MONITORING, "grafana-dashboard.json"), "utf8")) as {
    panels: { targets?: { expr: string }[] }[];
  };
  const read = metricsIn(panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr)));
  const among = (scrape: Scrape) => [...scrape.keys()].filter((name) => read.has(name));
  expect(among(full)).toContain("kafka_log_log_size");
  expect(among(compact)).toEqual(among(full));
  expect(seriesOf(compact)).toContain('kafka_server_brokertopicmetrics_messagesin_total{topic="t"}');
});

test("a compact scrape does not grow with the partitions", async () => {
  expect(seriesOf(await scrapeWith(true, 100))).toHaveLength(seriesOf(compact).length);
  const values = Array.from({ length: 2 * COMPACT_SERIES_MAX }, (_, index) => index);
  expect(largest(values, Number)).toEqual(values.slice(COMPACT_SERIES_MAX).toReversed());
});

test("a busy counter displaces idle ones with higher totals, also in a scrape that follows at once", () => {
  let nowMs = 0;
  const ranking = new GrowthRanking<number>({ monotonicMs: () => nowMs }, String);
  const totals = [...Array(COMPACT_SERIES_MAX).fill(1e9), 1];
  const scrape = () => ranking.fastest([...totals.keys()], (index) => totals[index]);
  expect(scrape()).not.toContain(COMPACT_SERIES_MAX);
  nowMs += 60_000;
  totals[COMPACT_SERIES_MAX]++;
  for (const kept of [scrape(), scrape()]) {
    expect(kept).toContain(COMPACT_SERIES_MAX);
    expect(kept).toHaveLength(COMPACT_SERIES_MAX);
  }
});
