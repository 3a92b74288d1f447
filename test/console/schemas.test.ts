import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { freePlace, ODRADEK, up } from "../support/clusters/local-cluster.ts";
import { run, type Finished } from "../support/harness/processes.ts";
import { expectAccessible, screenshot, useConsole } from "./harness.ts";

// The commands and the pages share a cluster with a registry.

const app = useConsole(["--nodes", "1", "--registry", "--registry-port", "0"]);
const odradek = (words: string, input: string | Buffer = ""): Promise<Finished> =>
  run(process.execPath, [ODRADEK, ...words.split(" "), "--dir", app.directory], { input, cwd: app.directory });

const order = (...more: object[]): string =>
  JSON.stringify({
    type: "record",
    name: "Order",
    fields: [
      { name: "id", type: "long" },
      { name: "total", type: { type: "bytes", logicalType: "decimal", precision: 22, scale: 2 } },
      ...more,
    ],
  });
const FILES = {
  "order-1.avsc": order(),
  "order-2.avsc": order({ name: "note", type: ["null", "string"], default: null }),
  "order-bad.avsc": order({ name: "region", type: "string" }),
  "money.proto": 'syntax = "proto3"; message Money { int64 cents = 1; }',
  "payment.proto": 'syntax = "proto3"; import "money.proto"; message Payment { Money amount = 1; }',
  "user.json": '\ufeff{"$schema": "http://json-schema.org/draft-07/schema#",\r\n"required": ["id"]}',
};
const LINES = {
  "orders-value": '{"id":9223372036854775807,"total":"12345678901234567890.10","note":"<b>gift</b>"}',
  "payments-value": '{"amount":{"cents":"9007199254740993"}}',
  "users/value": '{"id":18446744073709551615}',
};

async function succeeds(words: string, input: string | Buffer = ""): Promise<string> {
  const { code, stdout, stderr } = await odradek(words, input);
  if (code !== 0) throw new Error(`odradek ${words} exited with ${code}: ${stderr}`);
  return stdout;
}

beforeAll(async () => {
  for (const [name, text] of Object.entries(FILES)) writeFileSync(join(app.directory, name), text);
  for (const words of [
    "orders-value order-1.avsc",
    "orders-value order-2.avsc",
    "money money.proto",
    "payments-value payment.proto --reference money.proto=money:1",
    "users/value user.json",
  ])
    await succeeds(`schemas register ${words}`);
  await app.admin.cluster.createTopic({ name: "events", partitions: 1, replicationFactor: 1 });
  for (const [subject, line] of Object.entries(LINES))
    await succeeds(`produce events --subject ${subject}`, `\ufeff${line}\r\n\r\n`);
  await succeeds("produce events", Buffer.from("\0\0\0\x03\x09x\nplain\n"));
});

test("the commands list, show and check schemas", async () => {
  expect(await succeeds("schemas list")).toMatch(/^orders-value +AVRO +2 +2$/m);
  expect(await succeeds("schemas show orders-value 1")).toBe(`${order()}\n`);
  const refused = await odradek("schemas check orders-value order-bad.avsc");
  expect([refused.code, refused.stdout]).toEqual([
    1,
    expect.stringContaining("READER_FIELD_MISSING_DEFAULT_VALUE at /region"),
  ]);
  expect(await succeeds("schemas check new order-1.avsc")).toContain("is compatible");
});

test("consume prints what produce encoded, and other records as bytes", async () => {
  const lines = (await succeeds("consume events --from-beginning --max 5")).trimEnd().split("\n");
  expect(lines).toEqual([
    ...Object.values(LINES),
    expect.stringMatching(/^\{"base64":"AAAAAwl4","schemaId":777,"error":".*not found/i),
    "plain",
  ]);
  expect(await succeeds("consume events --from-beginning --max 1 --json")).toContain(
    `"value":{"schemaId":2,"json":${LINES["orders-value"]}}`,
  );
  const refused = await odradek("produce events --subject orders-value", '{"id":1,"total":"0.001"}\n');
  expect([refused.code, refused.stderr]).toEqual([
    1,
    expect.stringContaining("line 1 does not fit version 2 of orders-value: /total"),
  ]);
});

test("with --raw, a filter sees the decoded record and the output has its bytes", async () => {
  const first = "consume events --to-end --max 1 --json --raw";
  expect(await succeeds(`${first} --filter value.total!=null`)).toBe(await succeeds(first));
});

test("the Schemas page compares versions, and checks a schema before registering it", async () => {
  const page = await app.open("/schemas");
  const press = (name: string) => page.getByRole("button", { name, exact: true }).click();
  const look = async (name: string): Promise<void> => {
    await screenshot(page, name);
    await expectAccessible(page);
  };
  await page.getByText("JSON Schema").waitFor();
  await look("schemas");
  await page.getByRole("link", { name: "orders-value" }).click();
  await page.getByLabel("Compare with").selectOption("1");
  await page.locator("ins", { hasText: '"note"' }).waitFor();
  await look("schema-diff");
  await press("New version");
  const text = page.getByRole("dialog").getByLabel("Schema", { exact: true });
  await text.fill(FILES["order-bad.avsc"]);
  await press("Check compatibility");
  await page.getByText("READER_FIELD_MISSING_DEFAULT_VALUE").waitFor();
  await look("schema-check");
  await text.fill(order({ name: "region", type: "string", default: "" }));
  await press("Check compatibility");
  await page.getByText("this schema can be registered").waitFor();
  await press("Register");
  await page.getByRole("heading", { name: "Version 3" }).waitFor();
});

test("the Records page decodes and filters records", async () => {
  const page = await app.open("/records?topic=events");
  await page.getByText(LINES["payments-value"]).waitFor();
  await page.getByText("00 00 00 03 09 78").click();
  await page.getByText("Could not be decoded with schema 777").waitFor();
  await screenshot(page, "records-undecoded");
  await page.getByText(LINES["orders-value"]).click();
  await page.getByText("Avro, schema 2").waitFor();
  await screenshot(page, "records-decoded");
  await expectAccessible(page);
  const found = await page.request.post("/api/topics/events/records/search", { data: { filter: '"cents":"9007' } });
  expect(await found.json()).toMatchObject({ records: [{ offset: 1, value: { schema: { type: "PROTOBUF" } } }] });
});

test("in a secure cluster, the commands log in as the administrator unless another login is given", async () => {
  const place = await freePlace();
  const flags = [...place.flags, "--nodes", "1", "--secure", "--no-console", "--registry-port", "0"];
  const running = await up({ ...place, flags });
  onTestFinished(async () => {
    running.process.child.kill("SIGTERM");
    await running.process.ended();
    place.remove();
  });
  const register = [ODRADEK, "schemas", "register", "a", join(app.directory, "order-1.avsc"), "--dir", place.directory];
  expect(await run(process.execPath, register)).toMatchObject({ code: 0 });
  const env = { ...process.env, ODRADEK_REGISTRY_LOGIN: "admin:wrong" };
  expect((await run(process.execPath, register, { env })).stderr).toContain("needs a valid login");
});
