import type { Prng } from "../../src/lib/prng.ts";
import { paths } from "../../src/kafka/znodes/paths.ts";
import type { ZooKeeperClient } from "../../src/zookeeper/client/client.ts";
import { removeTopic } from "../kafka/topic-churn.ts";
import { reassign } from "./reassign.ts";
import type { Site } from "./site.ts";

export const REUSED = "reused";

export interface RecreatedTopic {
  /** The broker that is down while the topic is deleted. */
  readonly broker: number;
  readonly how: "cleanly" | "kill";
  /**
   * How the deletion gets past that broker. `wait`: it ends when the broker is back. `moved`: its replicas were moved
   * away first. `byHand`: the operator removes the znodes of the hanging deletion, and forces a new controller.
   */
  readonly deletion: "wait" | "moved" | "byHand";
  readonly controllerChanges: boolean;
  /** Whether the new topic prefers that broker as its leader. */
  readonly leads: boolean;
  /** Records in each partition of the old topic, and of the new one before the broker returns. */
  readonly oldRecords: number;
  readonly newRecords: number;
}

export function drawRecreatedTopic(draws: Prng): RecreatedTopic {
  return {
    broker: draws.between(1, 3),
    how: draws.pick(["cleanly", "kill"] as const),
    deletion: draws.pick(["wait", "moved", "byHand"] as const),
    controllerChanges: draws.chance(1, 2),
    leads: draws.chance(1, 2),
    oldRecords: draws.between(1, 6),
    newRecords: draws.pick([0, 1, 8]),
  };
}

/** A topic is deleted and created again under the same name, while a broker that has its old log is down. */
export async function recreateTopic(site: Site, options: RecreatedTopic): Promise<void> {
  const { broker, deletion } = options;
  const others = site.others(broker);
  const replicas = options.leads ? [broker, ...others] : [...others, broker];
  const newController = () => site.inZooKeeper((client) => client.delete(paths.controller));
  await site.createTopic(REUSED, [replicas]);
  await site.write(REUSED, options.oldRecords);
  await site.stop(broker, options.how);
  await site.failOver(REUSED);
  if (deletion === "moved") await reassign(site, { topic: REUSED, partition: 0 }, others);

  const state = { hangs: false };
  const deleting = removeTopic(site.admin, REUSED, () => state.hangs);
  await site.until("live brokers delete their replicas", () => site.replicas([REUSED]).length === 0);
  state.hangs = true;
  await site.world.settle(deleting);
  for (const entry of site.ledger.entries) if (entry.topic === REUSED) entry.fate = "hidden";
  if (options.controllerChanges) await newController();
  if (deletion === "wait") await site.start(broker);
  if (deletion === "byHand") {
    for (const path of [paths.topic(REUSED), paths.config("topics", REUSED), paths.deleteTopic(REUSED)])
      await site.inZooKeeper((client) => removeTree(client, path));
    await newController();
  }
  await site.inZooKeeper(async (client) => {
    while ((await client.exists(paths.deleteTopic(REUSED))).ok) await site.admin.pause(100);
  });

  await site.createTopic(REUSED, [replicas]);
  if (options.newRecords > 0) await site.write(REUSED, options.newRecords);
}

async function removeTree(client: ZooKeeperClient, path: string): Promise<void> {
  const listed = await client.getChildren(path);
  for (const child of listed.ok ? listed.value.children : []) await removeTree(client, `${path}/${child}`);
  await client.delete(path);
}
