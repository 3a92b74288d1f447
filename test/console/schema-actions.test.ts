import { readFileSync } from "node:fs";
import type { Page } from "playwright-core";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { sendHttp } from "../../src/host/real/http/http-request.ts";
import { RegistryClient } from "../../src/schemas/client.ts";
import { odradek, ODRADEK } from "../support/clusters/local-cluster.ts";
import { eventually, freePort, ServerProcess } from "../support/harness/processes.ts";
import { expectAccessible, openPage, screenshot, useConsole } from "./harness.ts";

const registryPort = await freePort();
const registryUrl = `http://localhost:${registryPort}`;
const registry = new RegistryClient({ url: registryUrl }, sendHttp);
const app = useConsole(["--nodes", "1", "--registry", "--registry-port", String(registryPort)]);

const MARKUP = "<img src=x onerror=alert(1)>";
const order = (...optional: string[]) =>
  JSON.stringify({
    type: "record",
    name: "Order",
    fields: [{ name: "id", type: "long" }, ...optional.map((name) => ({ name, type: "string", default: "" }))],
  });

let page: Page;
const dialog = () => page.getByRole("dialog");
const box = (name: string) => page.getByRole("textbox", { name, exact: true });
const press = (name: string) => page.getByRole("button", { name, exact: true }).last().click();
const sees = (text: string | RegExp) => page.getByText(text).first().waitFor();
const chooseText = () => page.getByRole("radiogroup", { name: "Format of Value" }).getByText("Text").click();
const register = (subject, schema, schemaType = "AVRO", references = []) =>
  registry.register(subject, { schemaType, schema, references });
const createTopic = (name) => app.admin.cluster.createTopic({ name, partitions: 1, replicationFactor: 1 });

async function confirm(name: string) {
  await dialog().getByRole("button", { name, exact: true }).click();
  await dialog().waitFor({ state: "detached" });
}

async function look(name: string) {
  await screenshot(page, name);
  await expectAccessible(page);
}

async function problemOf(name: string) {
  const note = await box(name).and(page.locator("[aria-invalid=true]")).getAttribute("aria-describedby");
  return page.locator(`[id="${note}"]`).textContent();
}

async function post(path: string, body: object) {
  const request = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
  const response = await fetch(`${app.url}/api/topics/${path}`, request);
  return { status: response.status, ...(await response.json()) };
}

const stored = async (topic: string) => (await post(`${topic}/records/search`, { from: "oldest" })).records;

async function otherConsole(path: string, ...flags: string[]) {
  const server = new ServerProcess(ODRADEK, [
    "console",
    "--bootstrap",
    app.ready.kafka.join(),
    "--port",
    "0",
    ...flags,
  ]);
  onTestFinished(async () => void (await server.stop()));
  const url = () => /console (http:\S+)\n/.exec(server.output)?.[1];
  await eventually("the console listens", () => url() !== undefined);
  return openPage(app.browser, url() + path);
}

beforeAll(async () => {
  await createTopic("sales");
  await register("sales-value", order("status"));
  for (const [id, status] of ["paid", "open", "paid"].entries()) {
    const headers = [{ name: "source", value: id === 0 ? "web" : "shop" }];
    await post("sales/records", { value: { json: JSON.stringify({ id, status }) }, headers });
  }
});

test.each([
  ["AVRO", order()],
  ["PROTOBUF", 'syntax = "proto3"; message Order { int64 id = 1; }'],
  ["JSON", '{"type":"object","properties":{"id":{"type":"integer"}}}'],
])("the Produce form validates and encodes with the topic's %s subjects", async (type, schema) => {
  const topic = type.toLowerCase();
  await createTopic(topic);
  await register(`${topic}-key`, schema, type);
  const id = await register(`${topic}-value`, schema, type);
  page = await app.open(`/records?topic=${topic}`);
  await press("Produce");
  await sees(`version 1 of ${topic}-value`);
  await box("Key").fill('{"id":1.5}');
  await box("Value").fill(JSON.stringify({ id: MARKUP }));
  await press("Produce");
  expect(await problemOf("Key")).toMatch(/^\/id: /);
  expect(await problemOf("Value")).toMatch(/^\/id: /);
  expect(await dialog().locator("img").count()).toBe(0);
  await look(`produce-${topic}`);

  await box("Key").fill('{"id":7}');
  await box("Value").fill('{\n  "id": 9007199254740993\n}');
  await confirm("Produce");
  expect(await stored(topic)).toMatchObject([{ key: { schema: { id, type } }, value: { schema: { id, type } } }]);
  const { stdout } = await odradek(["consume", topic, "--from-beginning", "--max", "1", "--dir", app.directory]);
  expect(stdout).toMatch(/\{"id":"?9007199254740993"?\}/);
});

test("the form notices a new subject, takes a message's name, and writes text only on request", async () => {
  await createTopic("late");
  page = await app.open("/records?topic=late");
  await press("Produce");
  await box("Value").fill("before");
  await confirm("Produce");

  await register("late-value", 'syntax = "proto3"; message A { bool a = 1; } message B { bool b = 1; }', "PROTOBUF");
  await press("Produce");
  await box("Value").fill('{"b":true}');
  await box("Protobuf message").fill("C");
  await press("Produce");
  await sees("the schema has no message C");
  await box("Protobuf message").fill("B");
  await confirm("Produce");

  await press("Produce");
  await box("Value").fill("on purpose");
  await chooseText();
  await sees("Consumers that expect the schema of late-value may fail");
  await confirm("Produce");
  await post("late/records", { value: "from a script" });
  expect(await stored("late")).toMatchObject([
    { value: { data: "before" } },
    { key: null, value: { schema: { json: { data: '{"b":true}' } } } },
    { value: { data: "on purpose" } },
    { value: { data: "from a script" } },
  ]);
  expect(await post("late/records", { value: { json: "{" } })).toMatchObject({
    status: 422,
    error: { code: "ERR_SCHEMA_DATA", fields: { value: expect.any(String) } },
  });
});

test.each([
  ["unreachable", async () => `http://127.0.0.1:${await freePort()}`],
  ["misspelt", async () => `${registryUrl}/wrong`],
])("if the registry's URL is %s, the form and the field filters say so", async (topic, url) => {
  await createTopic(topic);
  await register(`${topic}-value`, order());
  page = await otherConsole(`/records?topic=${topic}`, "--registry", await url());
  await press("Produce");
  await sees("could not be looked up");
  await box("Value").fill('{"id":1}');
  await press("Produce");
  await dialog().getByRole("alert").waitFor();
  await look(`produce-${topic}`);
  expect(await stored(topic)).toEqual([]);
  await chooseText();
  await confirm("Produce");
  expect(await stored(topic)).toMatchObject([{ value: { data: '{"id":1}' } }]);

  await page.goto("/records?topic=sales&where=value.id=1");
  await sees("Some records could not be decoded");
});

test("field filters apply to a page, a download and a tail", async () => {
  page = await app.open("/records?topic=sales");
  await box("Field conditions").fill(MARKUP);
  await sees(`invalid filter '${MARKUP}'`);
  await box("Field conditions").fill("value.status=paid");
  await sees("2 shown");
  await box("Field conditions").fill("value.status=paid\nheader.source!=web\n");
  await page.reload();
  await sees("1 shown");
  await sees('{"id":2,"status":"paid"}');
  await look("records-where");

  await press("Download");
  const [download] = await Promise.all([page.waitForEvent("download"), confirm("Download")]);
  expect(JSON.parse(readFileSync(await download.path(), "utf8"))).toMatchObject({ offset: 2 });

  await page.goto("/records?topic=sales&live=1&where=value.id>10");
  await sees("Waiting for records");
  for (const id of [9, 11]) await post("sales/records", { value: { json: JSON.stringify({ id }) } });
  await sees('"id":11');
  expect(await page.getByText('"id":9').count()).toBe(0);
});

test("sets the compatibility of the registry and of a subject", async () => {
  const setLevel = async (level: string) => {
    await press("Set compatibility");
    await dialog().getByLabel("Level").selectOption(level);
    await look("schema-level");
    await confirm("Save");
  };
  page = await app.open("/schemas");
  await setLevel("FULL");
  await page.getByRole("link", { name: "sales-value" }).click();
  await sees("FULL (inherited)");
  await setLevel("NONE");
  await sees(/^NONE$/);
  expect([await registry.level(), await registry.ownLevel("sales-value")]).toEqual(["FULL", "NONE"]);
  await setLevel("Inherit the default");
  await sees("FULL (inherited)");
});

test("deletes a version softly and a subject permanently, unless another schema refers to it", async () => {
  const subject = `a/../${MARKUP}`;
  await register(subject, order("a"));
  const id = await register(subject, order("a", "b"));
  await register("list", '{"type":"array","items":"Order"}', "AVRO", [{ name: "Order", subject, version: 1 }]);
  page = await app.open(`/schemas?subject=${encodeURIComponent(subject)}`);
  await press("Delete version");
  await confirm("Delete version");
  await page.getByRole("heading", { name: "Version 1" }).waitFor();
  expect(await registry.versions(subject)).toEqual([1]);
  expect(await registry.byId(id)).toMatchObject({ schema: order("a", "b") });

  await press("Delete subject");
  await dialog().getByLabel("Delete permanently").check();
  expect(await dialog().getByRole("button", { name: "Delete subject" }).isDisabled()).toBe(true);
  await dialog().getByRole("textbox").fill(subject);
  await press("Delete subject");
  await dialog().getByRole("alert").getByText(/refer/i).waitFor();
  await look("schema-delete");
  await registry.deleteSubject("list", { permanent: true });
  await confirm("Delete subject");
  await page.waitForURL("**/schemas");
  await expect(registry.byId(id)).rejects.toMatchObject({ status: 404 });
});

test("a read-only console disables the schema actions", async () => {
  page = await otherConsole("/schemas?subject=sales-value", "--registry", registryUrl, "--read-only");
  for (const name of ["Set compatibility", "Delete version", "Delete subject"])
    expect(await page.getByRole("button", { name }).isDisabled()).toBe(true);
});
