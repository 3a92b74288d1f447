import { requireManifest } from "../../../src/disaster-recovery/backup/format/manifest.ts";
import { backupClusters } from "./backup-clusters.ts";

/** The first run has "a b c d" in topic t, of which "a" was deleted before the second. Group g stands behind "b". */
export async function withTwoRuns() {
  const clusters = await backupClusters();
  const { source, target, world, operator } = clusters;
  await source.succeed("topics create t --partitions 1");
  await source.write("t", "a b c d");
  await source.succeed("backup /b");
  await source.succeed("topics trim t --before-offset 1");
  await source.commit("g", "t", 2);
  await source.succeed("backup /b");
  const now = async () => {
    const time = new Date(operator.host.clock.wallMs()).toISOString();
    await world.run({ forMs: 10 });
    return time;
  };
  const unread = async (group) => {
    const [{ offset }] = await world.settle(target.admin.groups.offsets(group));
    const records = await target.records("t");
    return records.flatMap((record) => (record.offset >= offset ? String(record.value) : [])).join(" ");
  };
  return { ...clusters, now, unread, manifest: () => world.settle(requireManifest(operator.host.disk, "/b")) };
}
