import { sampleOf, parseExposition } from "../../test/support/monitoring/exposition.ts";
import { freePort } from "../../test/support/harness/processes.ts";
import { must } from "../../src/lib/assert.ts";
import type { Case, Measured } from "../case.ts";
import { plan } from "../contestants/plan.ts";
import type { Arguments } from "../drivers/run.ts";
import { scaled } from "../scale.ts";
import { nodesOf } from "../settings.ts";
import { withTopic } from "../topics.ts";
import { produce, PRODUCING } from "./produce.ts";

const SIZE = 1024;
const SHARE_OF_PEAK = 0.7;

/** Odradek only: the slowest broker's callback metrics. With three on two cores, they include waiting for a core. */
function loop(topology: "one" | "three", title: string): Case {
  return {
    id: `loop-${topology}`,
    title: `a single callback on a broker's loop, ${title}, 1 KB, at 70 % of the peak`,
    topology: "none",
    peers: [],
    fillsGigabytes: PRODUCING.fillsGigabytes,
    figures: [
      { key: "p999Ms", title: "p99.9", unit: "ms", better: "less", limit: 10 },
      { key: "maxMs", title: "longest", unit: "ms", better: "less", limit: 50 },
    ],
    run: async ({ name }, meter) => {
      const ports: number[] = [];
      for (let index = 0; index < nodesOf(topology); index++) ports.push(await freePort());
      const cluster = await plan(name, topology, {
        settings: (index) => ({ "odradek.metrics.port": ports[index] ?? 0 }),
      });
      /** Adds the slowest broker's callback times during the load. */
      const load = (more: Arguments): Promise<Measured> =>
        withTopic(cluster, 12, (topic) =>
          meter(async () => {
            const before = await Promise.all(ports.map(callbacksOf));
            const produced = await produce(cluster, topic, SIZE, { records: scaled(300_000), ...more });
            const after = await Promise.all(ports.map(callbacksOf));
            const said = after.map((each, index) => timesBetween(must(before[index], "an earlier look"), each));
            return {
              ...produced,
              p999Ms: Math.max(...said.map(({ p999Ms }) => p999Ms)),
              maxMs: Math.max(...said.map(({ maxMs }) => maxMs)),
            };
          }, cluster),
        );
      try {
        cluster.launch();
        await cluster.serving();
        const { megabytesPerSecond = Number.NaN } = await load({});
        return await load({ rate: Math.round((SHARE_OF_PEAK * megabytesPerSecond * 1e6) / SIZE) });
      } finally {
        await cluster.discard();
      }
    },
  };
}

export const loopCases: readonly Case[] = [loop("one", "one broker"), loop("three", "three brokers, acks=all")];

/** A broker's callback histogram since its start, and its recent maximum. */
interface Callbacks {
  readonly buckets: readonly Bucket[];
  readonly maxMs: number;
}

async function callbacksOf(port: number): Promise<Callbacks> {
  const families = parseExposition(await (await fetch(`http://127.0.0.1:${port}/metrics`)).text());
  const buckets: Bucket[] = [];
  for (const [sample, count] of families.get("odradek_callback_seconds")?.samples ?? []) {
    const bound = /_bucket\{.*loop="broker".*le="([^"]+)"/.exec(sample)?.[1];
    if (bound !== undefined) buckets.push({ boundSeconds: bound === "+Inf" ? Infinity : Number(bound), count });
  }
  return { buckets, maxMs: 1000 * (sampleOf(families, 'odradek_callback_max_seconds{loop="broker"}') ?? Number.NaN) };
}

/** The maximum may predate the load, so it is capped at the bound of the highest bucket that has grown since. */
export function timesBetween(before: Callbacks, after: Callbacks): { readonly p999Ms: number; readonly maxMs: number } {
  const buckets = after.buckets.map(({ boundSeconds, count }, index) => ({
    boundSeconds,
    count: count - (before.buckets[index]?.count ?? 0),
  }));
  const bound = buckets.find(({ count }) => count === buckets.at(-1)?.count)?.boundSeconds ?? Number.NaN;
  return { p999Ms: 1000 * quantileOf(buckets, 0.999), maxMs: Math.min(after.maxMs, 1000 * bound) };
}

interface Bucket {
  readonly boundSeconds: number;
  /** Cumulative: counts every callback up to the bound. */
  readonly count: number;
}

/** Like Prometheus' histogram_quantile: linear within a bucket, and capped at the last bound. */
export function quantileOf(buckets: readonly Bucket[], share: number): number {
  const rank = share * (buckets.at(-1)?.count ?? Number.NaN);
  let [below, boundBelow] = [0, 0];
  for (const { boundSeconds, count } of buckets) {
    if (count >= rank)
      return boundSeconds === Infinity
        ? boundBelow
        : boundBelow + ((boundSeconds - boundBelow) * (rank - below)) / (count - below);
    [below, boundBelow] = [count, boundSeconds];
  }
  return Number.NaN;
}
