import { readFile } from "node:fs/promises";
import type { Page } from "playwright-core";
import { expect, onTestFinished, test } from "vitest";
import { copyProducer } from "../../src/admin/copy-producer.ts";
import { protectedAmong } from "../../src/admin/protection.ts";
import { expectAccessible, openPage, screenshot, switchThemeAndLanguage, useConsole } from "./harness.ts";

// The pages give the right answer while the console's responses are slow, or fail.

const app = useConsole(["--nodes", "3", "--registry", "--registry-port", "0"]);
const PHONE = { width: 390, height: 844 };
let page: Page;

const sees = (text: string | RegExp) => page.getByText(text).first().waitFor();
const button = (name: string) => page.getByRole("button", { name, exact: true });
const dialog = () => page.getByRole("dialog");
const submit = () => dialog().locator("[type=submit]");

async function look(name: string): Promise<void> {
  await screenshot(page, name);
  await expectAccessible(page);
}

async function fill(topic: string, records: readonly object[], partitions = 1): Promise<void> {
  await app.admin.cluster.createTopic({ name: topic, partitions, replicationFactor: 1 });
  const producer = copyProducer(app.admin.client, 30_000);
  const sent = records.map(({ value, ...rest }) =>
    producer.send({ topic, key: null, headers: [], value: Buffer.from(value), ...rest }),
  );
  await Promise.all(sent);
  await producer.close();
}

/** Holds the matching requests back until `release` is called. */
async function hold(url: string | RegExp) {
  const [reached, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  await page.route(url, async (route) => {
    reached.resolve();
    await released.promise;
    await route.fallback();
  });
  return { reached: reached.promise, release: () => released.resolve() };
}

test("a search of several steps lists and downloads the newest matches", async () => {
  // Partition 0 has the newer match behind more bytes than a step reads.
  const now = Date.now();
  const filler = Array.from({ length: 90 }, (_, n) => ({
    partition: 0,
    value: "x".repeat(900_000),
    timestamp: now + n,
  }));
  const matches = [
    { partition: 1, value: "wanted-older", timestamp: now - 2000 },
    { partition: 0, value: "wanted-newer", timestamp: now - 1000 },
  ];
  await fill("haystack", [...matches, ...filler], 2);
  page = await app.open("/records?topic=haystack&filter=wanted");
  await sees("2 shown · 92 of 92");
  expect(await page.getByRole("cell", { name: /wanted/ }).allTextContents()).toEqual(["wanted-newer", "wanted-older"]);
  await button("Download").click();
  await dialog().getByRole("spinbutton").fill("1");
  const [download] = await Promise.all([page.waitForEvent("download"), submit().click()]);
  expect(JSON.parse(await readFile(await download.path(), "utf8")).value).toBe("wanted-newer");
});

test("a topic's page has its newest records even if a step returns only one", async () => {
  await fill(
    "steps",
    ["a", "b", "c"].map((value) => ({ value: `record-${value}` })),
  );
  page = await app.open("/topics");
  await page.route("**/records/search", (route) =>
    route.continue({ postData: JSON.stringify({ ...route.request().postDataJSON(), limit: 1 }) }),
  );
  await page.goto("/topics/steps");
  await sees("record-c");
  expect(await page.getByRole("cell", { name: /^record-/ }).count()).toBe(3);
});

test("nothing runs on the records' form while it rejects a time", async () => {
  await fill("timed", [{ value: "first" }]);
  page = await app.open("/records?topic=timed&from=time&at=0");
  await sees("1 shown");
  await page.getByRole("textbox", { name: "Time" }).fill("yesterday at noon");
  await sees("Correct the marked field");
  for (const name of ["Download", "Live tail", "Produce"]) expect(await button(name).isDisabled()).toBe(true);
  expect(await page.getByRole("table").count()).toBe(0);
  await look("rejected-time");
  await page.getByRole("textbox", { name: "Time" }).fill("1h");
  await sees("1 shown");
  expect(await button("Download").isEnabled()).toBe(true);
  await page.getByLabel("Field conditions").fill("status");
  await sees("invalid filter");
  expect(await button("Download").isDisabled()).toBe(true);
});

test("a dialog that shows an error is not submitted, by its button or by Enter", async () => {
  page = await app.open("/schemas");
  await button("Register a schema").click();
  await dialog().getByRole("textbox", { name: "Subject" }).fill("checked-value");
  await dialog().getByRole("textbox", { name: "Schema" }).fill('"string"');
  await page.route("**/subject/check", (route) => route.fulfill({ json: { reasons: ["a field is missing"] } }));
  await button("Check compatibility").click();
  await sees("a field is missing");
  expect(await submit().isDisabled()).toBe(true);
  await dialog().getByRole("textbox", { name: "Subject" }).press("Enter");
  await dialog().getByRole("textbox", { name: "Subject" }).fill("corrected-value");
  await submit().click();
  await sees("Registered with id");
  expect(await (await page.request.get("/api/subjects")).json()).toEqual({ subjects: ["corrected-value"] });
});

test("registering a schema again says that nothing has changed", async () => {
  page = await app.open("/schemas");
  const data = { subject: "again-value", schemaType: "AVRO", schema: '"long"' };
  expect((await page.request.post("/api/subject/versions", { data })).status()).toBe(200);
  await page.goto("/schemas?subject=again-value");
  await button("New version").click();
  await submit().click();
  await sees("Nothing has changed: this schema is already version 1");
  await page.waitForURL(/version=1/);
  await sees("Version 1 · id");
  expect(await dialog().count()).toBe(0);
  await screenshot(page, "schema-unchanged");
});

test("protects a topic, marks it, and says so before a name is asked for", async () => {
  await fill("ledger", [{ value: "a" }]);
  page = await app.open("/topics/ledger");
  await page.route("**/topic-protection", (route) => route.fulfill({ json: { support: "ignored" } }), { times: 1 });
  await button("Protect").click();
  await sees("This cluster does not protect topics");
  expect(await submit().isDisabled()).toBe(true);
  await page.keyboard.press("Escape");
  await button("Protect").click();
  await look("protect");
  await submit().click();
  await page.locator(".page-header").getByText("Protected", { exact: true }).waitFor();
  expect(await protectedAmong(app.admin.cluster, ["ledger"])).toEqual(new Set(["ledger"]));
  await page.getByRole("link", { name: "Topics" }).first().click();
  await page.getByRole("row", { name: /ledger Protected/ }).waitFor();
  expect(await page.getByText("Protected", { exact: true }).count()).toBe(1);
  await look("protected-list");

  const protection = await hold("**/protection");
  await page.getByRole("link", { name: "ledger" }).click();
  await button("Delete").click();
  await dialog().getByRole("status").waitFor();
  expect(await dialog().getByRole("textbox").count()).toBe(0);
  protection.release();
  await sees("This topic is protected");
  await look("protected-delete");
  await page.keyboard.press("Escape");
  await button("Purge").click();
  await sees("This topic is protected");
  expect(await dialog().getByRole("textbox").count()).toBe(0);
  await page.keyboard.press("Escape");

  await button("Lift protection").click();
  await submit().click();
  await button("Protect").waitFor();
  expect(await protectedAmong(app.admin.cluster, ["ledger"])).toEqual(new Set());
});

test("a shorter retention waits for its preview, which tells what stays for now", async () => {
  await fill("aging", [{ value: "old", timestamp: Date.now() - 7_200_000 }, { value: "new" }]);
  page = await app.open("/topics/aging?tab=settings&q=retention.ms");
  await button("Edit retention.ms").click();
  await sees("This deletes no record now.");
  const harm = await hold(/\/harm\?/);
  await dialog().getByRole("textbox").fill("1h");
  await harm.reached;
  await sees("Finding out what this deletes");
  expect(await submit().isDisabled()).toBe(true);
  await look("retention-loading");
  harm.release();
  await sees("This deletes no record now. Records that go later, once a whole segment is beyond the limit: about 1.");
  await look("retention-later");
  await submit().click();
  await sees("3600000");
});

test("a blank at the end of pasted text changes no search", async () => {
  await fill("pasted", [{ value: "order-17" }, { value: "order-18" }]);
  page = await app.open("/records?topic=pasted");
  await sees("2 shown");
  await page.getByLabel("Filter", { exact: true }).fill("order-17\u00a0");
  await sees("1 shown");
  await page.goto("/zookeeper");
  await page.getByLabel("Go to a path").fill(" /brokers/topics/pasted ");
  await page.keyboard.press("Enter");
  await page.getByRole("region", { name: "Data" }).getByText("partitions").waitFor();
  await page.goto("/zookeeper?path=/brokers/topics&filter=pasted%20");
  await page.getByRole("group", { name: "Children" }).getByText("pasted").waitFor();
  await page.goto("/brokers/1?tab=settings&filter=log.cleaner.threads%20");
  await page.getByRole("cell", { name: "log.cleaner.threads" }).first().waitFor();
});

test("sign-in calls a token wrong only if the server does", async () => {
  page = await openPage(app.browser, app.url);
  const refusal = { status: 401, json: { error: { code: "ERR_TOKEN", message: "" } } };
  await page.route("**/api/session", (route) => route.fulfill(refusal));
  await page.route("**/api/sign-in", (route) => route.abort());
  await page.reload();
  await page.getByLabel("Token").fill("the-right-token-1234");
  await button("Sign in").click();
  await sees("The console's server does not respond");
  expect(await page.getByText("not this console's token").count()).toBe(0);
  await expectAccessible(page);
  await page.route("**/api/sign-in", (route) => route.fulfill(refusal));
  await button("Sign in").click();
  await sees("That is not this console's token.");
});

test.each([
  ["/topics", "**/api/topics"],
  ["/groups", "**/api/groups?*"],
  ["/", "**/api/session"],
])("an error stays on %s while the page tries again", async (path, url) => {
  page = await app.open("/quotas");
  await page.route(url, (route) => route.fulfill({ status: 502 }));
  await page.goto(path);
  await sees("Bad Gateway");
  const retry = await hold(url);
  await retry.reached;
  await page.evaluate("new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve)))");
  expect(await page.getByText("Bad Gateway").count()).toBe(1);
  retry.release();
});

test("a deleted topic has no buttons, after Back or if somebody else deletes it", async () => {
  for (const topic of ["mine", "theirs"]) await fill(topic, []);
  page = await app.open("/topics/mine");
  await button("Delete").click();
  await dialog().getByRole("textbox").fill("mine ");
  await submit().click();
  await button("Create topic").waitFor();
  const topic = await hold("**/api/topics/mine");
  await page.goBack();
  await topic.reached;
  await page.getByRole("heading", { name: "mine" }).waitFor();
  expect(await button("Delete").count()).toBe(0);
  topic.release();
  await sees("topic mine does not exist");
  expect(await button("Delete").count()).toBe(0);
  await look("deleted-topic");

  await page.goto("/topics/theirs");
  await button("Delete").waitFor();
  await app.admin.cluster.deleteTopics(["theirs"]);
  await sees("topic theirs does not exist");
  expect(await button("Delete").count()).toBe(0);
});

test("a phone shows the records, and a tapped znode's data, without scrolling", async () => {
  const isOnScreen = async (text: string | RegExp) => {
    const box = await page.locator("#content").getByText(text).filter({ visible: true }).first().boundingBox();
    return box !== null && box.y >= 0 && box.y + box.height <= PHONE.height;
  };
  await fill(
    "pocket",
    ["first", "second", "third"].map((value) => ({ value })),
  );
  page = await app.open("/records?topic=pocket&partition=0");
  await page.setViewportSize(PHONE);
  await sees("3 shown");
  expect(await isOnScreen("first")).toBe(true);
  await screenshot(page, "phone-folded");
  await button("More (1)").click();
  await page.getByLabel("Field conditions").fill("value=second");
  await sees("1 shown");
  await screenshot(page, "phone-unfolded");

  await page.goto("/zookeeper");
  const znode = await hold(/znode\?path=%2Fcontroller_epoch/);
  await page.getByRole("tree").getByText("controller_epoch").click();
  await znode.reached;
  znode.release();
  await page.getByRole("region", { name: "Data" }).waitFor();
  expect(await isOnScreen(/^Data · /)).toBe(true);
});

test("a Chinese page says in Chinese why the cluster refuses", async () => {
  await fill("taken", []);
  page = await openPage(app.browser, `${app.url}/topics`, "zh-CN");
  await button("创建主题").click();
  await dialog().getByRole("textbox").first().fill("taken");
  await submit().click();
  await dialog().getByRole("alert").getByText("已有同名主题").waitFor();
  await look("refusal");
});

test("a frozen node is to be killed, and a stopped one to be started", async () => {
  page = await app.open("/");
  const { nodes } = await (await page.request.get("/api/overview")).json();
  const { id, pid } = nodes.at(-1).local;
  process.kill(pid, "SIGSTOP");
  onTestFinished(() => page.request.post(`${app.url}/api/nodes/${id}/kill`, { data: {} }).then(() => undefined));
  const findings = page.locator(".findings");
  await findings.getByText(`Node ${id} runs, but does not respond`).first().waitFor({ timeout: 40_000 });
  // The node's session has ended by now.
  await findings
    .getByText(/under-replicated|without a leader/)
    .first()
    .waitFor({ timeout: 40_000 });
  expect(await findings.textContent()).not.toMatch(/Start /);
  await look("frozen-node");
  await switchThemeAndLanguage(page);
  await findings.getByText(`节点 ${id} 仍在运行`).first().waitFor();
  expect(await findings.locator("[lang=en]").filter({ visible: true }).count()).toBe(0);
  await switchThemeAndLanguage(page);
  await button(`Kill node ${id}`).click();
  await submit().click();
  await findings.getByText(`Start node ${id} in the picture above.`).first().waitFor();
});
