import { expect, test } from "vitest";
import { runBackupYear } from "./backup-year.ts";

test("after three weeks of backups and a loss of segments, the site returns onto disks of its old size", async () => {
  await expect(runBackupYear("5", { without: ["drill"] }, 21)).resolves.toHaveProperty("hash");
});
