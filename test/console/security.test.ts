import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { expect, onTestFinished, test } from "vitest";
import { aclsThroughBrokers } from "../../src/admin/acls.ts";
import { deletePartitionRecords } from "../../src/admin/partitions.ts";
import { createUser, deleteUser, setPassword } from "../../src/admin/users.ts";
import { parseBootstrap } from "../../src/cli/connection/bootstrap.ts";
import { KafkaClient } from "../../src/kafka/client/kafka-client.ts";
import { clientSecurityOf } from "../../src/kafka/client/connection/security-properties.ts";
import { metadata } from "../../src/kafka/protocol/messages/metadata.ts";
import { errorCode } from "../../src/lib/error.ts";
import { ODRADEK } from "../support/clusters/local-cluster.ts";
import { childrenOf, HAS_PROC } from "../support/harness/process-table.ts";
import { eventually, run, ServerProcess } from "../support/harness/processes.ts";
import { aclOf } from "../support/requests/authorization-table.ts";
import { expectAccessible, openPage, screenshot, useConsole } from "./harness.ts";

const c = useConsole(["--secure", "--nodes", "1"]);
const SOON = { timeout: 15_000 };

function bearer(): Record<string, string> {
  return { authorization: `Bearer ${readFileSync(c.ready.consoleTokenFile ?? "", "utf8").trim()}` };
}

async function signIn(page: Page, tokenFile = c.ready.consoleTokenFile): Promise<Page> {
  await page.locator("input[type=password]").fill(readFileSync(tokenFile ?? "", "utf8").trim());
  await page.keyboard.press("Enter");
  await page.getByRole("heading", { level: 1 }).and(page.locator("#content *")).waitFor();
  return page;
}

function propertiesOf(user: string, password: string): Record<string, string> {
  return {
    "bootstrap.servers": c.ready.kafka.join(),
    "security.protocol": "SASL_SSL",
    "sasl.mechanism": "SCRAM-SHA-512",
    "sasl.username": user,
    "sasl.password": password,
    "ssl.ca.location": join(c.directory, "clients/ca.pem"),
  };
}

/** The result of describing the topic `orders` as this user, with a new client. */
async function outcomeOf(user: string, password: string): Promise<string> {
  const { host } = c.admin.client;
  const security = await clientSecurityOf(host, new Map(Object.entries(propertiesOf(user, password))));
  const bootstrap = parseBootstrap(c.ready.kafka.join(), "kafka");
  const client = new KafkaClient({
    host,
    bootstrap,
    security,
    clientId: "app",
    requestTimeoutMs: 5000,
    random: host.random,
  });
  try {
    const { response } = await client.send("any", metadata, () => ({
      topics: [{ name: "orders" }],
      allowAutoTopicCreation: false,
      includeClusterAuthorizedOperations: false,
      includeTopicAuthorizedOperations: false,
    }));
    if (response.throttleTimeMs > 0) return "throttled";
    return response.topics[0]?.errorCode === 29 ? "denied" : "allowed";
  } catch (error) {
    return errorCode(error) ?? String(error);
  } finally {
    await client.close();
  }
}

async function consoleAs(user: string, password: string) {
  const file = join(c.directory, `${user}.properties`);
  writeFileSync(
    file,
    Object.entries(propertiesOf(user, password))
      .map((pair) => pair.join("="))
      .join("\n"),
  );
  const server = new ServerProcess("env", [
    `A_PASSWORD=${password}`,
    ODRADEK,
    "console",
    "--json",
    "--port",
    "0",
    "--command-config",
    file,
  ]);
  onTestFinished(async () => void (await server.stop()));
  await eventually("it listens", () => server.output.endsWith("}\n"));
  const { console: url, consoleTokenFile } = JSON.parse(server.output);
  return { server, url, consoleTokenFile };
}

async function inspect(page: Page, name: string): Promise<void> {
  await expectAccessible(page);
  await screenshot(page, name);
}

test("gives no data without the token, and with it shows the secured nodes and znodes", async () => {
  for (const path of ["session", "topics", "users", "zookeeper/znode?path=/"])
    expect([path, (await fetch(`${c.url}/api/${path}`)).status]).toEqual([path, 401]);
  const page = await signIn(await c.open("/"));
  await page.getByText("Healthy").first().waitFor();
  const get = async (path: string) => (await page.request.get(`/api/${path}`, { headers: bearer() })).json();
  expect((await get("findings")).findings.filter(({ severity }) => severity === "problem")).toEqual([]);
  expect((await get("zookeeper")).members).toMatchObject([{ role: expect.stringMatching(/leader|standalone/) }]);
  await screenshot(page, "secure-overview");
  await page.goto("/zookeeper?path=/brokers/ids/1");
  await page.getByRole("main").getByText("SASL_SSL://").first().waitFor();
});

test("a session serves a new tab, its streams and its downloads, without a cookie", async () => {
  const first = await signIn(await c.open("/"));
  await first.getByText("Healthy").first().waitFor();
  const post = (path: string, data: object) => first.request.post(`/api/${path}`, { headers: bearer(), data });
  await post("topics", { topic: "saved", partitions: 1 });
  const page = await first.context().newPage();
  await page.goto("/records?topic=saved&live=1");
  await page.getByText("Waiting for records").first().waitFor();
  await post("topics/saved/records", { value: "a new record" });
  await page.getByText("a new record").first().waitFor();
  await page.getByRole("button", { name: "Download", exact: true }).click();
  const save = page.getByRole("dialog").getByRole("button", { name: "Download" });
  const [download] = await Promise.all([page.waitForEvent("download"), save.click()]);
  expect(JSON.parse(readFileSync(await download.path(), "utf8"))).toMatchObject({ value: "a new record" });
  await first.request.delete("/api/topics/saved", { headers: bearer() });
  expect(await page.context().cookies()).toEqual([]);
});

test("a user, its ACLs and its quota apply to a client until they are removed", async () => {
  const user = "<b>alice";
  const page = await signIn(await c.open("/users"));
  const dialog = page.getByRole("dialog");
  const submit = async (): Promise<void> => {
    await dialog.locator("button[type=submit]").click();
    await page.locator("dialog button[type=submit]").waitFor({ state: "detached" });
  };
  const urls: string[] = [];
  page.on("request", (request) => urls.push(request.url()));

  await page.getByText("No users yet").waitFor();
  await page.getByRole("button", { name: "Create user" }).click();
  await dialog.getByLabel("Name").fill(user);
  await screenshot(page, "user-create");
  await submit();
  let password = await dialog.locator("pre").innerText();
  await inspect(page, "user-password");
  await dialog.getByRole("button", { name: "Done" }).click();
  const expectOutcome = async (expected: string): Promise<void> => {
    await expect.poll(() => outcomeOf(user, password), SOON).toBe(expected);
  };
  await expectOutcome("denied");
  expect(urls.join()).not.toContain(password);

  await page.getByRole("button", { name: `Change the password of ${user}` }).click();
  await dialog.getByRole("radio", { name: "Type one" }).click();
  for (const input of await dialog.locator("input").all()) await input.fill("typed-secret");
  await submit();
  await expectOutcome("SASL_AUTHENTICATION_FAILED");
  password = "typed-secret";

  await page.getByRole("link", { name: "0 ACLs" }).click();
  await page.getByRole("button", { name: "Add ACLs" }).click();
  await dialog.getByRole("radio", { name: "Consumer" }).click();
  await dialog.getByLabel("Topic").fill("ord");
  await dialog.getByLabel("Group").fill("billing");
  await dialog.getByLabel("The names are prefixes").check();
  await dialog.getByText("This adds 3 ACLs").waitFor();
  await inspect(page, "acls-add");
  await submit();
  await expectOutcome("allowed");
  await page.getByRole("row", { name: "billing" }).waitFor();
  await inspect(page, "acls");

  await page.goto("/users");
  await page.getByRole("link", { name: "3 ACLs" }).waitFor();
  await inspect(page, "users");
  await page.getByRole("link", { name: "0 quotas" }).click();
  await page.getByRole("button", { name: "Set quotas" }).click();
  await dialog.getByLabel("Produce").fill("1048576");
  await dialog.getByLabel("Request time").fill("0.0001");
  await inspect(page, "quotas-set");
  await submit();
  await expectOutcome("throttled");
  await page.getByText("1 MiB/s").waitFor();
  await inspect(page, "quotas");
  await page.getByRole("button", { name: "Edit quotas" }).click();
  await dialog.getByLabel("Request time").fill("");
  await submit();
  await expectOutcome("allowed");
  await page.getByRole("button", { name: "Remove quotas" }).click();
  await submit();
  await page.getByText("No quotas yet").waitFor();

  await page.goto("/acls?type=Topic&name=orders");
  await page.getByRole("button", { name: "Add ACLs" }).click();
  await dialog.getByLabel("Principal").fill(user);
  await dialog.getByRole("radio", { name: "Choose operations" }).click();
  await dialog.getByLabel("Permission").selectOption("Deny");
  await dialog.getByRole("textbox", { name: "Topic" }).fill("orders");
  await dialog.getByLabel("Describe", { exact: true }).check();
  await screenshot(page, "acls-deny");
  await submit();
  await expectOutcome("denied");
  for (const [name, outcome] of [
    ["Deny", "allowed"],
    ["Allow", "denied"],
  ]) {
    await page.getByRole("row", { name }).getByRole("button", { name: "Remove ACLs" }).click();
    await screenshot(page, "acls-remove");
    await submit();
    await expectOutcome(outcome);
  }

  await page.goto("/users");
  await page.getByRole("button", { name: `Delete ${user}` }).click();
  await dialog.getByRole("textbox").fill(user);
  await submit();
  await expectOutcome("SASL_AUTHENTICATION_FAILED");
});

test("a filter by user shows the ACLs of everyone, and a principal that matches nobody is refused", async () => {
  const everyone = {
    resourceType: "Topic",
    name: "public",
    patternType: "Literal",
    principal: "User:*",
    host: "*",
    operation: "Read",
    permission: "Allow",
  } as const;
  const stored = [everyone, { ...everyone, principal: "user:carol" }, { ...everyone, principal: "User:dave" }];
  await aclsThroughBrokers(c.admin.client).add(stored);
  onTestFinished(async () => void (await aclsThroughBrokers(c.admin.client).remove(stored)));
  const page = await signIn(await c.open("/acls?principal=carol"));
  await page.getByText(/^1 ACL\./).waitFor();
  await page.getByRole("cell", { name: "User:*" }).waitFor();
  await page.getByLabel("Principal").fill("user:carol");
  await page.getByRole("row", { name: "user:carol" }).getByText("Matches nobody").waitFor();
  await page.getByRole("button", { name: "Add ACLs" }).click();
  await page.getByRole("dialog").getByLabel("Topic").fill("orders");
  await page.getByText("This would match nobody. Write User:carol.").waitFor();
  expect(await page.locator("dialog button[type=submit]").isDisabled()).toBe(true);

  const data = { principal: "user:carol", resources: [{ resourceType: "Topic", name: "t" }], roles: ["producer"] };
  expect((await page.request.post("/api/acls", { headers: bearer(), data })).status()).toBe(400);
  const odradek = (line: string) => run(process.execPath, [ODRADEK, ...line.split(" "), "--dir", c.directory]);
  expect(await odradek("acls add --principal user:carol --producer --topic t")).toMatchObject({
    code: 2,
    stderr: expect.stringContaining("write User:carol"),
  });
  expect((await odradek("acls list --principal carol")).stderr).toContain("User:* apply to every user");
});

test("creating a super user takes a confirmation, and the list marks that user", async () => {
  const page = await signIn(await c.open("/users"));
  const submit = page.locator("dialog button[type=submit]");
  await page.getByRole("button", { name: "Create user" }).click();
  await page.getByLabel("Name").fill("admin");
  await page.getByText("The brokers list admin in super.users").waitFor();
  expect(await submit.isDisabled()).toBe(true);
  await page.getByLabel("Create a super user").check();
  await page.getByRole("radio", { name: "Type one" }).click();
  for (const input of await page.locator("dialog input[type=password]").all()) await input.fill("secret ");
  await page.getByText("It begins or ends with a blank").waitFor();
  await inspect(page, "super-user");
  await submit.click();
  await page.getByRole("row", { name: "admin" }).getByText("Super user").waitFor();
  const created = await run(process.execPath, [ODRADEK, "users", "create", "broker", "--dir", c.directory], {
    input: "secret",
  });
  expect(created).toMatchObject({ code: 0, stderr: expect.stringContaining("super.users") });
});

test("signing out ends the session, also for whoever has copied it", async () => {
  const page = await signIn(await c.open("/topics"));
  const headers = { "odradek-session": await page.evaluate(() => localStorage.getItem("odradek.session")) };
  const status = async () => (await fetch(`${c.url}/api/topics`, { headers })).status;
  expect(await status()).toBe(200);
  await page.getByRole("button", { name: "Sign out" }).click();
  await page.getByLabel("Token").waitFor();
  expect(await status()).toBe(401);
  await signIn(page);
});

test("with --command-config it acts as that user, behind a token, and says what the user may not do", async () => {
  await createUser(c.admin.client, "viewer", { password: "viewer-secret" });
  await expect.poll(() => outcomeOf("viewer", "viewer-secret"), SOON).toBe("denied");
  const { server, url, consoleTokenFile } = await consoleAs("viewer", "viewer-secret");
  const page = await signIn(await openPage(c.browser, url), consoleTokenFile);
  await page.getByText("Healthy").first().waitFor();
  await page.goto("/users");
  await page.getByText("Not authorized", { exact: true }).waitFor();
  await inspect(page, "users-denied");
  await page.goto("/topics");
  await page.getByText("Only what the console's user may describe").waitFor();

  const [child] = childrenOf(server.child.pid);
  const shown = HAS_PROC
    ? ["cmdline", "environ"].map((part) => readFileSync(`/proc/${child}/${part}`, "utf8")).join()
    : (await run("ps", ["-Eww", "-p", String(child)])).stdout;
  expect(shown).toContain("console-process");
  expect(shown).not.toContain("viewer-secret");
});

test.each([
  ["en-US", "Change the password of", "Delete", "Lock the console out", "Logins failing"],
  ["zh-CN", "修改", "删除", "确认让控制台无法登录", "登录失败"],
])(
  "in %s, says who is connected as a user, guards its own login, and reports failing ones",
  async (locale, change, remove, consent, badge) => {
    const [user, clientId] = [`keeper-${locale}`, "<b>till</b>"];
    const acls = aclsThroughBrokers(c.admin.client);
    const grant = aclOf("Alter Cluster kafka-cluster", `User:${user}`, "*");
    await acls.add([grant]);
    await createUser(c.admin.client, user, { password: "first" });
    onTestFinished(async () => void (await Promise.all([acls.remove([grant]), deleteUser(c.admin.client, user)])));
    await expect.poll(() => outcomeOf(user, "first"), SOON).toBe("denied");
    const { host } = c.admin.client;
    const security = await clientSecurityOf(host, new Map(Object.entries(propertiesOf(user, "first"))));
    const bootstrap = parseBootstrap(c.ready.kafka.join(), "kafka");
    await using client = new KafkaClient({
      host,
      bootstrap,
      security,
      clientId,
      requestTimeoutMs: 5000,
      random: host.random,
    });
    await client.metadata([]);

    const { server, url, consoleTokenFile } = await consoleAs(user, "first");
    const page = await signIn(await openPage(c.browser, `${url}/users`, locale), consoleTokenFile);
    const dialog = page.getByRole("dialog");
    for (const [index, action] of [change, remove].entries()) {
      await page.getByRole("button", { name: `${action} ${user}` }).click();
      await expect
        .poll(() => dialog.getByRole("listitem").allInnerTexts())
        .toEqual([expect.stringContaining(clientId)]);
      if (action === remove) await dialog.getByRole("textbox").fill(user);
      expect(await dialog.locator("button[type=submit]").isDisabled()).toBe(true);
      await dialog.getByLabel(consent).check();
      expect(await dialog.locator("button[type=submit]").isDisabled()).toBe(false);
      await inspect(page, `lock-out-${index}-${locale}`);
      await page.keyboard.press("Escape");
    }
    await page.close();
    await server.stop();

    await setPassword(c.admin.client, user, { password: "second" });
    const overview = await signIn(await openPage(c.browser, c.url, locale));
    const finding = overview.getByRole("listitem").filter({ hasText: `Logins as User:${user} keep failing` });
    const isReported = () => outcomeOf(user, "first").then(() => finding.isVisible());
    await expect.poll(isReported, { timeout: 40_000, interval: 1000 }).toBe(true);
    await finding.getByText(badge, { exact: true }).scrollIntoViewIfNeeded();
    await inspect(overview, `logins-failing-${locale}`);
  },
  120_000,
);

test("shows 10,000 ACLs in a few rows at a time, and searches them", async () => {
  const pattern = {
    resourceType: "Topic",
    patternType: "Literal",
    host: "*",
    operation: "Read",
    permission: "Allow",
  } as const;
  await aclsThroughBrokers(c.admin.client).add(
    Array.from({ length: 10_000 }, (_, at) => ({
      ...pattern,
      name: `topic-${Math.floor(at / 200)}`,
      principal: `User:app-${at}`,
    })),
  );
  const page = await signIn(await c.open("/acls"));
  await page.getByText(/^10,00\d ACLs/).waitFor();
  expect(await page.getByRole("row").count()).toBeLessThan(50);
  await screenshot(page, "acls-many");
  await page.keyboard.press("/");
  await page.keyboard.type("app-9999");
  await page.getByText(/^1 ACL\./).waitFor();
  expect(page.url()).toContain("q=app-9999");
});

test("a retry says what the log has, and asks before it queues unverified copies", async () => {
  const odradek = async (line: string, input = "") => {
    const result = await run(process.execPath, [ODRADEK, ...line.split(" "), "--dir", c.directory], { input });
    expect(result).toMatchObject({ code: 0 });
    return result.stdout;
  };
  await odradek("topics create wages -p 1");
  await odradek("topics create dlq.audit -p 1 --config errors.deadletterqueue.group.enable=true");
  await odradek("groups reset audit --share --topic wages --to-earliest --execute");
  await odradek("groups config audit --set errors.deadletterqueue.topic.name=dlq.audit");
  await odradek("acls add --principal audit --producer --topic dlq.audit");
  await odradek("produce wages", "expired\nkept\n");
  await deletePartitionRecords(c.admin.client, [{ topic: "wages", partition: 0, offset: 1 }], 15_000);
  for (const [offset, copy] of ["expired", "replaced"].entries()) {
    const origin = ["topic:wages", "partition:0", `offset:${offset}`, "group:audit"];
    await odradek(`produce dlq.audit ${origin.map((one) => `--header=__dlq.errors.${one}`).join(" ")}`, copy);
  }

  const page = await signIn(await c.open("/groups?id=audit"));
  await page.getByRole("button", { name: "Run failed jobs again" }).click();
  for (const text of ["Jobs to queue: 0", "User:audit may write dlq.audit but not wages", "has another record"])
    await page.getByText(text).waitFor();
  await screenshot(page, "retry-postponed");
  await page.getByLabel("Queue unverified copies too").check();
  await page.getByText("unverified", { exact: true }).first().waitFor();
  await expectAccessible(page);
  await screenshot(page, "retry-unverified");
  await page.getByRole("button", { name: "Queue these jobs" }).click();
  await page.getByText("Jobs queued again: 2").waitFor();
  expect(await odradek("consume wages --to-end")).toBe("kept\nexpired\nreplaced\n");
});
