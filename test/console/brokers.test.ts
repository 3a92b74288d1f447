import { expect, test } from "vitest";
import { alterReassignments } from "../../src/kafka/client/admin/reassignments.ts";
import { createTopic, evenly, produce } from "./cluster-fixtures.ts";
import { expectAccessible, screenshot, useConsole } from "./harness.ts";

const subject = useConsole();

const confirm = async (page, name) => {
  await page.getByRole("button", { name }).click();
  await page.getByRole("dialog").getByRole("button", { name }).click();
};
const leadersOf = async (topic) =>
  (await subject.admin.client.metadata([topic])).topics[0].partitions.map(({ leaderId }) => leaderId);

test("a preferred election returns a leader", async () => {
  // The controller's own election leaves a broker alone that leads nine tenths of its partitions.
  await createTopic(
    subject,
    "balanced",
    Array.from({ length: 10 }, () => [2]),
  );
  await createTopic(subject, "orders", evenly(1));
  await alterReassignments(subject.admin.client, [{ topic: "orders", partition: 0, replicas: [2, 1, 3] }], 10_000);
  const page = await subject.open("/brokers");
  await page.getByText("1 partition could return").waitFor();
  await confirm(page, "Elect preferred leaders");
  await page.getByText("Elected 1 preferred leader").waitFor();
  await expect.poll(() => leadersOf("orders"), { timeout: 20_000 }).toEqual([2]);
  await subject.admin.cluster.deleteTopics(["balanced"]);
});

test("a rebalance shows its plan, survives a reload, can be cancelled, and removes its throttle", async () => {
  await createTopic(subject, "skewed", [[1], [1], [1], [1], [1], [1]]);
  await produce(subject, "skewed", 40_000);
  const page = await subject.open("/brokers");
  await page
    .getByRole("row", { name: /Broker 1/ })
    .getByText("+133%")
    .waitFor();
  await page.getByRole("button", { name: "Plan a rebalance" }).click();
  await page
    .getByRole("table", { name: "Moves" })
    .getByText(/skewed-\d/)
    .first()
    .waitFor();
  await expectAccessible(page);
  await screenshot(page, "brokers-plan");
  await page.getByLabel("Throttle per broker").selectOption("64 KiB/s");
  await confirm(page, "Start the rebalance");
  await page.getByText("Moving replicas").waitFor();
  await page.reload();
  await page.getByRole("progressbar").waitFor();
  await screenshot(page, "brokers-moving");
  await confirm(page, "Cancel the moves");
  await page.getByText("Rebalance cancelled").waitFor();

  await page.getByRole("button", { name: "Plan a rebalance" }).click();
  await confirm(page, "Start the rebalance");
  await page.getByText("Rebalance finished").waitFor();
  expect(new Set(await leadersOf("skewed")).size).toBe(3);
  const throttles = async () => {
    const resource = { type: "topic", name: "skewed" } as const;
    const [{ entries }] = await subject.admin.cluster.describeConfigs([resource], { synonyms: false });
    return entries.filter(({ name, value }) => name.includes("throttled") && value !== "");
  };
  await expect.poll(throttles, { timeout: 20_000 }).toEqual([]);
});

test("a broker's page shows its log directories and changes a setting", async () => {
  const page = await subject.open("/brokers/2");
  await page.getByRole("table", { name: "Replicas" }).getByText("orders-0").waitFor();
  await expectAccessible(page);
  await screenshot(page, "broker");
  await page.getByRole("tab", { name: "Settings" }).click();
  await page.getByRole("table", { name: "Settings" }).waitFor();
  await screenshot(page, "broker-settings");
  await page.getByLabel("Filter settings").fill("log.retention.bytes");
  await page.getByRole("button", { name: "Edit log.retention.bytes" }).click();
  await page.getByRole("dialog").getByLabel("Value").fill("many");
  await page.keyboard.press("Enter");
  await page.getByRole("dialog").getByRole("alert").waitFor();
  await page.getByRole("dialog").getByLabel("Value").fill("123456789");
  await page.keyboard.press("Enter");
  await page.getByRole("row", { name: /123456789 \([\d.]+\sMi?B\) This broker/ }).waitFor();
  await expectAccessible(page);
  await page.goto("/brokers/9");
  await page.getByText("There is no broker 9").waitFor();
});
