import { expect, test } from "vitest";
import { aclsThroughBrokers } from "../../src/admin/acls.ts";
import { alterQuotas } from "../../src/admin/quotas.ts";
import { expectAccessible, screenshot, useConsole } from "./harness.ts";

const c = useConsole([
  "--nodes",
  "1",
  ...[
    "authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
    "super.users=User:ANONYMOUS",
    "allow.everyone.if.no.acl.found=true",
  ].flatMap((setting) => ["--set", setting]),
]);

const ACL = {
  resourceType: "Topic",
  name: "cards",
  patternType: "Literal",
  principal: "User:leaver",
  host: "*",
  operation: "Read",
  permission: "Allow",
} as const;

test("ACLs that match nobody are marked, and a new one is refused with its right spelling", async () => {
  await aclsThroughBrokers(c.admin.client).add([
    { ...ACL, name: "orders", principal: "User:CN=mallory, O=Example", permission: "Deny" },
    { ...ACL, name: "orders*", principal: "User:shop" },
  ]);
  const page = await c.open("/acls");
  await page.getByRole("row", { name: "mallory" }).getByText("Matches nobody").waitFor();
  await page.getByRole("row", { name: "User:shop" }).getByText("Matches nothing").waitFor();
  await expectAccessible(page);
  await screenshot(page, "idle-acls");
  await page.getByRole("button", { name: "Add ACLs" }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel("Principal").fill("CN=mallory, O=Example");
  await dialog.getByLabel("Topic").fill("orders*");
  await dialog.getByText("Write User:CN=mallory,O=Example").waitFor();
  await dialog.getByText("write orders as a prefix").waitFor();
  await screenshot(page, "idle-acl-dialog");
  await dialog.getByLabel("Principal").fill("CN=mallory,O=Example");
  expect(await page.locator("dialog button[type=submit]").isDisabled()).toBe(true);
});

test("removing a topic's last ACL on open brokers takes a confirmation", async () => {
  const store = aclsThroughBrokers(c.admin.client);
  await store.add([ACL]);
  const page = await c.open("/acls");
  await page.getByRole("row", { name: "leaver" }).getByRole("button", { name: "Remove ACLs" }).click();
  const [consent, submit] = [page.getByLabel("opens the resource"), page.locator("dialog button[type=submit]")];
  await consent.waitFor();
  expect(await submit.isDisabled()).toBe(true);
  await expectAccessible(page);
  await screenshot(page, "last-acl");
  await consent.check();
  await submit.click();
  await expect.poll(() => store.find({ name: ACL.name })).toEqual([]);
});

test("a quota that limits nobody is marked, and a new quota or user of that kind is refused", async () => {
  await alterQuotas(c.admin.client, { user: "User:bob" }, new Map([["producer_byte_rate", 1024]]));
  const page = await c.open("/quotas");
  await page.getByRole("row", { name: "User:bob" }).getByText("Matches nobody").waitFor();
  await expectAccessible(page);
  await page.getByRole("button", { name: "Set quotas" }).click();
  const [dialog, submit] = [page.getByRole("dialog"), page.locator("dialog button[type=submit]")];
  await dialog.getByRole("textbox", { name: "User", exact: true }).fill("*");
  await dialog.getByLabel("Produce").fill("1024");
  await dialog.getByText("A quota has no wildcard").waitFor();
  expect(await submit.isDisabled()).toBe(true);
  await screenshot(page, "idle-quota");

  await page.goto("/users");
  await page.getByRole("button", { name: "Create user" }).first().click();
  await dialog.getByRole("textbox").fill("User:bob");
  await dialog.getByText("Write bob.").waitFor();
  expect(await submit.isDisabled()).toBe(true);
  await screenshot(page, "idle-user");
});
