import { afterAll, beforeAll, expect, test } from "vitest";
import { ZooKeeperClient } from "../../src/zookeeper/client/client.ts";
import { CreateFlag, OpCode } from "../../src/zookeeper/client/vocabulary.ts";
import { OPEN_ACL } from "../../src/zookeeper/client/operations.ts";
import { createTopic, evenly } from "./cluster-fixtures.ts";
import { expectAccessible, screenshot, useConsole } from "./harness.ts";

const subject = useConsole();
let client: ZooKeeperClient;

beforeAll(() => {
  const connect = subject.ready.zookeeper.join();
  client = new ZooKeeperClient(subject.admin.client.host, { connect, sessionTimeoutMs: 30_000 });
  client.start();
});
afterAll(() => client.close());

test("shows the members, and Kafka's znodes beside their meaning", async () => {
  await createTopic(subject, "orders", evenly(3));
  const page = await subject.open("/zookeeper?path=/brokers/topics/orders/partitions/1/state");
  const members = page.getByRole("table", { name: "Members" });
  await expect.poll(() => members.getByText("In sync").count(), { timeout: 20_000 }).toBe(3);
  await page.getByRole("heading", { name: "Leader and ISR" }).waitFor();
  const reading = page.getByRole("region", { name: "What it says" });
  expect(await reading.getByRole("link").first().getAttribute("href")).toBe("/brokers/2");
  expect(await page.getByRole("link", { name: "Topic orders" }).getAttribute("href")).toBe("/topics/orders");
  await page.getByRole("treeitem", { name: "state", selected: true }).waitFor();
  await expectAccessible(page);
  await screenshot(page, "zookeeper");

  await page.getByRole("tree").focus();
  for (const key of ["ArrowDown", "ArrowRight"]) await page.keyboard.press(key);
  await page.getByRole("treeitem", { name: "delete_topics" }).waitFor();
  for (const key of ["ArrowRight", "Enter"]) await page.keyboard.press(key);
  await page.getByRole("heading", { name: "Topics being deleted" }).waitFor();
});

test("names and data stay text, and binary data is shown in hex", async () => {
  const markup = "<script>document.title='run'</script><img src=x>";
  await client.create("/<img src=x>", Buffer.from(markup));
  await client.create("/binary", Buffer.from([0, 255, 65]));
  await client.create("/config/users/ann", Buffer.from('{"version":1,"config":{"a.password":"hunter2"}}'));
  const page = await subject.open("/zookeeper");
  await page.getByRole("treeitem", { name: "<img src=x>" }).click();
  await page.getByText(markup).waitFor();
  expect(await page.locator("main img, main script").count()).toBe(0);
  const goTo = async (path) => {
    await page.getByLabel("Go to a path").fill(path);
    await page.keyboard.press("Enter");
  };
  await goTo("binary/");
  await page.getByText(/00 ff 41 +\.\.A/).waitFor();
  await goTo("/config/users/ann");
  await page.getByText("Secrets are hidden.").waitFor();
  expect(await page.content()).not.toContain("hunter2");
  const config = { "reporter.api.key": "hunter2", "log.retention.ms": "5" };
  await client.create("/config/brokers/9", Buffer.from(JSON.stringify({ version: 1, config })));
  await goTo("/config/brokers/9");
  await page.getByText("reporter.api.key").first().waitFor();
  expect(await page.content()).not.toContain("hunter2");
  await screenshot(page, "zookeeper-hidden");
  await goTo("/missing");
  await page.getByText("znode /missing does not exist").waitFor();
});

test("a znode of 100,000 children is paged and filtered", async () => {
  await client.create("/many", null);
  const create = (n) => ({
    type: OpCode.create,
    record: {
      path: `/many/item-${String(n).padStart(6, "0")}`,
      data: null,
      acl: OPEN_ACL,
      flags: CreateFlag.persistent,
    },
  });
  for (let first = 0; first < 100_000; first += 5000)
    await client.multi(Array.from({ length: 5000 }, (_, n) => create(first + n)));
  const page = await subject.open("/zookeeper?path=/many");
  const list = page.getByRole("group", { name: "Children" });
  await list.getByText("item-000000").waitFor();
  await expectAccessible(page);
  await screenshot(page, "zookeeper-many");
  await list.evaluate((element) => element.scrollTo(0, element.scrollHeight));
  await list.getByText("item-099999").waitFor();
  expect(await list.getByRole("link").count()).toBeLessThan(40);
  await page.getByLabel("Filter children").fill("054321");
  await list.getByText("item-054321").click();
  await page.getByRole("navigation", { name: "Path" }).getByText("item-054321").waitFor();
});
