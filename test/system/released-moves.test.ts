import { join } from "node:path";
import process from "node:process";
import { describe, expect, test } from "vitest";
import { earlierRelease } from "../support/harness/earlier-release.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { lines, unpacked } from "./unpacked-site.ts";
import { INVOICE_BYTES_MAX, SOURCE_NAMES, startMove, writeMoves } from "./write-moves.ts";
import { pay } from "./write-site.ts";
import { WAIT } from "./write-troubled-standby.ts";

/**
 * Two secure nodes that 0.12.0 wrote, with two moves from the source to the standby. Never write them again.
 * - finished: "invoices" has moved, and is closed at the source
 * - running: "jobs" follows. "credits" waits for a transaction of which "payments" hides a part behind an open one.
 *   "short" has a record with a schema id, and has stopped following, because it kept less after the source's restart.
 */
const FIXTURES = {
  source: join(packageRoot, "test/fixtures/format-10-source.tgz"),
  standby: join(packageRoot, "test/fixtures/format-10-standby.tgz"),
};

const written = process.env["WRITE_FIXTURE"];
test.runIf(written)("writes the moves' fixtures", { timeout: 600_000 }, async () => {
  await writeMoves(await earlierRelease(written), FIXTURES);
});

async function startedSites() {
  const [source, standby] = [await unpacked(FIXTURES.source), await unpacked(FIXTURES.standby)];
  for (const name of SOURCE_NAMES) standby.edit(name, source.withoutPlaceholders);
  for (const site of [source, standby]) await site.start();
  return { source, standby };
}

describe("the moves of format 10", { timeout: 180_000 }, () => {
  test("open with the waiting cut, the stopped topic and the schema id", async () => {
    const { start, attempt, odradek, records } = await unpacked(FIXTURES.standby);
    await start();
    expect(lines(await odradek("consume jobs payments --to-end --json"))).toEqual(records);
    expect(await odradek("consume credits --to-end")).toBe("");
    const takeOver = "standby take-over running --without-source --no-whole-transactions";
    expect((await attempt(takeOver)).stderr).toMatch(/short.*shorter retention/);
    expect(await odradek(`${takeOver} --force`)).toContain("Records of short seem to have schema ids");
    expect(await odradek("consume credits --to-end")).toBe("credit\n");
  });

  test("go on following, and give the closed topic its own limit back", async () => {
    const { source, standby } = await startedSites();
    const { standbys } = JSON.parse((await standby.attempt("status --json")).stdout);
    expect(standbys).toMatchObject([{ topics: ["credits", "jobs", "payments", "short"], waitingCut: {} }]);
    await pay(source, "abort");
    startMove(source, standby, "running");
    await expect.poll(() => standby.odradek("consume payments --to-end"), WAIT).toBe("commit\ndebit\n");
    await expect.poll(() => standby.odradek("consume credits --to-end"), WAIT).toBe("credit\n");

    expect(await source.attempt("produce invoices", "refused\n")).toMatchObject({ code: 1 });
    await standby.odradek("standby reopen finished");
    expect(await source.odradek("topics describe invoices")).toContain(`max.message.bytes=${INVOICE_BYTES_MAX}`);
  });
});
