import { expect, test } from "vitest";
import { backupClusters } from "../../../../test/support/simulated/backup-clusters.ts";
import { readLetters } from "../../../../sim/queues/letters.ts";
import { queueOf } from "../../../../test/support/simulated/queue-jobs.ts";
import { jobOf } from "../../../admin/dead-letters/originals.ts";
import { recordsAt } from "../../../admin/records-at.ts";
import { DeadLetterConfig } from "../../protocol/dead-letters.ts";

test("a restored queue writes its dead letters to the restored topic", async () => {
  const { source, target, world } = await backupClusters({ source: 1 });
  const configs = { [DeadLetterConfig.topicName]: "dlq.t", [DeadLetterConfig.copyRecord]: "true" };
  await source.succeed("topics create t");
  await source.succeed(`topics create dlq.t --config ${DeadLetterConfig.groupEnable}=true`);
  await source.write("t", "a");
  const [queue, restored] = [source, target].map(({ admin }) => queueOf(world, admin, "q", "t"));
  await queue.configure(configs);
  await queue.startAt(0);
  await source.succeed("backup /b");
  await target.succeed("restore /b");
  expect(await restored.configs()).toEqual(configs);

  const worker = restored.newWorker();
  const [job] = await world.settle(worker.poll(6000));
  worker.acknowledge(job, "reject");
  await world.settle(worker.close());
  await world.run({ forMs: 1000 });
  expect(await world.settle(readLetters(target.admin.client, "dlq.t"))).toMatchObject([{ value: job.value }]);

  const first = async (topic) =>
    (await world.settle(recordsAt(target.admin.client, { topic, partition: 0, offset: 0 }))).records[0];
  const [letter, original] = [await first("dlq.t"), { kind: "found", record: await first("t") }];
  expect(jobOf(letter, original).kind).toBe("original");
  const withoutCopy = { ...letter, key: null, value: null };
  expect(jobOf(withoutCopy, original).kind).toBe("original");
  expect(jobOf({ ...withoutCopy, isRestored: true }, original).reason).toContain("a restore has renumbered");
  expect(jobOf({ ...letter, value: Buffer.from("another") }, original).kind).toBe("copy");
});
