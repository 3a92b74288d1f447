import { expect, test } from "vitest";
import { backupClusters } from "../../../test/support/simulated/backup-clusters.ts";

test("a parent folder stands for the only backup in it, and otherwise lists the choices", async () => {
  const { source, target, put } = await backupClusters();
  await source.succeed("topics create t --partitions 1");
  await source.write("t", "a b");
  put("/backups/lost+found/file", "");
  put("/backups/notes.txt", "");
  expect((await target.odradek("restore /backups")).stderr).toContain("/backups is not a backup");

  await source.succeed("backup /backups/cluster-old");
  expect((await source.succeed("backup /backups --list")).stdout).toMatch(/^t +1 +1 +2 /m);
  await target.succeed("restore /backups");
  expect(await target.values("t")).toBe("a b");

  await target.succeed("backup /backups/cluster-new");
  const { code, stderr } = await target.odradek("restore /backups --topic t --as u");
  expect(code).toBe("ERR_BACKUP");
  expect(stderr).toMatch(/holds 2 backups.*cluster-new \(\d.*cluster-old \(\d.*1 topic, 2 records\)/s);
  expect(await target.topics()).toEqual(["t"]);
});
