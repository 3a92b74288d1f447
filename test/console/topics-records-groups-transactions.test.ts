import { readFile } from "node:fs/promises";
import type { Page } from "playwright-core";
import { beforeAll, expect, test } from "vitest";
import { Consumer } from "../../src/kafka/client/consumer/consumer.ts";
import { Producer, type RecordToSend } from "../../src/kafka/client/producer/producer.ts";
import { ShareConsumer } from "../../src/kafka/client/share/share-consumer.ts";
import { TransactionalProducer } from "../../src/kafka/client/producer/transactional-producer.ts";
import { expectAccessible, screenshot, useConsole } from "./harness.ts";

// One file, so that the four pages share a cluster and a browser.

const PRODUCING = {
  codec: 0,
  lingerMs: 5,
  batchBytes: 16_384,
  bufferBytes: 1 << 26,
  recordBytesMax: 1 << 20,
  retries: 100,
  retryBackoffMs: 100,
  requestTimeoutMs: 10_000,
  metadataTimeoutMs: 60_000,
  metadataMaxAgeMs: 60_000,
};
const SCRIPT = "<script>window.ran=1</script><img src=x onerror=window.ran=1>";

const app = useConsole();
let page: Page;
let producer: Producer;

const upTo = (count: number) => Array.from({ length: count }, (_, index) => index);
const sees = (text: string | RegExp) => page.getByText(text).first().waitFor();
const press = (name: string) => page.getByRole("button", { name, exact: true }).first().click();
const dialog = () => page.getByRole("dialog");
const confirm = (name: string) => dialog().getByRole("button", { name, exact: true }).click();
const rows = (table: string) => page.getByRole("table", { name: table }).getByRole("row");

async function open(path: string): Promise<void> {
  if (page !== undefined && !page.isClosed()) await page.goto(path);
  else page = await app.open(path);
}

async function check(name: string): Promise<void> {
  await screenshot(page, name);
  await expectAccessible(page);
}

function order(n: number): Omit<RecordToSend, "topic"> {
  const status = ["paid", "shipped", "refunded"][n % 3];
  return {
    key: Buffer.from(`customer-${n % 97}`),
    value: Buffer.from(
      `{"id":9007199254740993${n},"status":"${status}","total":${n % 90}.50,"items":[{"sku":"A-${n}"}]}`,
    ),
    headers: [{ key: "trace", value: Buffer.from(`t${n}`) }],
  };
}

async function fill(topic: string, count: number, partitions = 6): Promise<void> {
  await app.admin.cluster.createTopic({ name: topic, partitions, replicationFactor: 2 });
  await Promise.all(upTo(count).map((n) => producer.send({ topic, ...order(n) })));
}

beforeAll(() => {
  producer = new Producer(app.admin.client, { ...PRODUCING, acks: -1, idempotent: false });
});

test("creates, configures, grows, purges and deletes a topic", async () => {
  const { admin } = app;
  await open("/topics");
  await sees("No topics yet");
  await press("Create topic");
  await dialog().getByLabel("Name").first().fill("payments");
  await dialog().getByLabel("Settings").fill("retention.ms=soon");
  await confirm("Create topic");
  await dialog().getByRole("alert").getByText("retention.ms").waitFor();
  await dialog().getByLabel("Settings").fill("retention.ms=86400000");
  await check("create-topic");
  await confirm("Create topic");
  await page.waitForURL("**/topics/payments");
  await press("Add partitions");
  await dialog().getByLabel("New number").fill("8");
  await confirm("Add partitions");
  await fill("payments", 500);
  await rows("Partitions by broker").nth(8).getByText("Leader", { exact: false }).waitFor();
  await sees(/^500$/);
  await check("topic");
  await page.getByRole("tab", { name: "Settings" }).click();
  await press("Edit retention.ms");
  await dialog().getByLabel("Value").fill("7200000");
  await confirm("Save");
  await sees("7200000");
  await check("topic-settings");
  await press("Purge");
  await dialog().getByRole("textbox").fill("payments");
  await confirm("Purge");
  await dialog().waitFor({ state: "detached" });
  const all = upTo(8).map((partition) => ({ topic: "payments", partition }));
  expect((await admin.cluster.offsets(all, "earliest")).reduce((sum, { offset }) => sum + offset, 0)).toBe(500);
  await press("Delete");
  await dialog().getByRole("textbox").fill("payments");
  await confirm("Delete");
  await sees("No topics yet");
  await open("/topics/payments");
  await sees("topic payments does not exist");
});

test("browses, filters, produces and downloads records, which stay text", async () => {
  await fill("orders", 3000);
  await producer.send({ topic: "orders", key: Buffer.from([0xff, 0, 0xfe]), value: null });
  await open("/records?topic=orders");
  await sees("100 shown · 100 of 3,001 offsets scanned");
  await sees("ff 00 fe");
  await press("Load more");
  await sees("200 shown");
  await press("Produce");
  await dialog().getByRole("textbox", { name: "Value" }).fill(SCRIPT);
  await check("produce");
  await confirm("Produce");
  await rows("Records").getByText(SCRIPT).waitFor();
  await check("records");
  await rows("Records").getByText(SCRIPT).click();
  expect(await page.getByRole("region", { name: "Value" }).textContent()).toBe(SCRIPT);
  expect(await page.evaluate("window.ran")).toBeUndefined();
  await page.getByLabel("Filter").fill("trace=t123");
  await sees("11 shown · 3,002 of 3,002 offsets scanned");
  await rows("Records").getByText('"A-1234"').click();
  await sees(/^90071992547409931234$/);
  await page.reload();
  await sees(/^90071992547409931234$/);
  await check("record");
  const saved = async (start: () => Promise<void>) => {
    const [download] = await Promise.all([page.waitForEvent("download"), start()]);
    return readFile(await download.path(), "utf8");
  };
  expect(await saved(() => page.getByRole("link", { name: "Download bytes" }).last().click())).toBe(
    String(order(1234).value),
  );
  await press("Download");
  const lines = (await saved(() => confirm("Download"))).trimEnd().split("\n");
  expect(lines).toHaveLength(11);
  expect(lines.map((line) => JSON.parse(line).value)).toContain(String(order(123).value));
});

test("tails a topic, and says how much of a burst it skipped", async () => {
  await fill("clicks", 0, 2);
  await open("/records?topic=clicks&live=1");
  await sees("Waiting for records");
  await fill("clicks", 1);
  await sees('"A-0"');
  await fill("clicks", 20_000);
  await sees(/20,001 arrived · the newest (\d{3}|1,000) are shown/);
  await sees("skipped to keep up");
  expect(await rows("Records").count()).toBeLessThan(100);
  await check("tail");
});

test("shows a group's members and lag, resets its offsets after a preview, and deletes it", async () => {
  const { admin } = app;
  const groupId = "billing/<b>eu</b>";
  await fill("invoices", 900, 4);
  const all = upTo(4).map((partition) => ({ topic: "invoices", partition, offset: 25 }));
  await admin.groups.resetOffsets(groupId, all);
  const consumer = new Consumer(admin.client, {
    source: {
      kind: "group",
      groupId,
      topics: ["invoices"],
      sessionTimeoutMs: 30_000,
      heartbeatMs: 1000,
      pollIntervalMsMax: 60_000,
    },
    reset: "earliest",
    readCommitted: false,
    fetchBytesMin: 1,
    fetchBytesMax: 1000,
    fetchWaitMs: 100,
    partitionBytesMax: 1000,
    metadataMaxAgeMs: 60_000,
  });
  await consumer.poll(20_000);
  await open("/groups");
  await rows("Groups").getByText("800").waitFor();
  await check("groups");
  await page.getByRole("link", { name: groupId }).click();
  await sees("invoices: 0, 1, 2, 3");
  expect(await page.getByRole("button", { name: "Reset offsets" }).isDisabled()).toBe(true);
  await check("group");
  await consumer.close();
  await press("Reset invoices-2");
  await dialog().getByLabel("Reset to").selectOption("shift");
  await dialog().getByRole("spinbutton", { name: "Shift by" }).fill("-5");
  await rows("Preview").getByText("20", { exact: true }).waitFor();
  await check("reset");
  const committed = async () =>
    (await admin.groups.offsets(groupId)).toSorted((a, b) => a.partition - b.partition).map(({ offset }) => offset);
  expect(await committed()).toEqual([25, 25, 25, 25]);
  await confirm("Apply these offsets");
  await sees(/^805$/);
  expect(await committed()).toEqual([25, 25, 20, 25]);
  await press("Delete");
  await dialog().getByRole("textbox").fill(groupId);
  await confirm("Delete");
  await sees("No groups yet");
});

test("shows a share group's members, lag and redeliveries, resets it, and deletes it", async () => {
  const { admin } = app;
  const groupId = "thumbnailers";
  await fill("uploads", 10, 1);
  await admin.shareGroups.alterOffsets(groupId, [{ topic: "uploads", partition: 0, startOffset: 0 }]);
  const [worker, idler] = upTo(2).map(
    () => new ShareConsumer(admin.client, { groupId, topics: ["uploads"], fetchesInTurn: true }),
  );
  // Offsets 2 to 4 are delivered twice, and only 2 stays unfinished.
  for (let deliveries = 0; deliveries < 13;) {
    for (const record of await worker.poll(20_000)) {
      deliveries++;
      const fails = record.deliveryCount === 1 && [2, 3, 4].includes(record.offset);
      if (fails) worker.acknowledge(record, "release");
      else if (record.offset !== 2) worker.acknowledge(record, "accept");
    }
    await worker.commit();
  }
  await expect.poll(() => idler.poll(100).then(() => idler.assignment), { timeout: 20_000 }).toHaveLength(1);
  const expectRow = async (table: string, name: string, cells: string[]) => {
    await expect
      .poll(() => rows(table).filter({ hasText: name }).getByRole("cell").allTextContents(), { timeout: 20_000 })
      .toEqual(cells);
  };

  await open("/topics/uploads?tab=groups");
  await expectRow("Groups", groupId, [`${groupId} Share group`, "1"]);
  await open("/groups");
  await expectRow("Groups", groupId, [`${groupId} Share group`, "Stable", "uploads", "2", "3", "1"]);
  await check("share-groups");
  await page.getByRole("link", { name: groupId }).click();
  await expectRow("Offsets", "uploads", ["uploads", "0", "2", "10", "1", "3", "test, test"]);
  expect(await page.getByRole("button", { name: "Reset offsets" }).isDisabled()).toBe(true);
  await check("share-group");

  await Promise.all([worker.close(), idler.close()]);
  await press("Reset offsets");
  await dialog().getByLabel("Reset to").selectOption("earliest");
  await rows("Preview").getByText("10", { exact: true }).waitFor();
  await check("share-reset");
  await confirm("Apply these offsets");
  await expectRow("Offsets", "uploads", ["uploads", "0", "0", "10", "10", "0", "Reset"]);
  await press("Delete");
  await sees("share.auto.offset.reset");
  await dialog().getByRole("textbox").fill(groupId);
  await confirm("Delete");
  await sees("No groups yet");
});

test("shows dropped jobs, sets a dead-letter topic, links a dead letter to its original, and runs it again", async () => {
  const { admin } = app;
  const groupId = "mailers";
  await fill("mails", 2, 1);
  await admin.shareGroups.alterOffsets(groupId, [{ topic: "mails", partition: 0, startOffset: 0 }]);
  const rejectOne = async () => {
    const worker = new ShareConsumer(admin.client, {
      groupId,
      topics: ["mails"],
      acquireMode: "recordLimit",
      fetchesInTurn: true,
    });
    for (const record of await worker.poll(20_000, 1)) worker.acknowledge(record, "reject");
    await worker.close();
  };
  await rejectOne();
  await open("/groups");
  await page.getByRole("columnheader", { name: "Dropped" }).waitFor();
  await page.getByRole("link", { name: groupId }).click();
  await sees("This group has dropped jobs");

  await page.getByRole("button", { name: "errors.deadletterqueue.topic.name" }).click();
  await dialog().getByLabel("Value").fill("dlq.mails");
  await confirm("Save");
  await sees("Dead letters cannot be written to dlq.mails. Create the topic");
  const configs = new Map([["errors.deadletterqueue.group.enable", "true"]]);
  await admin.cluster.createTopic({ name: "dlq.mails", partitions: 1, replicationFactor: 1, configs });
  await sees("Dropped jobs go to the dead-letter topic");
  await rejectOne();
  await sees("Dead letters: 1");
  await check("dropped-jobs");

  await open("/records?topic=dlq.mails&record=0-0");
  await sees("Dead letter of group mailers");
  await check("dead-letter");
  await page.getByRole("link", { name: "Original record: mails-0, offset 1" }).click();
  await page.getByRole("region", { name: "Key", exact: true }).getByText("customer-1").waitFor();

  const end = async () => (await admin.cluster.offsets([{ topic: "mails", partition: 0 }], "latest"))[0].offset;
  await open(`/groups?id=${groupId}`);
  // A job that cannot be queued must not keep the others from it.
  await page.route(
    "**/api/group/retry?*",
    async (route) => route.fulfill({ json: { ...(await (await route.fetch()).json()), skipped: 1 } }),
    { times: 1 },
  );
  await press("Run failed jobs again");
  await dialog().getByRole("link", { name: "mails-0, offset 1" }).waitFor();
  await sees("Jobs that cannot be queued: 1");
  await check("retry-jobs");
  expect(await end()).toBe(2);
  await confirm("Queue these jobs");
  await sees("Jobs queued again: 1");
  await press("Run failed jobs again");
  await sees("Jobs to queue: 0");
  expect(await end()).toBe(3);

  await rejectOne();
  await sees("Dead letters: 2");
  await Promise.all(upTo(2).map(() => page.request.post("/api/group/retry", { data: { group: groupId } })));
  expect(await end()).toBe(4);
  await admin.groups.delete([groupId, `${groupId}.retry`]);
});

test("shows which transaction blocks a partition, and aborts it", async () => {
  await fill("ledger", 40, 2);
  const writer = new TransactionalProducer(app.admin.client, {
    ...PRODUCING,
    transactionalId: "checkout-7",
    transactionTimeoutMs: 60_000,
  });
  await writer.init();
  await writer.begin();
  await Promise.all(upTo(9).map((n) => writer.send({ topic: "ledger", partition: n % 2, ...order(n) })));
  await open("/transactions");
  await rows("Held-back partitions").filter({ hasText: "ledger-1" }).getByText("checkout-7").waitFor();
  await check("transactions");
  await press("Abort checkout-7");
  await sees("The producer of checkout-7 is fenced");
  await confirm("Abort");
  await sees("Nothing is held back");
  await expect(writer.commit()).rejects.toThrow("another producer uses transactional ID checkout-7");
});

test("draws only the visible rows of 5,000 partitions and 1,000 groups", async () => {
  const { admin } = app;
  await admin.cluster.createTopic({ name: "wide", partitions: 5000, replicationFactor: 1 });
  await producer.send({ topic: "wide", partition: 4999, ...order(7) });
  const offsets = [{ topic: "wide", partition: 4999, offset: 0 }];
  await Promise.all(upTo(1000).map((n) => admin.groups.resetOffsets(`reader-${n}`, offsets)));
  for (const [path, text] of [
    ["/topics", "wide"],
    ["/topics/wide", "Partitions by broker"],
    ["/records?topic=wide", '"A-7"'],
    ["/groups", "reader-0"],
    ["/transactions", "Nothing is held back"],
  ] as const) {
    await open(path);
    await sees(text);
    expect(await page.getByRole("row").count()).toBeLessThan(100);
  }
  await open("/groups?q=reader-999");
  await rows("Groups").filter({ hasText: "reader-999" }).getByText("1", { exact: true }).waitFor();
}, 180_000);
