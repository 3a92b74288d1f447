// @tier gate
import { expect, test } from "vitest";
import { expectAccessible, expectFailoverInTimeline, useConsole } from "./harness.ts";

const MARKUP = "<script>window.ran=1</script><img src=x onerror=window.ran=1>";
const subject = useConsole();

test("create a topic, produce, tail, reset a group, kill a node and see its leaders move", async () => {
  const { admin, url } = subject;
  const page = await subject.open("/topics");
  const dialog = page.getByRole("dialog");
  const press = (name: string) => page.getByRole("button", { name, exact: true }).first().click();
  const confirm = async (name: string) => {
    await dialog.getByRole("button", { name, exact: true }).click();
    await dialog.waitFor({ state: "detached" });
  };

  await press("Create topic");
  await dialog.getByLabel("Name").first().fill("orders");
  await confirm("Create topic");
  await page.waitForURL("**/topics/orders");

  await page.goto("/records?topic=orders&live=1");
  await page.getByText("Waiting for records").waitFor();
  await press("Produce");
  await dialog.getByRole("textbox", { name: "Value" }).fill(MARKUP);
  await confirm("Produce");
  await page.getByRole("table").getByText(MARKUP).waitFor();
  expect(await page.evaluate("window.ran")).toBeUndefined();

  const foreign = await fetch(`${url}/api/topics/orders`, {
    method: "DELETE",
    headers: { origin: "http://other.test" },
  });
  expect([foreign.status, await foreign.json()]).toMatchObject([403, { error: { code: "ERR_ORIGIN" } }]);

  await admin.groups.resetOffsets("billing", [{ topic: "orders", partition: 0, offset: 1 }]);
  await page.goto("/groups?id=billing");
  await press("Reset offsets");
  await dialog.getByLabel("Reset to").selectOption("earliest");
  await dialog.getByRole("table", { name: "Preview" }).waitFor();
  await confirm("Apply these offsets");
  expect(await admin.groups.offsets("billing")).toMatchObject([{ partition: 0, offset: 0 }]);

  await page.getByRole("link", { name: "Overview" }).click();
  // The timeline shows changes between samples, so one must have seen the broker lead.
  const leaders = async () => (await (await fetch(`${url}/api/overview`)).json()).nodes[1]?.broker?.leaders ?? 0;
  await expect.poll(leaders, { timeout: 20_000 }).toBeGreaterThan(0);
  await press("Kill node 2");
  await confirm("Kill");
  await expectAccessible(page);
  await expectFailoverInTimeline(page, 2);
  await page.getByRole("button", { name: "Start node 2" }).waitFor();
});
