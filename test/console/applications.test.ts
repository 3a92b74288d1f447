import { setTimeout as sleep } from "node:timers/promises";
import type { Locator, Page } from "playwright-core";
import { Kafka, logLevel } from "kafkajs";
import { afterAll, beforeAll, expect, test } from "vitest";
import { expectAccessible, screenshot, useConsole } from "./harness.ts";

// KafkaJS applications with each of the four problems run beside a healthy one, while the tests look at the pages.

const MARKUP = "<img src=x onerror=window.ran=1>";
const PHONE = { width: 390, height: 800 };
const WITHIN_A_MINUTE = { timeout: 70_000 };
const STUCK_OFFSET = 200;

const app = useConsole(["--nodes", "1"]);
const stopped = new AbortController();
const running: Promise<unknown>[] = [];

const client = (clientId: string) => new Kafka({ clientId, brokers: [...app.ready.kafka], logLevel: logLevel.NOTHING });
const rows = (page: Page, table: string) => page.getByRole("table", { name: table, exact: true }).getByRole("row");
const finding = (page: Page, text: string) =>
  page.getByRole("list", { name: "Findings about applications" }).getByRole("listitem").filter({ hasText: text });
const untilStopped = () => new Promise((resolve) => stopped.signal.addEventListener("abort", resolve));

async function join(groupId: string, clientId: string, topic: string, eachMessage = async (_record) => {}) {
  // A member that leaves after its rebalance timeout may have been overdue, and so would still count as stuck.
  const timing = { heartbeatInterval: 200, maxWaitTimeInMs: 100, rebalanceTimeout: 900_000 };
  const consumer = client(clientId).consumer({ groupId, ...timing });
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({ eachMessage, autoCommitThreshold: 1 });
  return consumer;
}

async function writeSteadily() {
  const producer = client("shop").producer();
  await producer.connect();
  for (let n = 0; !stopped.signal.aborted; n++) {
    const messages = ["acme", "acme", "acme", "acme", `tenant-${n}`].map((key) => ({ key, value: `click ${n}` }));
    await producer.send({ topic: "clicks", messages });
    await producer.send({ topic: "orders", messages: [{ value: `order ${n}` }] });
    await sleep(50);
  }
  await producer.disconnect();
}

async function check(page: Page, name: string) {
  await expectAccessible(page);
  await screenshot(page, name);
  expect(await page.evaluate("window.ran")).toBeUndefined();
}

async function expectOnScreen(element: Locator) {
  const { x, width } = await element.first().boundingBox();
  expect(x + width).toBeLessThanOrEqual(PHONE.width);
}

beforeAll(async () => {
  for (const [name, partitions] of Object.entries({ clicks: 4, orders: 1, zebras: 1 }))
    await app.admin.cluster.createTopic({ name, partitions, replicationFactor: 1 });
});

afterAll(async () => {
  stopped.abort();
  await Promise.all(running);
});

test("the Overview names each sick application, and still calls the cluster healthy", async () => {
  const page = await app.open("/");
  await page.getByText("No findings about applications").waitFor();

  const consumers = await Promise.all([
    join("search", "indexer", "orders"),
    join("billing", "calm", "clicks"),
    join("shipping", "shipper", "orders", async ({ message, heartbeat }) => {
      // The handler hangs, but its member stays in the group.
      if (message.offset !== String(STUCK_OFFSET)) return;
      while (!stopped.signal.aborted) await sleep(200).then(heartbeat);
      throw new Error("stopped before the record was processed");
    }),
  ]);
  running.push(
    writeSteadily(),
    untilStopped().then(() => Promise.all(consumers.map((one) => one.disconnect()))),
  );
  for (let restarts = 0; restarts < 8; restarts++) await (await join("billing", MARKUP, "clicks")).disconnect();
  const uploader = client("uploader").producer();
  await uploader.connect();
  await expect(uploader.send({ topic: "clicks", messages: [{ value: Buffer.alloc(2 << 20) }] })).rejects.toThrow(
    "larger",
  );
  await uploader.disconnect();

  await page.getByRole("status").getByText("4 findings about applications").waitFor(WITHIN_A_MINUTE);
  await page.getByRole("status").getByText("Healthy", { exact: true }).waitFor();
  for (const [kind, subject] of [
    ["Keeps rebalancing", "/groups?id=billing"],
    ["is stuck", "/groups?id=shipping"],
    ["Uneven writes", "/topics/clicks"],
    ["Writes refused", "/topics/clicks"],
  ])
    expect(await finding(page, kind).getByRole("link").first().getAttribute("href")).toBe(subject);
  await check(page, "overview-applications");
}, 150_000);

test("the list marks sick groups, and a group's page has its rebalances", async () => {
  const page = await app.open("/groups");
  await rows(page, "Groups").filter({ hasText: "shipping" }).getByText("Stuck").waitFor();
  await rows(page, "Groups").filter({ hasText: "billing" }).getByText("Keeps rebalancing").waitFor();
  expect(await rows(page, "Groups").filter({ hasText: "search" }).locator(".badge").allTextContents()).toEqual([
    "Stable",
  ]);
  await check(page, "groups-sick");
  await page.getByRole("link", { name: "billing" }).click();
  await finding(page, MARKUP).waitFor();
  await rows(page, "Rebalances").filter({ hasText: MARKUP }).getByText("Left").first().waitFor();
  await check(page, "group-rebalancing");
});

test("a stuck group's page says for how long, and shows the records around its offset", async () => {
  const page = await app.open("/groups?id=shipping");
  const row = rows(page, "Offsets").nth(1);
  await expect.poll(() => row.getByText(/^[\d.]+ (sec|min)$/).count(), { timeout: 20_000 }).toBe(2);
  const records = page.getByRole("group", { name: `orders-0, committed offset ${STUCK_OFFSET}` });
  await records.getByText(`Just before (${STUCK_OFFSET - 1}) order ${STUCK_OFFSET - 1}`).waitFor();
  await check(page, "group-stuck");
  await records.getByRole("link", { name: `Next (${STUCK_OFFSET})` }).click();
  expect(await page.getByRole("region", { name: "Value" }).textContent()).toBe(`order ${STUCK_OFFSET}`);
});

test("a topic's page has its newest records, rate, shares, frequent keys and refusals", async () => {
  const page = await app.open("/topics/clicks");
  await rows(page, "Records")
    .getByText(/^click \d+$/)
    .first()
    .waitFor();
  await page.getByText(/^[1-9][\d.]*\/s$/).waitFor();
  await rows(page, "Refused writes").filter({ hasText: "uploader" }).getByText("Too large").waitFor();
  await finding(page, "Writes refused").getByText("max.message.bytes=").waitFor();
  await check(page, "topic-sick");
  await rows(page, "Recent writes")
    .getByText(/^8\d%$/)
    .waitFor();
  await finding(page, "Uneven writes").getByRole("link", { name: "Most frequent keys" }).click();
  await rows(page, "Frequent keys").nth(1).getByText("acme").waitFor();
  await check(page, "frequent-keys");
});

test("a lag's bar has the same scale on every page", async () => {
  const producer = client("filler").producer();
  await producer.connect();
  await producer.send({ topic: "zebras", messages: Array.from({ length: 6500 }, () => ({ value: "z" })) });
  await producer.disconnect();
  const widths = [];
  for (const lag of [10, 6500]) {
    await app.admin.groups.resetOffsets(`lag-${lag}`, [{ topic: "zebras", partition: 0, offset: 6500 - lag }]);
    const page = await app.open(`/groups?id=lag-${lag}`);
    widths.push((await page.locator(".data-meter.tone-info > i > i").boundingBox()).width);
  }
  expect(widths[1]).toBeGreaterThan(3 * widths[0]);
});

test("lists name users' topics first", async () => {
  for (const [path, table] of [
    ["/topics?internal=1", "Topics"],
    ["/records", "Topics"],
    ["/brokers/1", "Replicas"],
  ]) {
    const names = rows(await app.open(path), table).getByRole("link");
    await names.filter({ hasText: "__consumer_offsets" }).first().waitFor();
    const all = await names.allTextContents();
    expect(all.findLastIndex((name) => !name.startsWith("__"))).toBeLessThan(
      all.findIndex((name) => name.startsWith("__")),
    );
  }
});

test("a phone shows a record's value and a group's lag, and no width breaks an assignor's name", async () => {
  const page = await app.open("/records?topic=orders");
  await page.setViewportSize(PHONE);
  await page.getByRole("columnheader", { name: "Time" }).waitFor({ state: "detached" });
  await expectOnScreen(rows(page, "Records").getByText(/^order \d+$/));
  for (const path of ["/groups", "/groups?id=shipping"]) {
    await page.goto(path);
    await expectOnScreen(page.locator(".data-meter"));
  }
  await page.getByRole("link", { name: `Next (${STUCK_OFFSET})` }).waitFor();
  await expectOnScreen(page.locator(".application-records"));
  await screenshot(page, "group-stuck-phone");
  for (const width of [PHONE.width, 900, 1280]) {
    await page.setViewportSize({ ...PHONE, width });
    expect((await page.getByText("RoundRobinAssigner").boundingBox()).height).toBeLessThan(40);
  }
});

test("a stuck record can be skipped, also after its consumer has stopped", async () => {
  const page = await app.open("/groups?id=shipping");
  const offer = page.getByRole("button", { name: "Skip a record…" });
  const apply = page.getByRole("button", { name: "Apply these offsets" });
  await offer.click();
  await page.getByText("Stop this group's consumers now").waitFor();
  expect(await apply.isDisabled()).toBe(true);
  stopped.abort();
  await Promise.all(running);
  await page.reload();
  await finding(page, "Was stuck").waitFor();
  await offer.click();
  await page.getByLabel("Offset of the record").fill(String(STUCK_OFFSET));
  await page.getByRole("dialog").getByText(`order ${STUCK_OFFSET}`).waitFor();
  await check(page, "skip-record");
  await apply.click();
  await offer.waitFor({ state: "detached" });
  expect(await app.admin.groups.offsets("shipping")).toMatchObject([{ offset: STUCK_OFFSET + 1 }]);
});
