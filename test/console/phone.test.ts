import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { Consumer } from "../../src/kafka/client/consumer/consumer.ts";
import { TransactionalProducer } from "../../src/kafka/client/producer/transactional-producer.ts";
import { expectNoAxeViolations, switchThemeAndLanguage, useConsole } from "./harness.ts";
import { layoutProblems, textOffScreen } from "./text-layout.ts";

// Every page and dialog at 390 pixels, in both languages, with names that differ only at their ends.

const TOPIC = "company.checkout.payments.authorized.v2";
const GROUP = "checkout-payments-reconciliation-eu";
const USER = "checkout-payments-reconciliation-service";
const SCREENSHOTS = process.env["SCREENSHOTS"];

const app = useConsole(["--secure", "--nodes", "2", "--registry", "--registry-port", "0"]);
const token = () => readFileSync(app.ready.consoleTokenFile, "utf8").trim();

async function send(method: string, path: string, body: object) {
  const headers = { "content-type": "application/json", authorization: `Bearer ${token()}` };
  const response = await fetch(`${app.url}/api/${path}`, { method, headers, body: JSON.stringify(body) });
  expect({ status: response.status, body: await response.text() }).toMatchObject({ status: 200 });
}

beforeAll(async () => {
  const { admin } = app;
  await admin.cluster.createTopic({ name: TOPIC, assignment: [[1], [1], [1], [1]] });
  await admin.cluster.createTopic({
    name: "dlq.mails",
    partitions: 1,
    replicationFactor: 2,
    configs: new Map([["errors.deadletterqueue.group.enable", "true"]]),
  });
  const value = JSON.stringify({ id: 7, status: "paid", customer: { name: "王小明", city: "Hangzhou" } });
  const headers = [{ name: "traceparent", value: "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01" }];
  for (const partition of [0, 0, 1])
    await send("POST", `topics/${TOPIC}/records`, { partition, key: "c-7", value, headers });
  await admin.groups.resetOffsets(GROUP, [{ topic: TOPIC, partition: 0, offset: 0 }]);
  await admin.shareGroups.alterOffsets("mailers", [{ topic: TOPIC, partition: 0, startOffset: 0 }]);
  await send("POST", "group/settings", { group: "mailers", set: { "errors.deadletterqueue.topic.name": "dlq.mails" } });
  await send("POST", "users", { user: USER, password: "secret" });
  const resources = [
    { resourceType: "Topic", name: TOPIC },
    { resourceType: "Group", name: GROUP },
  ];
  await send("POST", "acls", { principal: USER, roles: ["producer", "consumer"], resources });
  await send("PATCH", "quotas", { entity: { user: USER, clientId: GROUP }, values: { producer_byte_rate: 1 << 20 } });
  const schema = JSON.stringify({ type: "record", name: "Payment", fields: [{ name: "id", type: "long" }] });
  await send("POST", "subject/versions", { subject: `${TOPIC}-value`, schemaType: "AVRO", schema });
});

async function look(page: Page, name: string) {
  await page.locator(".loading").first().waitFor({ state: "detached" });
  for (const language of ["en", "zh"]) {
    const problems = [...(await textOffScreen(page)), ...(await layoutProblems(page))];
    expect.soft(problems, `${name} in ${language}`).toEqual([]);
    if (SCREENSHOTS !== undefined) {
      const fullPage = (await page.getByRole("dialog").count()) === 0;
      await page.screenshot({
        path: join(SCREENSHOTS, `phone-${name.replace(/\W+/g, "-")}-${language}.png`),
        fullPage,
      });
    }
    await switchThemeAndLanguage(page);
  }
}

/** Looks at the page once it has the text, and then at the dialog of each button. */
async function visit(name: string, path: string, text: string, buttons: readonly string[] = []) {
  const page = await app.open(path);
  await page.setViewportSize({ width: 390, height: 844 });
  await page.getByLabel("Token").fill(token());
  await page.keyboard.press("Enter");
  await page.locator("#content").getByText(text).filter({ visible: true }).first().waitFor();
  await look(page, name);
  for (const button of buttons) {
    await page.getByRole("button", { name: button }).first().click();
    await page.getByRole("dialog").waitFor();
    await look(page, `${name} ${button.slice(0, 20)}`);
    await page.keyboard.press("Escape");
  }
  return page;
}

test.each([
  ["overview", "/", "Broker 1", ["Kill node 2", "Stop node 2", "Keyboard shortcuts"]],
  ["broker", "/brokers/1", `${TOPIC}-0`],
  ["broker settings", "/brokers/1?tab=settings&filter=log.cleaner", "log.cleaner.backoff.ms", ["Edit log.cleaner."]],
  ["zookeeper", `/zookeeper?path=/brokers/topics/${TOPIC}/partitions/0/state`, "leader_epoch"],
  ["znode children", "/zookeeper?path=/config/users", USER],
  ["topics", "/topics", TOPIC, ["Create topic"]],
  ["topic", `/topics/${TOPIC}`, "c-7", ["Add partitions", "Protect", "Purge", "Delete", "Most frequent keys"]],
  ["topic settings", `/topics/${TOPIC}?tab=settings`, "cleanup.policy", ["Edit delete.retention.ms"]],
  ["topic groups", `/topics/${TOPIC}?tab=groups`, GROUP],
  ["topic picker", "/records", TOPIC],
  ["records", `/records?topic=${TOPIC}&from=time&at=0`, "c-7", ["Produce", "Download", "Columns"]],
  ["record", `/records?topic=${TOPIC}&record=0-0&columns=value.id%0Avalue.status%0Avalue.customer`, "traceparent"],
  ["tail", `/records?topic=${TOPIC}&live=1`, "Waiting for records"],
  ["groups", "/groups", GROUP],
  ["group", `/groups?id=${GROUP}`, TOPIC, ["Delete"]],
  ["share group", "/groups?id=mailers", "share.auto.offset.reset", ["Run failed jobs again"]],
  ["schemas", "/schemas", TOPIC, ["Register a schema"]],
  ["subject", `/schemas?subject=${TOPIC}-value`, "Payment", ["New version", "Delete subject", "Set compatibility"]],
  ["users", "/users", USER, ["Create user", "Change the password", `Delete ${USER}`]],
  ["quotas", "/quotas", USER, ["Set quotas", "Edit quotas", "Remove quotas"]],
])("%s", async (name, path, text, buttons) => {
  await visit(name, path, text, buttons);
});

test("brokers, and the plan of a rebalance", async () => {
  const page = await visit("brokers", "/brokers", "Broker 2");
  await page.getByRole("button", { name: "Plan a rebalance" }).click();
  await page.getByRole("button", { name: "Start the rebalance" }).waitFor();
  await look(page, "rebalance");
});

test("ACLs", async () => {
  const page = await visit("acls", "/acls", TOPIC, ["Remove ACLs"]);
  await expectNoAxeViolations(page);
  await page.getByRole("button", { name: "Add ACLs" }).click();
  await page.getByRole("dialog").getByLabel("Principal").fill(USER);
  await page.getByRole("dialog").getByLabel("Topic").fill(TOPIC);
  await page.getByText("This adds").waitFor();
  await look(page, "acls add");
  await page.getByRole("radio", { name: "Choose operations" }).click();
  await look(page, "acls operations");
});

test("the dialogs that reset offsets and choose a schema file", async () => {
  const page = await visit("reset", `/groups?id=${GROUP}`, TOPIC);
  await page.getByRole("button", { name: `Reset ${TOPIC}-0` }).click();
  for (const [scenario, text] of [
    ["time", "New offset"],
    ["skip", "c-7"],
  ]) {
    await page.getByLabel("Reset to").selectOption(scenario);
    if (scenario === "skip") await page.getByLabel("Offset of the record").fill("0");
    await page.getByRole("dialog").getByText(text).filter({ visible: true }).first().waitFor();
    await look(page, `reset ${scenario}`);
  }
  await page.goto(`/records?topic=${TOPIC}`);
  await page.getByRole("button", { name: "More" }).click();
  await page.locator(".data-reading select").first().selectOption("ask");
  await look(page, "schema file");
});

test("a group's members, and an open transaction", async () => {
  const consumer = new Consumer(app.admin.client, {
    source: {
      kind: "group",
      groupId: "busy",
      topics: [TOPIC],
      sessionTimeoutMs: 30_000,
      heartbeatMs: 1000,
      pollIntervalMsMax: 60_000,
    },
    reset: "earliest",
    readCommitted: true,
    fetchBytesMin: 1,
    fetchBytesMax: 1000,
    fetchWaitMs: 100,
    partitionBytesMax: 1000,
    metadataMaxAgeMs: 60_000,
  });
  onTestFinished(() => consumer.close());
  await consumer.poll(20_000);
  await visit("members", "/groups?id=busy", "never committed");

  const writer = new TransactionalProducer(app.admin.client, {
    codec: 0,
    lingerMs: 0,
    batchBytes: 1000,
    bufferBytes: 1000,
    recordBytesMax: 1000,
    retries: 100,
    retryBackoffMs: 100,
    requestTimeoutMs: 10_000,
    metadataTimeoutMs: 10_000,
    metadataMaxAgeMs: 60_000,
    transactionalId: USER,
    transactionTimeoutMs: 60_000,
  });
  await writer.init();
  await writer.begin();
  await writer.send({ topic: TOPIC, partition: 1, key: null, value: null, headers: [] });
  await visit("transactions", "/transactions", `${TOPIC}-1`, [`Abort ${USER}`]);
  await writer.abort();
});
