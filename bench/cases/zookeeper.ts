import { milliseconds, perSecond, type Case, type Load } from "../case.ts";
import type { Contestant } from "../contestants/contestant.ts";
import { drive, type Arguments, type Printed } from "../drivers/run.ts";
import { roundSeconds, scaled } from "../scale.ts";

const usual = { topology: "ensemble", peers: ["apache"], timed: true } as const;

function replay({ members }: Contestant, op: string, more: Arguments): Promise<Printed> {
  return drive("replay", { op, connect: members.join(","), root: "/replay", ...more });
}

const gets: Load = (contestant) => replay(contestant, "get", { seconds: 1 });
const writes: Load = (contestant) => replay(contestant, "mixed", { seconds: 1 });
const lists: Load = (contestant) => replay(contestant, "children", { root: "/few", children: 5000, count: 60 });

export const zookeeperCases: readonly Case[] = [
  {
    ...usual,
    id: "zookeeper-get-replay",
    title: "ZooKeeper get, pipelined",
    core: true,
    warmWith: [gets],
    figures: [perSecond("operationsPerSecond", 3)],
    run: (contestant, meter) => meter(() => replay(contestant, "get", { seconds: roundSeconds() })),
  },
  {
    ...usual,
    id: "zookeeper-mixed",
    title: "ZooKeeper set, pipelined, beside reads",
    core: true,
    warmWith: [writes],
    figures: [
      perSecond("operationsPerSecond", 1),
      // In Apache's member, such a read waits in the queue of the writes, which this load keeps full.
      { ...milliseconds("p50Ms", "a read's median wait"), alone: true },
    ],
    run: (contestant, meter) => meter(() => replay(contestant, "mixed", { seconds: roundSeconds() })),
  },
  {
    ...usual,
    id: "zookeeper-children",
    title: "ZooKeeper getChildren of 100,000",
    warmWith: [lists],
    figures: [{ key: "p50Ms", title: "", unit: "ms", better: "less", goal: 1 }],
    prepare: async (contestant) => void (await listMany(contestant)),
    run: (contestant, meter) => meter(() => listMany(contestant)),
  },
];

function listMany(contestant: Contestant): Promise<Printed> {
  return replay(contestant, "children", { root: "/many", children: scaled(100_000), count: 30 });
}
