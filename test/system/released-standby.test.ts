import { readFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { describe, expect, test } from "vitest";
import { OFFSET_GAP } from "../support/clusters/standby.ts";
import { earlierRelease } from "../support/harness/earlier-release.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { lines, unpacked } from "./unpacked-site.ts";
import {
  follow,
  FOLLOWED_QUERIES,
  FOLLOWED_RECORDS,
  SOURCE_NAME,
  startFollower,
  writeStandby,
} from "./write-standby.ts";
import { SMALL_GAP, WAIT, writeTroubledStandby } from "./write-troubled-standby.ts";

/**
 * Two secure nodes that 0.10.0 wrote. Never write them again.
 * - source: the user alice with her ACLs, "jobs" with the group "readers", and "payments" with a committed and an
 *   aborted transaction. The last job, "late", came after the follower had stopped.
 * - standby: its copy, and the follower's directory
 */
const FIXTURES = {
  source: join(packageRoot, "test/fixtures/format-8-source.tgz"),
  standby: join(packageRoot, "test/fixtures/format-8-standby.tgz"),
};
/**
 * The same from 0.11.0, after trouble. Never write them again.
 * - source: it has started from an older copy of its disks, which lacks the user bob and two records "lost" of "orders".
 *   The record "other" has got the offset of the first.
 * - standby: it keeps them all, and "orders" has stopped following. The follower was idle, and was then killed while it
 *   applied the cut with the job "late".
 * - takenOver: that standby after a take-over with --force, --without-source and a small gap
 */
const TROUBLED_FIXTURES = {
  source: join(packageRoot, "test/fixtures/format-9-source.tgz"),
  standby: join(packageRoot, "test/fixtures/format-9-standby.tgz"),
  takenOver: join(packageRoot, "test/fixtures/format-9-taken-over.tgz"),
};
const JOBS = "consume jobs --to-end --print offset,value";
const COPIED_JOBS = "Offset:0\tj0\nOffset:1\tj1\nOffset:2\tj2\n";

test.runIf(process.env["WRITE_FIXTURE"] === "b1bd072")(
  "writes the standby's fixtures",
  { timeout: 600_000 },
  async () => {
    await writeStandby(await earlierRelease("b1bd072"), FIXTURES);
  },
);

test.runIf(process.env["WRITE_FIXTURE"] === "5cf95a6")(
  "writes the troubled standby's fixtures",
  { timeout: 600_000 },
  async () => {
    await writeTroubledStandby(await earlierRelease("5cf95a6"), TROUBLED_FIXTURES);
  },
);

async function unpackedSites(fixtures = FIXTURES) {
  const [source, standby] = [await unpacked(fixtures.source), await unpacked(fixtures.standby)];
  standby.edit(SOURCE_NAME, source.withoutPlaceholders);
  return { source, standby };
}

describe("a standby of format 8", { timeout: 180_000 }, () => {
  test("opens with its copy, refuses writes, and takes over without its source", async () => {
    const { start, attempt, odradek, expectSame, records } = await unpacked(FIXTURES.standby);
    await start();
    await expectSame(FOLLOWED_QUERIES);
    expect((await attempt("produce jobs", "refused\n")).stderr).toContain("standby");
    await odradek("standby take-over standby --without-source");
    expect(lines(await odradek(FOLLOWED_RECORDS))).toEqual(records);
    await odradek("produce jobs", "new\n");
    expect(await odradek(JOBS)).toBe(`${COPIED_JOBS}Offset:${OFFSET_GAP + 3}\tnew\n`);
    expect(await odradek("consume jobs --group readers --max 2")).toBe("j2\nnew\n");
  });

  test("follows its source from where it had stopped", async () => {
    const { source, standby } = await unpackedSites();
    for (const site of [source, standby]) await site.start();
    await source.odradek("produce jobs", "new\n");
    await follow(source, standby);
    expect(await standby.odradek(JOBS)).toBe(`${COPIED_JOBS}Offset:3\tlate\nOffset:4\tnew\n`);
    expect(await standby.json("groups describe readers")).toMatchObject([{ offsets: [{ committed: 2, end: 5 }] }]);
  });

  test("finds its source for a planned take-over, which loses nothing", async () => {
    const { source, standby } = await unpackedSites();
    for (const site of [source, standby]) await site.start();
    expect(await standby.odradek("standby take-over standby")).toContain("Nothing was lost");
    await standby.odradek("produce jobs", "new\n");
    expect(await standby.odradek(JOBS)).toBe(`${COPIED_JOBS}Offset:3\tlate\nOffset:4\tnew\n`);
  });
});

describe("a standby of format 9", { timeout: 180_000 }, () => {
  test("opens with its pending cut and what the source has lost, and takes over only by force", async () => {
    const { start, attempt, odradek, expectSame } = await unpacked(TROUBLED_FIXTURES.standby);
    await start();
    await expectSame(FOLLOWED_QUERIES);
    expect((await attempt("standby take-over standby --without-source")).stderr).toMatch(/add --force:\s+.*orders/);
    await odradek("standby take-over standby --without-source --force");
    expect(await odradek(JOBS)).toBe(`${COPIED_JOBS}Offset:3\tlate\n`);
    expect(await odradek("consume orders --to-end")).toBe("kept\nlost\nlost\n");
  });

  test("finishes its cut, goes on following, and still keeps the lost user", async () => {
    const { source, standby } = await unpackedSites(TROUBLED_FIXTURES);
    for (const site of [source, standby]) await site.start();
    await source.odradek("produce jobs", "new\n");
    startFollower(source, standby);
    await expect.poll(() => standby.odradek(JOBS), WAIT).toBe(`${COPIED_JOBS}Offset:3\tlate\nOffset:4\tnew\n`);
    expect(await standby.odradek("users list")).toContain("bob");
    expect(await standby.odradek("consume orders --to-end")).toBe("kept\nlost\nlost\n");
  });

  test("has taken over, and its directory still knows the gap and the topic that did not follow", async () => {
    const { start, odradek, json } = await unpacked(TROUBLED_FIXTURES.takenOver);
    await start();
    await odradek("produce jobs", "new\n");
    expect(await odradek(JOBS)).toBe(`${COPIED_JOBS}Offset:3\tlate\nOffset:${SMALL_GAP + 4}\tnew\n`);
    const { offsetGap, rescued } = await json("standby rescue standby --without-source");
    expect({ offsetGap, rescued }).toMatchObject({ offsetGap: SMALL_GAP, rescued: [{ topic: "orders", records: 2 }] });
    expect(readFileSync(rescued[0].file, "utf8")).toContain('"other"');
  });
});
