import { eventually } from "../../test/support/harness/processes.ts";
import type { Case, Measured } from "../case.ts";
import type { Contestant } from "../contestants/contestant.ts";
import { scaled } from "../scale.ts";
import { createTopic, retried, untilEveryPartition, writeToEveryPartition } from "../topics.ts";

const PARTITIONS = 3000;
const TOPIC = "failover";
const WITHIN_MS = 180_000;

const SMALL_PARTITIONS = 30;

/** Each round uses a new topic, of which every broker leads a third. */
let deaths = 0;

/** Kills the controller's broker with -9, and leaves it down until the next round. */
const controllerDeath: Case = {
  id: "failover-controller",
  title: "The controller is killed",
  topology: "apart",
  core: true,
  corePeers: [],
  peers: [],
  rounds: 3,
  figures: [{ key: "seconds", title: "new leaders", unit: "s", better: "less", limit: 2 }],
  run: async (contestant) => {
    await revive(contestant);
    const topic = `death-${++deaths}`;
    await createTopic(contestant, topic, SMALL_PARTITIONS);
    const { controllerId: id } = await contestant.admin.cluster();
    const brokers = contestant.bootstrap.split(",");
    const survivors = brokers.filter((_, index) => index + 1 !== id);
    const killed = performance.now();
    await contestant.killNode(contestant.brokerProcess(id));
    await untilEveryPartition(
      survivors,
      topic,
      SMALL_PARTITIONS,
      "has a leader that runs",
      ({ leaderId }) => leaderId >= 0 && leaderId !== id,
    );
    const seconds = (performance.now() - killed) / 1000;
    await writeToEveryPartition(survivors.join(","), topic);
    return { seconds };
  },
};

/** Starts the broker that an earlier round killed, and waits until it has caught up. */
async function revive(contestant: Contestant): Promise<void> {
  contestant.launch();
  await contestant.serving();
  await retried(async () => {
    const partitions = (await contestant.admin.topics({ internal: false })).flatMap((topic) => topic.partitions);
    if (partitions.some(({ isr, replicas }) => isr.length < replicas.length)) throw new Error("a replica is behind");
  });
}

/**
 * Kills the controller's broker with -9 and restarts it. The failover is timed from the kill.
 */
const manyPartitions: Case = {
  id: "failover-3000",
  title: "3,000 partitions, three replicas each, the controller's broker killed with -9",
  topology: "apart",
  peers: ["apache"],
  rounds: 3,
  warmups: 1,
  figures: [
    { key: "failover", title: "until every partition has a leader", unit: "s", better: "less" },
    { key: "restart", title: "from its start until all replicas are in sync", unit: "s", better: "less" },
  ],
  prepare: async (contestant) => {
    await revive(contestant);
    await createTopic(contestant, TOPIC, scaled(PARTITIONS));
  },
  run: async (contestant, meter): Promise<Measured> => {
    const { controllerId } = await contestant.admin.cluster();
    if (controllerId < 1) throw new Error(`${contestant.name} has no controller`);
    const process = contestant.brokerProcess(controllerId);
    const killed = performance.now();
    await contestant.killNode(process);
    await until("every partition has a leader that runs", () =>
      all(contestant, ({ leader }) => leader >= 1 && leader !== controllerId),
    );
    const failover = (performance.now() - killed) / 1000;
    return meter(async () => {
      const began = performance.now();
      contestant.startNode(process);
      await until("all replicas are in sync", () =>
        all(contestant, ({ isr, replicas }) => isr.length === replicas.length),
      );
      return { failover, restart: (performance.now() - began) / 1000 };
    });
  },
};

export const failoverCases: readonly Case[] = [controllerDeath, manyPartitions];

async function all(
  contestant: Contestant,
  holds: (partition: {
    readonly leader: number;
    readonly isr: readonly number[];
    readonly replicas: readonly number[];
  }) => boolean,
): Promise<boolean> {
  // The client may pick the broker that is down, so a failed request is retried.
  const topics = await contestant.admin.topics({ internal: false }).catch(() => []);
  return topics.find(({ name }) => name === TOPIC)?.partitions.every(holds) ?? false;
}

async function until(what: string, condition: () => Promise<boolean>): Promise<void> {
  await eventually(what, condition, WITHIN_MS);
}
