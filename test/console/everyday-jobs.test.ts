import { readFile } from "node:fs/promises";
import { Kafka, logLevel } from "kafkajs";
import type { Page } from "playwright-core";
import { expect, onTestFinished, test } from "vitest";
import { alterConfigs, configsOf } from "../../src/admin/configs.ts";
import { copyProducer } from "../../src/admin/copy-producer.ts";
import { expectAccessible, screenshot, useConsole } from "./harness.ts";

// Jobs in which a page could fail without a word, or say what is not so.

const app = useConsole(["--faults"]);
let page: Page;

const sees = (text: string | RegExp) => page.getByText(text).first().waitFor();
const press = (name: string) => page.getByRole("button", { name, exact: true }).first().click();
const dialog = () => page.getByRole("dialog");
const submit = () => dialog().locator("button[type=submit]");
const rows = (table: string) => page.getByRole("table", { name: table, exact: true }).getByRole("row");
const kafka = () => new Kafka({ brokers: [...app.ready.kafka], logLevel: logLevel.NOTHING });

async function post(path: string, body = {}) {
  const request = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
  const response = await fetch(`${app.url}/api/${path}`, request);
  expect(response.status).toBe(200);
  return response.json();
}

async function fill(topic: string, values: readonly string[], record = {}) {
  await app.admin.cluster.createTopic({ name: topic, partitions: 1, replicationFactor: 3 });
  const producer = copyProducer(app.admin.client, 30_000);
  await Promise.all(
    values.map((value) => producer.send({ topic, key: null, value: Buffer.from(value), headers: [], ...record })),
  );
  await producer.close();
}

/** The lines of the file. */
async function download({ limit = "", format = "jsonl" } = {}) {
  await press("Download");
  await dialog().getByLabel("Format").selectOption(format);
  await dialog().getByLabel("Most records").fill(limit);
  const [file] = await Promise.all([page.waitForEvent("download"), submit().click()]);
  await dialog().waitFor({ state: "detached" });
  return (await readFile(await file.path(), "utf8")).trimEnd().split("\n");
}

async function check(name: string) {
  await screenshot(page, name);
  await expectAccessible(page);
}

test("a download has all records, unless it says that it stopped at the limit", async () => {
  await fill("many", Array.from({ length: 10_500 }, String));
  page = await app.open("/records?topic=many");
  expect(await download()).toHaveLength(10_500);
  await sees(/^Records downloaded: 10,500\.$/);
  expect((await download({ limit: "2" })).map((line) => JSON.parse(line).offset)).toEqual([10_498, 10_499]);
  await sees("Records downloaded: 2. The download has stopped at your limit");
});

test("a download names a record that its condition cannot judge, and a CSV has the list's times", async () => {
  await fill("scores", ['{"ok":1}', '{"ok":1,"n":NaN}', '{"ok":2}'], { timestamp: Date.now() });
  page = await app.open("/records?topic=scores&where=value.ok=1");
  const time = await rows("Records").nth(1).getByRole("cell").first().textContent();
  expect((await download({ format: "csv" })).slice(1)).toEqual([expect.stringContaining(`0,0,"${time}",`)]);
  await sees(/^Records downloaded: 1\. .*offset 1 of scores-0/);
  expect(
    (await fetch(page.url().replace(/records.*/, 'api/topics/scores/records/download?where=["value.ok=1"]'))).status,
  ).toBe(422);
});

test("a download that fails says why, before or after its first record", async () => {
  await fill("doomed", ["a"]);
  page = await app.open("/records?topic=doomed&record=0-0");
  await sees("Download bytes");
  await post("topics/doomed/purge");
  await page.getByText("Download bytes").click();
  await page.locator(".toast").getByText("has no record at offset 0").waitFor();

  await page.goto("/records?topic=many&from=oldest");
  await sees("100 shown");
  // The delay leaves time to break the fetches of the later pages.
  const slow = await post("faults/injections", { api: "ListOffsets", delayMs: 500 });
  await press("Download");
  await Promise.all([page.waitForEvent("download"), submit().click()]);
  const broken = await post("faults/injections", { api: "Fetch", error: "KAFKA_STORAGE_ERROR", topic: "many" });
  await dialog().getByRole("alert").getByText("cannot read many-0").waitFor();
  for (const { id } of [slow, broken]) await fetch(`${app.url}/api/faults/injections/${id}`, { method: "DELETE" });
});

test("pages, tails and downloads have committed records, say what is hidden, and mark the others on request", async () => {
  await fill("payments", ["plain"]);
  const producer = kafka().producer({
    transactionalId: "till",
    transactionTimeout: 120_000,
    retry: { retries: 20, maxRetryTime: 500 },
  });
  await producer.connect();
  onTestFinished(() => producer.disconnect());
  const begin = async (value: string) => {
    const transaction = await producer.transaction();
    await transaction.send({ topic: "payments", messages: [{ value }] });
    return transaction;
  };
  await (await begin("cancelled")).abort();
  const open = await begin("pending");
  const hidden = "An open transaction hides the records from offset 3 of partition 0 on.";
  page = await app.open("/topics/payments");
  await sees(hidden);
  await page.goto("/records?topic=payments");
  await sees(hidden);
  await sees("1 shown");
  expect((await download()).map((line) => JSON.parse(line).value)).toEqual(["plain"]);
  await sees(`Records downloaded: 1. ${hidden}`);

  await page.getByLabel("Show uncommitted records").check();
  await rows("Records").filter({ hasText: "pending" }).getByText("Undecided").waitFor();
  await rows("Records").filter({ hasText: "cancelled" }).getByText("Aborted").click();
  await sees("This record's transaction was aborted");
  await check("uncommitted");
  expect((await download()).map((line) => JSON.parse(line).transaction)).toEqual([undefined, "aborted", "undecided"]);
  const marks = (await download({ format: "csv" })).map((line) => line.split(",").at(-1));
  expect(marks).toEqual(["transaction", "undecided", "aborted", ""]);

  await page.goto("/records?topic=payments&live=1");
  await sees(hidden);
  await open.commit();
  await rows("Records").getByText("pending").waitFor();
}, 120_000);

test("a start by time says that it passes over records without a timestamp", async () => {
  await fill("undated", ["a"], { timestamp: -1 });
  page = await app.open(`/records?topic=undated&from=time&at=${Date.now() - 60_000}`);
  await sees("passes over records without a timestamp");
});

test("a group that has never committed can skip its first record, and nothing is chosen for the user", async () => {
  await fill("poisoned", ["poison", "fine"]);
  const consumer = kafka().consumer({ groupId: "newcomer", maxWaitTimeInMs: 100 });
  await consumer.subscribe({ topic: "poisoned", fromBeginning: true });
  await consumer.run({ autoCommit: false, eachMessage: async () => {} });
  page = await app.open("/groups?id=newcomer");
  await sees("never committed an offset in poisoned-0. Its member may");
  await consumer.disconnect();
  await sees("never committed an offset in poisoned-0. No member reads there now");

  await page.reload();
  await press("Reset offsets");
  await dialog().getByLabel("Topic").selectOption("poisoned");
  expect([await dialog().getByLabel("Reset to").inputValue(), await submit().isDisabled()]).toEqual(["", true]);
  await dialog().getByLabel("Reset to").selectOption("Time");
  await dialog().getByRole("textbox", { name: "Time" }).fill("2026-01-01 08:00");
  await sees("Write 2026-01-01 08:00:00 +00:00 for UTC, or 2026-01-01 08:00:00 +08:00 for your time.");
  expect(await submit().isDisabled()).toBe(true);
  await dialog().getByLabel("Reset to").selectOption("Skip one record");
  await dialog().getByLabel("Partition").fill("0");
  await dialog().getByLabel("Offset of the record").fill("0");
  await dialog().getByText("poison", { exact: true }).waitFor();
  await submit().click();
  await dialog().waitFor({ state: "detached" });
  expect(await app.admin.groups.offsets("newcomer")).toMatchObject([{ topic: "poisoned", offset: 1 }]);
});

test("a group that stands at an aborted record is told so, and can skip it", async () => {
  await fill("refunds", []);
  const producer = kafka().producer({ transactionalId: "refunds", retry: { retries: 20, maxRetryTime: 500 } });
  await producer.connect();
  onTestFinished(() => producer.disconnect());
  for (const value of ["poison", "fine"]) {
    const transaction = await producer.transaction();
    await transaction.send({ topic: "refunds", messages: [{ value }] });
    await (value === "poison" ? transaction.abort() : transaction.commit());
  }
  await app.admin.groups.resetOffsets("refunder", [{ topic: "refunds", partition: 0, offset: 0 }]);
  page = await app.open("/groups?id=refunder");
  // A real member would take half a minute to count as stuck.
  const place = { topic: "refunds", partition: 0, offset: 0 };
  const stuck = { severity: "warning", code: "partition-stuck", group: "refunder", ...place, committed: [place] };
  await page.route("**/api/group/activity*", async (route) => {
    const findings = [{ ...stuck, message: "Stuck.", fix: "Look.", commands: [] }];
    await route.fulfill({ json: { ...(await (await route.fetch()).json()), findings } });
  });
  await page.reload();
  await sees("Next (0) Aborted poison");
  await sees("Next (2) fine");
  await page.unrouteAll({ behavior: "wait" });
  await press("Reset refunds-0");
  await dialog().getByLabel("Reset to").selectOption("Skip one record");
  await dialog().getByText("Next (0) Aborted poison").waitFor();
  await dialog().getByLabel("Offset of the record").fill("0");
  await dialog().getByText("poison", { exact: true }).waitFor();
  await check("skip-aborted");
  await submit().click();
  await dialog().waitFor({ state: "detached" });
  expect(await app.admin.groups.offsets("refunder")).toMatchObject([{ offset: 1 }]);
});

test("a purge needs the topic's name, and retention takes a unit", async () => {
  await fill("kept", ["a"]);
  page = await app.open("/topics/kept?tab=settings&q=retention");
  await press("Purge");
  expect(await submit().isDisabled()).toBe(true);
  await press("Cancel");
  await press("Edit retention.ms");
  for (const [text, read] of [
    ["3天", "= 3 days"],
    ["36h", "= 1.5 days"],
  ]) {
    await dialog().getByLabel("Value").fill(text);
    await sees(read);
  }
  await submit().click();
  await sees("(1.5 days)");
  expect(await configsOf(app.admin.cluster, { type: "topic", name: "kept" })).toContainEqual(
    expect.objectContaining({ name: "retention.ms", value: "129600000" }),
  );
});

test("a header has no invisible blanks, and a lost reply leaves open whether the record was written", async () => {
  await fill("notes", []);
  page = await app.open("/records?topic=notes");
  await press("Produce");
  await dialog().getByLabel("Headers").fill('source: web \nid = 7\n{"name":"exact","value":" x"}');
  await page.route("**/notes/records", (route) => route.fetch().then(() => route.abort()), { times: 1 });
  await submit().click();
  await sees("The record may have been written.");
  expect((await (await fetch(`${app.url}/api/topics/notes/records/download`)).json()).headers).toEqual([
    { name: "source", value: "web" },
    { name: "id", value: "7" },
    { name: "exact", value: " x" },
  ]);
  for (const [fault, text] of [
    [{ error: "NOT_ENOUGH_REPLICAS" }, /^failed to write/],
    [{ disconnect: true }, /^The record may have been written/],
  ] as const) {
    await post("faults/injections", { api: "Produce", topic: "notes", times: 1, ...fault });
    await submit().click();
    await dialog().getByRole("alert").getByText(text).waitFor();
  }
});

test("the filter finds the text that is copied from a row", async () => {
  const payload = { id: 7, tags: ["a", "b"] };
  await fill("pretty", [
    JSON.stringify({ order: payload }, null, 2),
    JSON.stringify({ schema: null, payload }, null, 1),
  ]);
  page = await app.open("/records?topic=pretty");
  await sees("2 shown");
  const copied = await rows("Records").locator(".mono:not(.muted)").allInnerTexts();
  expect(copied).toEqual(['{"id":7,"tags":["a","b"]}', '{ "order": { "id": 7, "tags": [ "a", "b" ] } }']);
  for (const [index, text] of copied.entries()) {
    await page.goto(`/records?topic=pretty&filter=${encodeURIComponent(text)}`);
    await sees(`${2 - index} shown · 2 of 2`);
  }
});

test("the doctor's fix for a setting that was changed in the console changes that setting", async () => {
  page = await app.open("/brokers/2?tab=settings&filter=min.insync");
  await press("Edit min.insync.replicas");
  await dialog().getByLabel("Value").fill("3");
  await submit().click();
  await sees(/^3$/);
  await page.goto("/");
  await sees("overrides server.properties");
  await sees("--broker 2 --add-config min.insync.replicas=2");
  await alterConfigs(
    app.admin.cluster,
    { type: "broker", name: "2" },
    { set: new Map(), unset: ["min.insync.replicas"] },
  );
});

test.each([
  [
    "English",
    "Create topic",
    ["Name: fill this in.", "topic must have 1 to 249 letters", "Partitions: enter at least 1."],
  ],
  ["Chinese", "创建主题", ["名称：请填写此项。", "主题：须由 1 至 249 个字母", "分区：不能小于 1。"]],
])("a form says in %s what is wrong", async (language, create, problems) => {
  page = await app.open("/topics");
  if (language === "Chinese") await press("中文");
  await press(create);
  const inputs = [
    [" ", "1"],
    ["a b", "1"],
    ["ab", "0"],
  ];
  for (const [index, [name, partitions]] of inputs.entries()) {
    await dialog().locator("[name=topic]").fill(name);
    await dialog().locator("[name=partitions]").fill(partitions);
    await submit().click();
    await dialog().getByRole("alert").getByText(problems[index]).waitFor();
  }
});

test("a topic is not called in sync while two of three brokers hang", async () => {
  await app.admin.cluster.createTopic({ name: "spread", partitions: 3, replicationFactor: 3 });
  const pages = [await app.open("/topics/spread"), await app.open("/topics?q=spread")];
  const badges = (text: string | RegExp) => pages.map((one) => one.locator(".badge").getByText(text).first());
  for (const badge of badges("In sync")) await badge.waitFor();
  onTestFinished(() => Promise.all([2, 3].map((node) => post(`faults/nodes/${node}/resume`))));
  await Promise.all([2, 3].map((node) => post(`faults/nodes/${node}/pause`)));
  await Promise.all(badges(/\d unavailable/).map((badge) => badge.waitFor({ timeout: 15_000 })));
  await pages[0].getByText("Not responding").first().waitFor();

  await pages[0].route("**/api/topics/spread", () => undefined);
  await pages[0].getByText("The cluster is slow to respond.").first().waitFor();
  await badges("Unknown")[0].waitFor();
});
