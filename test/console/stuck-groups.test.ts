import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Kafka, logLevel } from "kafkajs";
import type { Page } from "playwright-core";
import { expect, onTestFinished, test } from "vitest";
import { mavenClassPath } from "../support/apache/apache-kafka.ts";
import { JAVA, jvm } from "../support/apache/jvm.ts";
import { NEWEST_KAFKA } from "../support/apache/newest-kafka.ts";
import { hasConfluentKafka, PYTHON } from "../support/client-matrix/drivers/python.ts";
import { eventually, ServerProcess } from "../support/harness/processes.ts";
import { appendRecords, appendValues, commitOffsets } from "../support/simulated/group-lag.ts";
import { expectAccessible, screenshot, useConsole } from "./harness.ts";

// What the pages say of consumers that hang, or only seem to, and which moves of their offsets they allow.

const APPLICATIONS = join(import.meta.dirname, "../support/applications");
const WITHIN_A_MINUTE = { timeout: 70_000 };
const clients = await mavenClassPath(`kafka-clients-${NEWEST_KAFKA}`, [
  `org.apache.kafka:kafka-clients:${NEWEST_KAFKA}`,
]);
const app = useConsole(["--nodes", "1"]);

const rows = (page: Page, table: string) => page.getByRole("table", { name: table, exact: true }).getByRole("row");
const cells = (page: Page, table: string) => rows(page, table).nth(1).getByRole("cell");
const button = (page: Page, name: string) => page.getByRole("button", { name, exact: true });
const apply = (page: Page) => button(page, "Apply these offsets");
const findings = (page: Page) => page.getByRole("list", { name: "Findings about applications" });
const committedBy = async (group: string) => (await app.admin.groups.offsets(group)).map(({ offset }) => offset);

async function create(name: string, partitions: number) {
  await app.admin.cluster.createTopic({ name, partitions, replicationFactor: 1 });
}

function start(program: string, args: readonly string[]) {
  const started = new ServerProcess(program, [...args]);
  onTestFinished(async () => void (await started.stop("SIGKILL")));
  return started;
}

/** On a desktop and on a phone. */
async function check(page: Page, name: string) {
  await screenshot(page, name);
  await expectAccessible(page);
  const size = page.viewportSize();
  await page.setViewportSize({ width: 390, height: 800 });
  await screenshot(page, `${name}-phone`);
  await page.setViewportSize(size);
}

test("a consumer that hangs in a partition without a commit has an unknown lag, with its limit", async () => {
  await create("halves", 2);
  await appendRecords(app.admin.client, "halves", [10]);
  start(process.execPath, [join(APPLICATIONS, "sick-consumer.mjs"), app.ready.kafka[0], "halves", "hung", "retrying"]);
  await expect.poll(() => committedBy("hung"), { timeout: 30_000 }).toEqual([10]);
  await appendValues(app.admin.client, "halves", ["poison", ...Array(4999).fill("fine")], { partition: 1 });

  const page = await app.open("/groups?id=hung");
  await page.locator(".stat").filter({ hasText: "Total lagUnknownUp to 5,000" }).waitFor();
  await rows(page, "Offsets").nth(2).getByText("Unknown, up to 5,000").waitFor();
  await check(page, "lag-unknown");
  for (const path of ["/topics/halves?tab=groups", "/groups"]) {
    await page.goto(path);
    await page.getByRole("row").filter({ hasText: "hung" }).getByText("Unknown, up to 5,000").waitFor();
  }
  await check(page, "groups-lag-unknown");
});

test("a healthy consumer that began at the latest offset is offered no skip, and a move shows what it would read", async () => {
  await create("old", 1);
  await appendRecords(app.admin.client, "old", [1000]);
  const kafka = new Kafka({ brokers: [...app.ready.kafka], logLevel: logLevel.NOTHING });
  const consumer = kafka.consumer({ groupId: "latest", maxWaitTimeInMs: 100 });
  await consumer.subscribe({ topic: "old" });
  await consumer.run({ eachMessage: async () => {} });
  onTestFinished(() => consumer.disconnect());
  const page = await app.open("/groups?id=latest");
  await page.getByText("Its member may have begun at the latest offset").waitFor();
  expect(await page.getByRole("button", { name: "Skip" }).count()).toBe(0);

  await consumer.disconnect();
  await page.getByText("No member reads there now").waitFor();
  await check(page, "never-committed");
  await button(page, "Reset old-0").click();
  await page.getByLabel("Reset to").selectOption("skip");
  await page.getByLabel("Offset of the record").fill("0");
  await expect
    .poll(() => cells(page, "Preview").allTextContents())
    .toEqual(["old-0", "–", "1", "Unknown, up to 1,000", "999"]);
  await page.getByText("they will now also get the old records").waitFor();
  await check(page, "skip-uncommitted");
});

test("a skip cannot be applied while its lags load, or after they have failed to", async () => {
  await create("slow", 1);
  await appendRecords(app.admin.client, "slow", [10]);
  await commitOffsets(app.admin.client, "careful", "slow", [4]);
  const page = await app.open("/groups?id=careful");
  const held = Promise.withResolvers<void>();
  await page.route("**/api/group/reset?*", (route) => held.promise.then(() => route.abort()));
  await button(page, "Reset slow-0").click();
  await page.getByLabel("Reset to").selectOption("skip");
  await page.getByLabel("Offset of the record").fill("6");
  await page.getByText("The offsets before it are skipped too: 2, from offset 4 on").waitFor();
  expect(await apply(page).isDisabled()).toBe(true);
  held.resolve();
  await page.getByRole("dialog").getByRole("alert").waitFor();
  expect(await apply(page).isDisabled()).toBe(true);

  await page.unrouteAll({ behavior: "wait" });
  await page.getByLabel("Offset of the record").fill("10");
  await page.getByText("This partition has no record at offset 10.").waitFor();
  expect(await apply(page).isDisabled()).toBe(true);
  await page.getByLabel("Offset of the record").fill("4");
  await expect.poll(() => cells(page, "Preview").allTextContents()).toEqual(["slow-0", "4", "5", "6", "5"]);
});

test.runIf(clients !== undefined && hasConfluentKafka)(
  "Java and librdkafka with their defaults keep their findings once they are stopped, and lose no good record",
  { timeout: 300_000 },
  async () => {
    const { client } = app.admin;
    const [bootstrap] = app.ready.kafka;
    await create("stream", 1);
    await create("first", 1);
    await appendValues(client, "first", ["poison", "fine"]);
    const python = () => start(PYTHON, [join(APPLICATIONS, "sick_consumer.py"), bootstrap, "stream", "rd", "blocked"]);
    const java = (...groups: string[]) =>
      start(JAVA, [...jvm(clients, join(APPLICATIONS, "SickConsumers.java")), bootstrap, ...groups]);
    const inStream = ["stream:classic:classic:blocked", "stream:modern:consumer:blocked"];
    const running = [python(), java(...inStream, "first:never:classic:blocked")];
    const moves = new Map(["rd", "classic", "modern"].map((group) => [group, new Set()]));
    let end = 0;
    await eventually(
      "the applications have committed three times",
      async () => {
        await appendValues(client, "stream", [`fine ${end++}`]);
        await sleep(300);
        for (const [group, seen] of moves) for (const offset of await committedBy(group)) seen.add(offset);
        return moves.values().every(({ size }) => size > 2);
      },
      90_000,
    );
    // The bad record is in the middle of its batch.
    await appendValues(client, "stream", ["before", "poison", "behind", "last"]);
    const [poison, last] = [end + 1, end + 4];

    const page = await app.open("/groups");
    for (const group of moves.keys()) {
      await page.goto(`/groups?id=${group}`);
      await findings(page).getByText("Stuck", { exact: true }).waitFor(WITHIN_A_MINUTE);
    }
    await Promise.all(running.map((one) => one.stop("SIGTERM")));
    for (const group of moves.keys()) {
      await page.goto(`/groups?id=${group}`);
      await page.getByText("No members", { exact: true }).waitFor(WITHIN_A_MINUTE);
      await findings(page).getByText("Was stuck", { exact: true }).waitFor();
    }
    await check(page, "was-stuck");
    await page.goto("/groups?id=never");
    await page.getByText("never committed an offset in first-0. No member reads there now").waitFor();

    await page.goto("/groups?id=rd");
    await button(page, "Skip a record…").click();
    await page.getByRole("dialog").getByText(`Just before (${poison}) poison`).waitFor();
    expect(await apply(page).isDisabled()).toBe(true);
    await check(page, "skip-unnamed");
    await page.getByLabel("Offset of the record").fill(String(poison));
    await page.getByText(`already past offset ${poison}`).waitFor();
    expect(await apply(page).isDisabled()).toBe(true);

    for (const group of ["classic", "modern"]) {
      await page.goto(`/groups?id=${group}`);
      await button(page, "Skip a record…").click();
      await page.getByLabel("Offset of the record").fill(String(poison));
      await page.getByRole("dialog").getByText("poison", { exact: true }).waitFor();
      await rows(page, "Preview").nth(1).waitFor();
      if (group === "classic") await check(page, "skip-named");
      await apply(page).click();
      await findings(page).waitFor({ state: "detached" });
    }
    for (const group of moves.keys()) expect(await committedBy(group)).toEqual([poison + 1]);
    python();
    java(...inStream);
    for (const group of moves.keys()) await expect.poll(() => committedBy(group), WITHIN_A_MINUTE).toEqual([last]);
    await page.goto("/groups?id=rd");
    await rows(page, "Rebalances").nth(1).waitFor();
    expect(await findings(page).count()).toBe(0);
  },
);
