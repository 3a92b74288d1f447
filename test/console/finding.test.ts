import { readFile } from "node:fs/promises";
import type { Page } from "playwright-core";
import { expect, onTestFinished, test } from "vitest";
import { copyProducer } from "../../src/admin/copy-producer.ts";
import { ZooKeeperClient } from "../../src/zookeeper/client/client.ts";
import { writeConsumerZnodes } from "../support/clusters/zookeeper-group.ts";
import { expectAccessible, screenshot, useConsole } from "./harness.ts";

const app = useConsole(["--nodes", "1", "--console-read-only"]);
let page: Page;

const sees = (text: string | RegExp) => page.getByText(text).first().waitFor();
const button = (name: string) => page.getByRole("button", { name, exact: true });
const cell = (name: string) => page.getByRole("cell", { name, exact: true }).first();

async function check(name: string): Promise<void> {
  await screenshot(page, name);
  await expectAccessible(page);
}

async function fill(topic: string, values: readonly string[]): Promise<void> {
  await app.admin.cluster.createTopic({ name: topic, partitions: 1, replicationFactor: 1 });
  const producer = copyProducer(app.admin.client, 30_000);
  for (const value of values) await producer.send({ topic, key: null, value: Buffer.from(value), headers: [] });
  await producer.close();
}

test("shows and finds escaped text, and has its stored form too", async () => {
  const stored = '{"customer": "\\u738b\\u5c0f\\u660e", "note": "\\u003cb\\u003e\\u202e"}';
  await fill("customers", [stored, '{"customer": "Ann"}']);
  page = await app.open("/records?topic=customers&filter=王小明");
  await sees("1 shown · 2 of 2");
  await cell('{"customer": "王小明", "note": "<b>\\u202e"}').click();
  const value = page.getByRole("region", { name: "Value" });
  await value.getByText("王小明").waitFor();
  await check("escaped");
  await page.getByRole("radio", { name: "Text" }).click();
  expect(await value.textContent()).toBe(stored);
});

test("a search goes on by itself, and resumes after a stop or a failure", async () => {
  await fill("archive", ["wanted-old", ...Array(160).fill("x".repeat(900_000)), "wanted-new"]);
  page = await app.open("/topics");
  // Only the first step is answered, so that the search is still running when it is stopped.
  await page.route("**/records/search", (route) =>
    route.request().postDataJSON().rest ? undefined : route.continue(),
  );
  await page.goto("/records?topic=archive&filter=wanted&record=0-161");
  await page.getByRole("progressbar").waitFor();
  await check("searching");
  await Promise.all([page.waitForEvent("requestfailed"), button("Stop search").click()]);
  await page.route("**/records/search", (route) => route.fulfill({ status: 502 }));
  await button("Scan further").click();
  await sees("Bad Gateway");
  await page.unrouteAll();
  await button("Scan further").click();
  await sees("2 shown · 162 of 162 offsets scanned");
  await page.goto("/records?topic=archive&filter=xxx");
  await button("Scan further").waitFor();
  await sees("100 shown");
});

test("lists the payloads of Connect's envelopes, and keeps columns in the address", async () => {
  const schema = {
    type: "struct",
    fields: Array.from({ length: 30 }, () => ({ type: "string", optional: true, field: "name" })),
  };
  const change = (name: string, id: number) =>
    JSON.stringify({ schema, payload: { before: null, after: { id, name }, source: { table: "users" }, op: "c" } });
  await fill("shop.users", ["Ann", "王小明", "<b>Bob</b>"].map(change));
  page = await app.open("/records?topic=shop.users");
  await sees(/^\{"before":null,"after":\{"id":0,"name":"Ann"/);
  await check("envelopes");
  await button("Columns").click();
  for (const field of ["op", "after.name"])
    await page.getByRole("checkbox", { name: `value.payload.${field}` }).check();
  await check("column-choice");
  const [request] = await Promise.all([page.waitForRequest("**/records/search"), button("Apply").click()]);
  expect(request.postDataJSON().rest).toEqual([{ partition: 0, from: 0, to: 3 }]);
  await cell("Ann").waitFor();
  await page.reload();
  await cell("<b>Bob</b>").waitFor();
  await check("columns");
  await page.getByLabel("Field conditions").fill("value.after.id=1");
  await sees("1 shown · 3 of 3");
  await button("Download").click();
  await page.getByRole("dialog").getByLabel("Format").selectOption("csv");
  const [download] = await Promise.all([
    page.waitForEvent("download"),
    page.getByRole("dialog").getByText("Download", { exact: true }).last().click(),
  ]);
  expect(await readFile(await download.path(), "utf8")).toMatch(
    /^\ufeffpartition,offset,timestamp,key,key_encoding,value.payload.op,value.payload.after.name\n0,1,"[^"]+ \+08:00",,null,c,王小明\n$/,
  );
  await page.goto("/records?topic=shop.users&columns=value.after.name");
  await button("Live tail").click();
  await sees("Waiting for records");
  await fill("shop.users", [change("Eve", 3)]);
  await cell("Eve").waitFor();
  await page.goto("/records?topic=shop.users&columns=name");
  await sees("invalid column 'name'");
  await button("Columns").waitFor();
});

test("shows a group in ZooKeeper with its members and lag, beside the brokers' group of that name", async () => {
  await fill("invoices", Array(20).fill("a"));
  const client = new ZooKeeperClient(app.admin.client.host, {
    connect: app.ready.zookeeper.join(),
    sessionTimeoutMs: 30_000,
  });
  client.start();
  onTestFinished(() => client.close());
  await writeConsumerZnodes(client, {
    "billing/ids/billing_app1-17-ab": "{}",
    "billing/owners/invoices/0": "billing_app1-17-ab-0",
    "billing/offsets/invoices/0": "3",
    "billing/offsets/invoices/7": "2",
    "billing/offsets/deleted/0": "9",
    "audit/offsets/invoices/0": "1",
  });
  page = await app.open("/groups?id=billing");
  await cell("17").waitFor();
  expect(await (await fetch(`${app.url}/api/groups`)).json()).toEqual({ groups: [] });
  await page.goto("/topics/invoices");
  await page.getByRole("tab", { name: "Groups" }).click();
  await cell("19").waitFor();

  await app.admin.groups.resetOffsets("billing", [{ topic: "invoices", partition: 0, offset: 15 }]);
  await page.goto("/groups");
  for (const lag of ["5", "17"]) await cell(lag).waitFor();
  await check("zookeeper-groups");
  await page.getByRole("table", { name: "Groups in ZooKeeper" }).getByRole("link", { name: "billing" }).click();
  await sees("invoices: 0");
  await cell("17").waitFor();
  expect(await button("Reset offsets").count()).toBe(0);
  await check("zookeeper-group");
});
