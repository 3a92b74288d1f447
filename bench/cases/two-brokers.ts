import { perSecond, throughput, type Case, type Figure } from "../case.ts";
import { drive, type Arguments } from "../drivers/run.ts";
import { roundSeconds, scaled } from "../scale.ts";
import { withTopic } from "../topics.ts";
import { smallRequests } from "./produce.ts";

const PARTITIONS = 12;

/** The same load on a topic with one replica, whose partitions are all on one broker, or are spread over two. */
function twoBrokers(name: string, title: string, figure: Figure, load: (brokers: number) => Arguments): Case {
  return {
    id: `two-brokers-${name}`,
    title: `Two brokers on one machine, ${title}`,
    topology: "three",
    peers: [],
    timed: true,
    warmWith: [smallRequests.none],
    fillsGigabytes: () => scaled(1500) / 1000,
    figures: [{ ...figure, against: { key: "one", title: "one broker" } }],
    run: async (cluster, meter) => {
      const on = (brokers: number) =>
        withTopic(
          cluster,
          PARTITIONS,
          (topic) => meter(() => drive("replay", { bootstrap: cluster.bootstrap, topic, ...load(brokers) })),
          { replicationFactor: 1, assignment: Array.from({ length: PARTITIONS }, (_, at) => [1 + (at % brokers)]) },
        );
      const one = await on(1);
      return { ...(await on(2)), one: one[figure.key] ?? Number.NaN };
    },
  };
}

export const twoBrokersCases: readonly Case[] = [
  // In bursts that stay in the page cache, because the brokers share one disk. Both loads have two connections in all.
  twoBrokers("produce", "1 KB records, replay", throughput(), (brokers) => ({
    op: "produce",
    records: scaled(1_500_000),
    connections: 2 / brokers,
  })),
  twoBrokers("singles", "single records from 64 producers", perSecond("recordsPerSecond"), () => ({
    op: "singles",
    producers: 64,
    seconds: roundSeconds(),
  })),
];
