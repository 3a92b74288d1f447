import { copyFileSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { describe, expect, test } from "vitest";
import { MARGIN_STEP } from "../../src/kafka/loss/resume-offset.ts";
import { OFFSET_GAP } from "../support/clusters/standby.ts";
import { earlierRelease } from "../support/harness/earlier-release.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { lines, unpacked } from "./unpacked-site.ts";
import { BULK, QUERIES } from "./write-site.ts";
import { WAIT } from "./write-troubled-standby.ts";
import { deleteAndRestore, FILL, UNDO_TRIM, UNDONE_RECORDS, writeUndoSite } from "./write-undo-site.ts";

/**
 * A secure node that 0.12.0 wrote, with a backup, its remote copy and the profile admin. Never write it again.
 * - orders: a restore has removed its junk, and has saved it in backup/replaced. The record "later" is behind the gap.
 * - jobs: its junk is still there. The backup's history has the offset that the group "readers" had before it.
 * - ledger: protected
 * - unfinished: a restore was killed while it filled this topic from "bulk"
 * - trimmed: a restore was killed after it had reserved and closed this topic
 * - again: deleted and restored after the last backup, whose directory has a note of the gap
 * - lost: its only replica is gone, and nobody has accepted that
 */
const FIXTURE = join(packageRoot, "test/fixtures/format-10.tgz");
const WITH_OFFSETS = "--to-end --print offset,value";

const written = process.env["WRITE_FIXTURE"];
test.runIf(written)("writes the fixture of format 10", { timeout: 600_000 }, async () => {
  await writeUndoSite(await earlierRelease(written), FIXTURE);
});

describe("a site of format 10", { timeout: 180_000 }, () => {
  test("opens with its gap, its protection and its backup's history", async () => {
    const { start, attempt, odradek, json, expectSame, records, expected } = await unpacked(FIXTURE);
    await start();
    await expectSame(QUERIES.backup);
    expect(lines(await odradek(`${UNDONE_RECORDS} --profile admin`))).toEqual(records);
    expect((await attempt("topics delete ledger")).stderr).toContain("protected");

    await odradek(`restore backup --topic jobs --until ${expected.beforeJunk} --yes`);
    expect(await odradek("consume jobs --to-end")).toBe("j0\nj1\n");
    expect(await json("groups describe readers")).toMatchObject([{ offsets: [{ committed: 2 }] }]);

    await deleteAndRestore({ odradek });
    await odradek("produce again", "a1\n");
    // 0.12.0 has deleted the copied topic, so its end is unknown, and a margin follows the first gap.
    const [, offset] = /^Offset:0\ta0\nOffset:(\d+)\ta1\n$/.exec(await odradek(`consume again ${WITH_OFFSETS}`));
    expect(Number(offset)).toBeGreaterThanOrEqual(1 + OFFSET_GAP + MARGIN_STEP);
  });

  test("finishes its interrupted restores, and puts a replaced topic back", async () => {
    const { at, start, attempt, odradek } = await unpacked(FIXTURE);
    await start();
    for (const topic of ["unfinished", "trimmed"])
      expect((await attempt(`produce ${topic}`, "refused\n")).stderr).toContain("restore");
    await odradek(FILL);
    expect((await odradek("consume unfinished --to-end")) === BULK, "each record is there once").toBe(true);
    // The reservation has the path of the site that wrote it.
    await odradek(`${UNDO_TRIM} --save-to backup/replaced`);
    expect(await odradek(`consume trimmed ${WITH_OFFSETS}`)).toBe("Offset:0\tt0\nOffset:1\tt1\n");
    expect(await odradek("topics list")).not.toContain("odradek-replacing");

    const saved = readdirSync(at("backup/replaced")).find((name) => name.startsWith("orders-"));
    await odradek(`restore backup/replaced/${saved} --topic orders --as saved`);
    expect(await odradek("consume saved --to-end")).toBe("o0\no1\njunk\n");
  });

  test("keeps its lost partition offline until the loss is accepted", async () => {
    const { start, attempt, odradek } = await unpacked(FIXTURE);
    await start();
    await expect.poll(async () => (await attempt("doctor")).stdout, WAIT).toContain("has lost the only replica");
    expect(await attempt("produce lost --timeout 2s", "refused\n")).toMatchObject({ code: 1 });
    // 0.12.0 has recorded no rates, so the margin is the largest.
    expect(await odradek("recover --topic lost --yes")).toContain(`lost-0 goes on at offset ${OFFSET_GAP}.`);
    await odradek("produce lost", "new\n");
    expect(await odradek(`consume lost ${WITH_OFFSETS}`)).toBe(`Offset:${OFFSET_GAP}\tnew\n`);
  });

  test("comes back from its remote copy alone, in a cluster that its profile refuses", async () => {
    const { at, start, attempt, odradek, expectSame, records } = await unpacked(FIXTURE);
    for (const lost of ["odradek-data", "backup"]) rmSync(at(lost), { recursive: true });
    await odradek(`backup backup --download ${at("remote")}`);
    await expectSame(QUERIES.backup);
    await start("--secure", "--nodes=1");
    await odradek("restore backup --keep-records");
    expect(lines(await odradek(UNDONE_RECORDS))).toEqual(records);
    // With the new login, only the stored cluster id is in the way.
    copyFileSync(at("odradek-data/clients/admin.properties"), at("config/odradek/profiles/admin.properties"));
    expect((await attempt("topics list --profile admin")).stderr).toContain("profile accept");
  });
});
