import type { Case, Load, Measured } from "../case.ts";
import type { Contestant } from "../contestants/contestant.ts";
import { drive, startDriver, type Arguments, type Printed } from "../drivers/run.ts";
import { memoryMegabytes } from "../processes.ts";
import { scaled } from "../scale.ts";
import { modes } from "../members.ts";

const OPERATIONS = 40_000;
const SERIAL = 3000;
const GAP_SECONDS = 7;
const KILL_AFTER_MS = 1000;

/** Each run uses its own subtree. */
let runs = 0;

function root(): string {
  return `/bench-${++runs}`;
}

const usual = { topology: "ensemble", peers: ["apache"], rounds: 5 } as const;

function replay({ members }: Contestant, op: string, more: Arguments): Promise<Printed> {
  return drive("replay", { op, connect: members.join(","), root: "/replay", ...more });
}

const gets: Load = (contestant) => replay(contestant, "get", { seconds: 1 });
const writes: Load = (contestant) => replay(contestant, "mixed", { seconds: 1 });
const lists: Load = (contestant) => replay(contestant, "children", { root: "/few", children: 5000, count: 60 });

const replayed: readonly Case[] = [
  {
    ...usual,
    id: "zookeeper-get-replay",
    title: "ZooKeeper get, pipelined",
    warmWith: [gets],
    figures: [{ key: "operationsPerSecond", title: "", unit: "/s", better: "more", goal: 3 }],
    run: (contestant, meter) => meter(() => replay(contestant, "get", { seconds: scaled(2) })),
  },
  {
    ...usual,
    id: "zookeeper-mixed",
    title: "ZooKeeper under heavy writes",
    core: true,
    warmWith: [writes],
    figures: [
      { key: "p50Ms", title: "a read's median wait", unit: "ms", better: "less", goal: 1 },
      { key: "operationsPerSecond", title: "writes", unit: "/s", better: "more" },
    ],
    run: (contestant, meter) => meter(() => replay(contestant, "mixed", { seconds: scaled(1) })),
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

function inFlight(op: "create" | "set" | "get"): Case {
  return {
    id: `zookeeper-${op}`,
    title: `ZooKeeper: ${op} of 100 B, 300 in flight, C client`,
    ...usual,
    warmups: 2,
    warmWith: [gets, writes],
    figures: [
      { key: "operationsPerSecond", title: "rate", unit: "/s", better: "more" },
      { key: "p99Ms", title: "p99", unit: "ms", better: "less" },
      ...(op === "create"
        ? [{ key: "memory", title: "memory of the ensemble under the load", unit: "MB", better: "less" as const }]
        : []),
    ],
    run: (contestant, meter) =>
      meter(() =>
        drive("zookeeper", {
          connect: contestant.members.join(","),
          op,
          root: root(),
          inflight: 300,
          connections: 3,
          count: scaled(OPERATIONS),
        }),
      ),
  };
}

const serial: Case = {
  id: "zookeeper-serial",
  title: "ZooKeeper: sequential creates of 100 B, through the leader",
  ...usual,
  warmups: 1,
  figures: [
    { key: "p50Ms", title: "p50", unit: "ms", better: "less" },
    { key: "p99Ms", title: "p99", unit: "ms", better: "less" },
    { key: "after", title: "memory of the ensemble after all the load", unit: "MB", better: "less" },
  ],
  run: async (contestant, meter) => {
    const leader = contestant.members[await leaderOf(contestant)] ?? "";
    const measured = await meter(() =>
      drive("zookeeper", {
        connect: leader,
        op: "create",
        root: root(),
        inflight: 1,
        connections: 1,
        count: scaled(SERIAL),
      }),
    );
    return { ...measured, after: memoryMegabytes(contestant.roots) };
  },
};

const failover: Case = {
  id: "zookeeper-failover",
  title: "ZooKeeper: the leader killed with -9, a session on a follower",
  ...usual,
  warmups: 1,
  figures: [{ key: "gapMs", title: "longest gap between creates", unit: "ms", better: "less" }],
  run: async (contestant): Promise<Measured> => {
    const leader = await leaderOf(contestant);
    const followers = contestant.members.filter((_, index) => index !== leader);
    const driver = await startDriver("zookeeper", {
      connect: followers.join(","),
      op: "gap",
      root: root(),
      seconds: GAP_SECONDS,
    });
    try {
      await driver.ready;
      await new Promise((resolve) => setTimeout(resolve, KILL_AFTER_MS));
      await contestant.killNode(leader);
      return await driver.result;
    } finally {
      await driver.stop();
      contestant.startNode(leader);
      await contestant.serving();
    }
  },
};

async function leaderOf(contestant: Contestant): Promise<number> {
  const leader = (await modes(contestant.members)).indexOf("leader");
  if (leader < 0) throw new Error(`${contestant.name} has no leader`);
  return leader;
}

export const zookeeperCases: readonly Case[] = [
  ...replayed,
  inFlight("create"),
  inFlight("set"),
  inFlight("get"),
  serial,
  failover,
];
