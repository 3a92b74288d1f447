import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { odradek } from "../support/clusters/local-cluster.ts";
import { createTopic, evenly, produce } from "./cluster-fixtures.ts";
import { expectAccessible, expectFailoverInTimeline, screenshot, useConsole } from "./harness.ts";

const subject = useConsole();

test("a node is killed, its leaders move, and it comes back", async () => {
  for (const [topic, partitions] of Object.entries({ orders: 18, payments: 12, clicks: 12 }))
    await createTopic(subject, topic, evenly(partitions));
  const page = await subject.open("/");
  const node = (id) => page.getByRole("region", { name: `Node ${id}` });
  const verdict = (text) => page.getByRole("status").getByText(text, { exact: true }).waitFor();
  await verdict("Healthy");
  await page.getByText("No problems found").or(page.locator(".findings")).waitFor();
  expect(await page.getByRole("region", { name: "Backups" }).count()).toBe(0);
  await node(1).getByRole("img", { name: "Leads 14 of its 42 partitions" }).waitFor();
  expect(await page.locator(".node-member").getByText("Leader", { exact: true }).count()).toBe(1);

  const done = new AbortController();
  onTestFinished(() => done.abort());
  const producing = (async () => {
    while (!done.signal.aborted) await produce(subject, "orders", 2000, 2000);
  })();
  await page.getByText(/^[1-9][\d.]*K?\/s$/).waitFor();
  await expectAccessible(page);
  await screenshot(page, "overview");

  const victim = (await subject.admin.cluster.cluster()).controllerId;
  await node(victim).getByText("Controller").waitFor();
  await page.getByRole("button", { name: `Kill node ${victim}` }).click();
  await page.getByRole("dialog").getByRole("button", { name: "Kill" }).click();
  const timeline = page.getByRole("list", { name: "Timeline" });
  await expectFailoverInTimeline(page, victim);
  await timeline.getByText(/became the controller/).waitFor();
  await verdict("Degraded");
  await verdict(
    `Broker ${victim} is down. ZooKeeper member ${victim} is not serving. ` +
      "42 partitions are under-replicated. Every partition still has a leader.",
  );
  await node(victim).getByRole("img", { name: "Leads 0 of its 42 partitions" }).waitFor();
  expect(await page.locator(".squares [data-role=leader]").count()).toBe(42);
  await page.locator(".findings").getByText(`Broker ${victim} is down.`).waitFor();
  await expectAccessible(page);
  await screenshot(page, "overview-failover");
  done.abort();
  await producing;

  await page.getByRole("button", { name: `Start node ${victim}` }).click();
  await timeline.getByText("The cluster is healthy again").waitFor();
  await timeline
    .getByText(new RegExp(`Broker ${victim} joined the ISR`))
    .first()
    .waitFor();
});

test("the page shows the age of the backup, and that its remote copy is overdue", async () => {
  const backUp = (...flags) =>
    odradek(["backup", join(subject.directory, "backup"), "--dir", subject.directory, ...flags]);
  const yesterday = { expected_since: new Date(Date.now() - 86_400_000) };
  const record = JSON.stringify({ version: 1, max_age_ms: 1, local: yesterday, remote: yesterday });
  expect(await odradek(["zk", "--dir", subject.directory, "create", "/brokers/backup", record])).toMatchObject({
    code: 0,
  });
  expect(await backUp("--max-age", "3h", "--remote", "/dev/null/remote")).toMatchObject({ code: 1 });
  // A change of the cluster renews the findings at once.
  await createTopic(subject, "new", evenly(1));

  const page = await subject.open("/");
  const backups = page.getByRole("region", { name: "Backups" });
  await backups.getByText("Allowed age: 3 hr").waitFor();
  expect(await backups.locator(".row").allTextContents()).toEqual([
    expect.stringMatching(/^Last complete backup(now|.* ago)$/),
    "Remote copyNone yetOverdue",
    expect.stringMatching(/^Last cut with whole transactions(now|.* ago)$/),
  ]);
  await page.locator(".findings").getByText("There is no complete remote copy").waitFor();
  await page.getByText("Healthy", { exact: true }).waitFor();
  await expectAccessible(page);
  await screenshot(page, "overview-backups");
});

test("the banner and the topic's badge say first that writes fail", async () => {
  await createTopic(subject, "logs", [[1, 2]], { "min.insync.replicas": "2" });
  const page = await subject.open("/");
  await page.getByRole("button", { name: "Kill node 2" }).click();
  await page.getByRole("dialog").getByRole("button", { name: "Kill" }).click();
  const banner = page
    .getByRole("status")
    .getByText(/^Writes with acks=all fail on 1 partition of logs\. Broker 2 is down/);
  expect(await banner.textContent()).not.toContain("still has a leader");
  for (const path of ["/topics", "/topics/logs"])
    await (await subject.open(path)).getByText("1 refusing acks=all writes").waitFor();
  await page.bringToFront();
  await page.getByRole("button", { name: "Start node 2" }).click();
  await page.getByText("Healthy", { exact: true }).waitFor({ timeout: 40_000 });
});

test("the page stays usable while every node is down", async () => {
  const page = await subject.open("/");
  for (const id of [1, 2, 3]) {
    await page.getByRole("button", { name: `Kill node ${id}` }).click();
    await page.getByRole("dialog").getByRole("button", { name: "Kill" }).click();
    await page.getByRole("button", { name: `Start node ${id}` }).waitFor();
  }
  await page.getByText("Unreachable", { exact: true }).waitFor();
  await screenshot(page, "overview-down");
  for (const id of [1, 2, 3]) await page.getByRole("button", { name: `Start node ${id}` }).click();
  await page.getByText("Healthy", { exact: true }).waitFor({ timeout: 40_000 });
});
