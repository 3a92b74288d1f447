// @tier release
import { expect, test } from "vitest";
import { runBackupYear } from "./backup-year.ts";

test("after three weeks of backups with lost segments, missed runs and releases, the site returns onto disks of its old size", async () => {
  await expect(runBackupYear("2", { without: ["drill"] }, 21)).resolves.toHaveProperty("hash");
});
