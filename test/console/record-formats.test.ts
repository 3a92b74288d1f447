import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { beforeAll, expect, test } from "vitest";
import { ODRADEK } from "../support/clusters/local-cluster.ts";
import { run } from "../support/harness/processes.ts";
import { expectAccessible, screenshot, useConsole } from "./harness.ts";

// What the pages show goes back into the forms and the commands. The browser's zone is Asia/Shanghai.

const app = useConsole(["--nodes", "1", "--registry", "--registry-port", "0"]);
const FILES = {
  "visit.avsc":
    '{"type":"record","name":"Visit","fields":[{"name":"at","type":{"type":"long","logicalType":"timestamp-millis"}}]}',
  "shop/money.proto": 'syntax = "proto3"; message Money { int32 cents = 1; }',
  "shop/pay.proto": 'syntax = "proto3"; import "shop/money.proto"; message Other {} message Pay { Money sum = 1; }',
};
const HEADERS = [
  { key: "url", value: "http://x/?a=1" },
  { key: "a=b", value: "two\r\nlines" },
  { key: "none", value: null },
  { key: "bytes", value: { base64: "/w==" } },
];

let page: Page;
const dialog = () => page.getByRole("dialog");
const box = (name: string) => page.getByRole("textbox", { name, exact: true });
const press = (name: string) => page.getByRole("button", { name, exact: true }).last().click();
const text = (shown: string | RegExp) => page.getByText(shown).first();

async function odradek(words: string, input = "", ...more: string[]) {
  const result = await run(process.execPath, [ODRADEK, ...words.split(" "), ...more, "--dir", app.directory], {
    input,
    cwd: app.directory,
  });
  if (result.code !== 0) throw new Error(`odradek ${words} exited with ${result.code}: ${result.stderr}`);
  return result;
}

const put = (topic, records) =>
  odradek(`produce ${topic} --json`, records.map((one) => JSON.stringify(one)).join("\n"));
const download = async (topic) => (await fetch(`${app.url}/api/topics/${topic}/records/download`)).text();

async function contents(topic: string) {
  const records = (await download(topic))
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line));
  return records.map(({ key, value, headers }) => ({ key, value, headers }));
}

async function confirm(name: string) {
  await dialog().getByRole("button", { name, exact: true }).click();
  await dialog().waitFor({ state: "detached" });
}

async function look(name: string) {
  await screenshot(page, name);
  await expectAccessible(page);
}

async function expectExactCopy(topic: string) {
  await press("Edit as new record");
  await look(`copy-${topic}`);
  await confirm("Produce");
  const [original, ...others] = await contents(topic);
  expect(others.at(-1)).toEqual(original);
}

beforeAll(async () => {
  mkdirSync(join(app.directory, "shop"));
  for (const [name, schema] of Object.entries(FILES)) writeFileSync(join(app.directory, name), schema);
  for (const name of ["counts", "visits", "pays", "odd", "copy", "signed", "timed"])
    await app.admin.cluster.createTopic({
      name,
      partitions: 1,
      replicationFactor: 1,
      configs: new Map([["retention.ms", "-1"]]),
    });
  await odradek("schemas register visits-value visit.avsc");
});

test("a guessed schema is marked, and the chosen format is remembered for its topic", async () => {
  await odradek("produce counts --key 25200129 --key-format long --value-format long", "7990000000");
  expect((await odradek("consume counts -e --print key")).stderr).toMatch(
    /by a guess: schema 1 .* --key-format long\n$/,
  );
  page = await app.open("/records?topic=counts&record=0-0");
  await text("This is a guess: schema 1").waitFor();
  await text("Eight bytes may be a Java Long").waitFor();
  await look("guess");
  for (const part of ["keys", "values"]) await page.getByLabel(`Read ${part} as`).selectOption("Long");
  await page.goto("/records?topic=odd");
  expect(await page.getByLabel("Read keys as").inputValue()).toBe("auto");
  await page.goto("/records?topic=counts&where=key>25200128");
  await text("7990000000").click();
  await expectExactCopy("counts");
});

test("the form starts with an example, takes a date, and keeps its contents", async () => {
  page = await app.open("/records?topic=visits");
  await press("Produce");
  await text("version 1 of visits-value").waitFor();
  expect(JSON.parse(await box("Value").inputValue())).toEqual({ at: "2026-01-31T12:00:00Z" });
  const entered = '{"at":"2020-12-31 21:30:05 +08:00"}';
  await box("Value").fill(entered);
  await confirm("Produce");
  await press("Produce");
  expect(await box("Value").inputValue()).toBe(entered);
  await confirm("Cancel");
  await text('{"at":"2020-12-31T13:30:05.000Z"}').click();
  await expectExactCopy("visits");
  const found = await odradek("consume visits -e -n 1 --filter value.at=2020-12-31T13:30:05.000Z");
  expect(found).toMatchObject({ stdout: '{"at":1609421405000}\n', stderr: "" });
});

test("produce warns once of plain text in a topic with a schema", async () => {
  expect((await odradek("produce visits --json", await download("visits"))).stderr).toBe("");
  expect((await odradek("produce visits", "a\nb")).stderr).toMatch(/^warning: .* --subject visits-value.*\n$/);
  expect((await odradek("produce visits --value-format text", "c")).stderr).toBe("");
});

test("a schema file comes from the browser, never from the server's disk", async () => {
  await odradek("produce pays --value-format shop/pay.proto:Pay", '{"sum":{"cents":250}}');
  const [pay, money] = ["pay", "money"].map((name) => join(app.directory, `shop/${name}.proto`));
  page = await app.open("/records?topic=pays");
  await page.getByLabel("Read values as").selectOption("Schema file…");
  await page.getByLabel("Schema files").setInputFiles(pay);
  await press("Use this schema");
  await text("the imported file shop/money.proto is missing").waitFor();
  await look("schema-file");
  await page.getByLabel("Schema files").setInputFiles([money, pay]);
  await box("Protobuf message").fill("Pay");
  await confirm("Use this schema");
  await page.reload();
  await text('{"sum":{"cents":250}}').click();
  await press("Live tail");
  await text("Waiting for records").waitFor();
  await expectExactCopy("pays");
  await page.getByRole("table").getByText('{"sum":{"cents":250}}').waitFor();

  const status = async (path, data) => (await page.request.post(`/api/${path}`, { data })).status();
  expect(await status("topics/pays/records/search", { valueFormat: money })).toBe(400);
  expect(await status("schema-files/check", { files: [{ name: pay, text: `import "${money}"; message M {}` }] })).toBe(
    422,
  );
});

test("any record and header survives the form and a download, and a template prints it as kcat does", async () => {
  await put("odd", [{ key: "", value: "a\r\nb", headers: HEADERS }, { key: "键", value: null }, { value: "last" }]);
  await odradek("produce copy --json", await download("odd"));
  expect((await download("copy")).replaceAll('"copy"', '"odd"')).toBe(await download("odd"));
  page = await app.open("/records?topic=odd&record=0-0");
  await expectExactCopy("odd");

  const template = String.raw`%t [%p] %o %T %k %K %s %S %R %h 100%% \x41 \x042 \\ \q é\t\r\n`;
  const kcat = await run("kcat", ["-b", app.ready.kafka.join(), "-Cqet", "odd", "-f", template]);
  expect((await odradek("consume odd -e -f", "", template)).stdout).toBe(kcat.stdout);
});

test("the form takes a header as consume prints it, and says how it splits an ambiguous line", async () => {
  const headers = [
    { key: "sig", value: "YWJjZA==" },
    { key: "url", value: "http://x/?a=1" },
    { key: "id", value: "7" },
  ];
  await put(
    "signed",
    headers.map((header) => ({ value: "v", headers: [header] })),
  );
  const printed = (await odradek("consume signed -e --print headers")).stdout;
  page = await app.open("/records?topic=signed&record=0-0");
  await press("Edit as new record");
  await box("Headers").fill(`${printed}app:id=7`);
  await text("Read as names: sig, url, app:id.").waitFor();
  await look("ambiguous-headers");
  await confirm("Produce");
  const records = await contents("signed");
  const originals = records.slice(0, -1).flatMap((record) => record.headers);
  expect(records.at(-1).headers).toEqual([...originals, { name: "app:id", value: "7" }]);
});

test("a time that is shown or printed means the same instant in every form and command", async () => {
  const atMs = 1609421405123;
  await put(
    "timed",
    ["early", "exact", "late"].map((value, index) => ({ value, timestamp: atMs + index - 1 })),
  );
  await app.admin.groups.resetOffsets("readers", [{ topic: "timed", partition: 0, offset: 3 }]);
  page = await app.open("/records?topic=timed");
  const shown = await page.getByRole("row").filter({ hasText: "exact" }).getByRole("cell").first().innerText();
  expect(shown).toBe("2020-12-31 21:30:05.123 +08:00");
  const printed = (await odradek("consume timed -n 1 --print timestamp --since", "", shown)).stdout.trim();
  expect(printed).toBe(`CreateTime:${atMs}`);

  const times = [shown, printed, String(atMs), new Date(atMs).toISOString(), "2020-12-31 13:30:05.123"];
  await page.getByLabel("Start from").selectOption("Time");
  for (const time of times) {
    await box("Time").fill("2999-01-01");
    await text("This time is in the future").waitFor();
    await box("Time").fill(time);
    await page.waitForURL(new RegExp(`at=${atMs}`));
  }
  await text("2 shown").waitFor();
  await text("A time without a zone is UTC").waitFor();
  await look("records-time");

  await page.goto("/groups?id=readers");
  await press("Reset offsets");
  await page.getByLabel("Reset to").selectOption("Time");
  for (const time of times) {
    await box("Time").fill("soon");
    await dialog().getByRole("button", { name: "Apply these offsets", disabled: true }).waitFor();
    await box("Time").fill(time);
    expect(await dialog().getByRole("table").locator("strong").innerText()).toBe("1");
  }
  await box("Time").fill("2999-01-01");
  await text("This time is in the future").waitFor();
  await look("reset-time");
});

test("the forms take a size as the pages show it", async () => {
  page = await app.open("/quotas?user=ann");
  await press("Set quotas");
  await box("Produce").fill("1048064");
  await confirm("Save");
  const shown = await page.getByTitle("1048064").innerText();
  await press("Edit quotas");
  await box("Fetch").fill(shown);
  await confirm("Save");
  await page.getByTitle("1048064").nth(1).waitFor();

  await page.goto("/topics");
  await press("Create topic");
  await box("Name").fill("sized");
  await box("Settings").fill(`retention.bytes=${shown.replace("/s", "")}`);
  await confirm("Create topic");
  expect((await odradek("topics describe sized")).stdout).toContain("1048064");
});

test("a copy keeps its record's schema in a topic with several", async () => {
  await odradek("topics create events --partitions 1");
  for (const name of ["value", "Cancelled"]) {
    const schema = { type: "record", name, fields: [{ name: "id", type: "int" }] };
    writeFileSync(join(app.directory, "event.avsc"), JSON.stringify(schema));
    await odradek(`schemas register events-${name} event.avsc`);
  }
  await odradek("produce events --subject events-Cancelled", '{"id":1}');
  page = await app.open("/records?topic=events&record=0-0");
  await expectExactCopy("events");
});
