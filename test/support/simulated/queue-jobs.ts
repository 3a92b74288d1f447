import { expect } from "vitest";
import type { Admin } from "../../../src/admin/admin.ts";
import { readGroupSettings } from "../../../src/disaster-recovery/backup/cluster-reads.ts";
import type { World } from "../../../src/host/sim/world.ts";
import { ShareConsumer } from "../../../src/kafka/client/share/share-consumer.ts";

/** A share group that reads one topic of a simulated cluster. */
export function queueOf(world: World, admin: Admin, groupId: string, topic: string) {
  const newWorker = () => new ShareConsumer(admin.client, { groupId, topics: [topic], fetchesInTurn: true });
  return {
    newWorker,
    /** Returns the sorted values that a worker gets, each as one word. It accepts all but the `unfinished` ones. */
    work: async (...unfinished: string[]) => {
      const worker = newWorker();
      const values: string[] = [];
      for (let isIdle = false; !isIdle;) {
        const records = await world.settle(worker.poll(6000));
        for (const record of records) {
          const value = String(record.value).replaceAll(" ", "");
          values.push(value);
          if (!unfinished.includes(value)) worker.acknowledge(record, "accept");
        }
        isIdle = records.length === 0;
      }
      await world.settle(worker.close());
      return values.toSorted().join(" ");
    },
    /** Takes an offset for each partition. */
    startAt: async (...offsets: number[]) => {
      const starts = offsets.map((startOffset, partition) => ({ topic, partition, startOffset }));
      const outcomes = await world.settle(admin.shareGroups.alterOffsets(groupId, starts));
      expect(outcomes.filter(({ code }) => code !== 0)).toEqual([]);
    },
    starts: async () => {
      const offsets = await world.settle(admin.shareGroups.offsets(groupId));
      return offsets.toSorted((a, b) => a.partition - b.partition).map(({ startOffset }) => startOffset);
    },
    configure: async (configs: Record<string, string>) => {
      const changes = Object.entries(configs).map(([name, value]) => ({ kind: "set", name, value }) as const);
      const outcome = await world.settle(admin.cluster.alterConfigs({ type: "group", name: groupId }, changes));
      expect(outcome).toMatchObject({ code: 0 });
      await world.run({ forMs: 100 });
    },
    configs: async () => (await world.settle(readGroupSettings(admin, [groupId]))).get(groupId)?.overrides,
  };
}
