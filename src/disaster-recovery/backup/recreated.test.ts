// @tier gate
import { expect, test } from "vitest";
import { backupClusters } from "../../../test/support/simulated/backup-clusters.ts";
import { requireManifest } from "./format/manifest.ts";
import { recordsIn } from "./format/snapshots.ts";

test.each([1, 2])(
  "a run that outlasts a topic of %i partitions copies nothing from its successor",
  async (partitions) => {
    const { source, world, operator } = await backupClusters();
    const create = async (value: string) => {
      await world.settle(source.admin.cluster.createTopic({ name: "t", partitions, replicationFactor: 1 }));
      for (let partition = 0; partition < partitions; partition++) await source.write("t", value, partition);
    };
    await create("old");
    const run = source.begin("backup /b --timeout 3s");
    await world.run({ until: () => operator.disk.files.find("/b/backup.json") !== undefined, withinMs: 10_000 });
    operator.pause();
    await world.settle(source.admin.cluster.deleteTopics(["t"]));
    await create("new");
    operator.resume();
    expect(await world.settle(run, 60_000)).toMatchObject({ code: 1 });
    const [copy] = (await world.settle(requireManifest(operator.host.disk, "/b"))).topics;
    expect(recordsIn(copy.partitions.flatMap(({ files }) => files))).toBe(0);
  },
);
