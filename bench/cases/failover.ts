import type { Case } from "../case.ts";
import type { Contestant } from "../contestants/contestant.ts";
import { createTopic, retried, untilEveryPartition, writeToEveryPartition } from "../topics.ts";

const PARTITIONS = 30;

/** Each round uses a new topic, of which every broker leads a third. */
let deaths = 0;

/** Kills the controller's broker with -9, and leaves it down until the next round. */
export const failoverCase: Case = {
  id: "failover-controller",
  title: "The controller is killed",
  topology: "apart",
  peers: [],
  figures: [{ key: "seconds", title: "new leaders", unit: "s", better: "less", limit: 2 }],
  run: async (contestant) => {
    await revive(contestant);
    const topic = `death-${++deaths}`;
    await createTopic(contestant, topic, PARTITIONS);
    const { controllerId: id } = await contestant.admin.cluster();
    const brokers = contestant.bootstrap.split(",");
    const survivors = brokers.filter((_, index) => index + 1 !== id);
    const killed = performance.now();
    await contestant.node(contestant.brokerProcess(id)).stop("SIGKILL");
    await untilEveryPartition(
      survivors,
      topic,
      PARTITIONS,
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
