import { encodeProducerIdBlock } from "../../../kafka/znodes/cluster.ts";
import { encodeGeneration } from "../../../kafka/znodes/generation.ts";
import { paths } from "../../../kafka/znodes/paths.ts";
import { encodeRecovery } from "../../../kafka/znodes/recovery.ts";
import { must } from "../../../lib/assert.ts";
import { maxOf } from "../../../lib/collections/lists.ts";
import type { NewZnode } from "../orders.ts";
import type { Inventory } from "./inventory.ts";

/**
 * The two counters that must not go backwards, although the lost servers may have advanced them: producer ids, and
 * generations. A broker keeps its generation both on its disks and in ZooKeeper, and raises it as its logs change, so
 * the side with the lower one is an older copy (broker/lifecycle/generations.ts). The new values follow the clock.
 */

/** More than a cluster can hand out, even since an earlier recovery. A producer may hold an id that is on no disk. */
const PRODUCER_IDS_PER_MS = 1000;
const PRODUCER_ID_MARGIN = 2 ** 24;
/** A third of GENERATION_MS, so that no broker can have reached the generation of the present time. */
const MS_PER_GENERATION = 10_000;
const GENERATION_MARGIN = 1000;

/** `settingsMs` is for the record of this recovery, which is among the znodes. */
export function planCounters(inventory: Inventory, settingsMs: number): NewZnode[] {
  const { survivors, withoutData, metadata, wallMs } = inventory;
  // The survivors' generations match their disks, since the plan has already compared the replicas.
  const generations = new Map(survivors.map(({ id, generation }) => [id, generation]));
  const highest = maxOf([...generations.values(), ...Object.values(metadata?.generations ?? {})], 0);
  const replacementsStartAt = Math.max(Math.floor(wallMs / MS_PER_GENERATION), highest + GENERATION_MARGIN);
  const givenUp = { ...metadata?.recovery?.givenUp };
  for (const [id, generation] of generations) {
    // This plan has compared its logs, so it may join again.
    const hasOriginalReturned = generation < (givenUp[id] ?? 0);
    if (hasOriginalReturned) delete givenUp[id];
  }
  for (const id of withoutData) {
    generations.set(id, replacementsStartAt);
    givenUp[id] = replacementsStartAt;
  }
  return [
    producerIdZnode(inventory),
    ...Array.from(generations, ([id, generation]) => ({
      path: paths.generation(id),
      data: encodeGeneration(generation).toString(),
    })),
    { path: paths.recovery, data: encodeRecovery({ recoveredMs: wallMs, settingsMs, givenUp }).toString() },
  ];
}

function producerIdZnode({ survivors, metadata, wallMs }: Inventory): NewZnode {
  const last = Math.max(Math.floor(wallMs) * PRODUCER_IDS_PER_MS, (metadata?.lastProducerId ?? 0) + PRODUCER_ID_MARGIN);
  const block = { brokerId: must(survivors[0], "broker").id, first: last, last };
  return { path: paths.producerIdBlock, data: encodeProducerIdBlock(block).toString() };
}
