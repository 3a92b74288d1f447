import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { beforeAll, expect, test } from "vitest";
import { ODRADEK } from "../support/clusters/local-cluster.ts";
import { run } from "../support/harness/processes.ts";
import { avroContainer } from "../support/schemas/avro-container.ts";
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
  for (const time of times.slice(0, -1)) {
    await box("Time").fill("soon");
    await dialog().getByRole("button", { name: "Apply these offsets", disabled: true }).waitFor();
    await box("Time").fill(time);
    expect(await dialog().getByRole("table").locator("strong").innerText()).toBe("1");
  }
  await box("Time").fill("2999-01-01T00:00Z");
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

const binary = (hex) => ({ base64: Buffer.from(hex, "hex").toString("base64") });

test("text is shown with escapes and in its encoding, and is copied exactly", async () => {
  await odradek("topics create logs --partitions 1");
  const key = binary("123e4567e89b12d3a456426614174000");
  await put("logs", [
    { key, value: binary("d2d1b7a2bbf50a5c6e20") },
    { key, value: "\x1b[32mINFO\x1b[0m 1001\x01shipped" },
  ]);
  page = await app.open("/records?topic=logs");
  await page.getByLabel("Read keys as").selectOption("uuid");
  await page.getByLabel("Read values as").selectOption("text");
  await text(String.raw`\u001b[32mINFO\u001b[0m 1001\u0001shipped`).waitFor();
  await text("123e4567-e89b-12d3-a456-426614174000").waitFor();
  await look("escapes");
  await page.getByLabel("Read values as").selectOption("GBK");
  await text("已发货").click();
  await expectExactCopy("logs");

  const printed = await odradek("consume logs -e -n 1 --json --value-format gbk --filter value~发货");
  await odradek("produce logs --json --value-format gbk", printed.stdout);
  const records = await contents("logs");
  expect(records[3]).toEqual(records[0]);
});

test("fields that a schema lacks are named, and a copy keeps them or warns", async () => {
  await odradek("topics create sums --partitions 1");
  await put("sums", [{ value: binary("08051007") }]);
  page = await app.open("/records?topic=sums");
  await page.getByLabel("Read values as").selectOption("Schema file…");
  await page.getByLabel("Schema files").setInputFiles(join(app.directory, "shop/money.proto"));
  await confirm("Use this schema");
  await text("partial").click();
  await text("Money #2").waitFor();
  await look("unknown-fields");
  await expectExactCopy("sums");

  const printed = await odradek("consume sums -e --json --value-format shop/money.proto");
  expect(printed.stderr).toMatch(/^warning: .*Money #2.*--raw keeps them\n$/);
  const copied = await odradek("produce sums --json --value-format shop/money.proto", printed.stdout);
  expect(copied.stderr).toMatch(/^warning: a value is written without the fields .*\n$/);
});

test("an Avro schema may span files, and a compressed container is read and copied", async () => {
  const tour = join(app.directory, "tour.avsc");
  writeFileSync(tour, '{"type":"record","name":"Tour","fields":[{"name":"first","type":"Visit"}]}');
  await odradek("topics create tours --partitions 1");
  await put("tours", [
    { value: binary(avroContainer("string", [[1, Buffer.from("\x0cPrague")]], "snappy").toString("hex")) },
  ]);
  await odradek("produce tours --value-format tour.avsc", '{"first":{"at":0}}');
  expect((await odradek("consume tours -e --value-format tour.avsc")).stdout).toBe('"Prague"\n{"first":{"at":0}}\n');
  page = await app.open("/records?topic=tours&record=0-0");
  await page.getByLabel("Read values as").selectOption("Schema file…");
  await page.getByLabel("Schema files").setInputFiles([join(app.directory, "visit.avsc"), tour]);
  await confirm("Use this schema");
  await text('{"first":{"at":"1970').waitFor();
  await text("Stored as an Avro container").waitFor();
  await expectExactCopy("tours");
});

test("Avro that fits two framings is marked as a guess until one is chosen", async () => {
  const file = join(app.directory, "result.avsc");
  const fields = Object.entries({ code: "int", retries: "int", id: "string" }).map(([name, type]) => ({ name, type }));
  writeFileSync(file, JSON.stringify({ type: "record", name: "Result", fields }));
  await odradek("topics create results --partitions 1");
  await odradek(
    "produce results --value-format result.avsc",
    JSON.stringify({ code: 0, retries: 0, id: "00d76".padEnd(32, "0") }),
  );
  page = await app.open("/records?topic=results&record=0-0");
  await page.getByLabel("Read values as").selectOption("Schema file…");
  await page.getByLabel("Schema files").setInputFiles(file);
  await confirm("Use this schema");
  await text("fits the framings Registry and Plain").waitFor();
  await text(/^guess$/).waitFor();
  await expectAccessible(page);
  await screenshot(page, "two-framings");
  await expectExactCopy("results");
  await page.getByLabel("Framing of values").selectOption("Plain");
  await text('{"code":0,"retries":0').waitFor();
  await page.reload();
  await text('{"code":0,"retries":0').waitFor();
  expect(await page.getByText("guess").count()).toBe(0);
});

test.each([
  ["spring", "kafka_dlt-original-", binary("00000003"), binary("000000000000bc55"), "kafka_dlt-exception-stacktrace"],
  ["connect", "__connect.errors.", "3", "48213", "__connect.errors.exception.stacktrace"],
])(
  "a dead letter of %s links to its original, and has its whole trace",
  async (topic, prefix, partition, offset, name) => {
    const trace = `Listener failed\n${"\tat org.example.OrderListener.onMessage(OrderListener.java:27)\n".repeat(99)}Caused by: OutOfStock`;
    const place = Object.entries({ topic: "orders", partition, offset }).map(([key, value]) => ({
      key: prefix + key,
      value,
    }));
    await odradek(`topics create ${topic} --partitions 1`);
    await put(topic, [{ value: "{}", headers: [...place, { key: name, value: trace }] }]);
    page = await app.open(`/records?topic=${topic}&record=0-0`);
    expect(await page.getByRole("group", { name }).textContent()).toBe(trace);
    await text(/^48213$/).waitFor();
    expect(await text("Original record: orders-3, offset 48213").getAttribute("href")).toMatch(
      /topic=orders.*record=3-48213/,
    );
    await look(`dead-letter-${topic}`);
    const printed = await odradek(`consume ${topic} -e --print origin,value --filter header.${prefix}offset=48213`);
    expect(printed.stdout).toBe("Origin:orders-3@48213\t{}\n");
  },
);

test("a column keeps its width when its widest row scrolls out of view", async () => {
  await odradek("topics create uneven --partitions 1");
  const records = Array.from({ length: 100 }, (_, at) => ({ key: at % 99 === 0 ? "k".repeat(50) : "k", value: "v" }));
  await put("uneven", records);
  page = await app.open("/records?topic=uneven");
  const longKey = page.getByText(records[0].key);
  const widths = () => page.getByRole("columnheader").evaluateAll((all) => all.map((one) => one.clientWidth));
  await longKey.waitFor();
  await page.evaluate(async () => void (await document.fonts.ready));
  const atTop = await widths();
  await page.getByRole("table").evaluate((table) => (table.scrollTop = 1000));
  await longKey.waitFor({ state: "detached" });
  expect(await widths()).toEqual(atTop);
});
