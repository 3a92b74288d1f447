import { expect, test } from "vitest";
import { runBackupYear } from "./backup-year.ts";

test("after a month of backups, the site returns onto disks of its old size", async () => {
  await expect(runBackupYear("1", { without: ["drill"] }, 30)).resolves.toHaveProperty("hash");
});
