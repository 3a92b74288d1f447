import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { get } from "node:http";
import { userInfo } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { produceRecord } from "../../src/console/views/records.ts";
import { odradek, ODRADEK } from "../support/clusters/local-cluster.ts";
import { docsBlock } from "../support/harness/docs-blocks.ts";
import { eventually, freePort, ServerProcess, temporaryDirectory } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { openPage, useConsole } from "./harness.ts";

const NGINX = "/usr/sbin/nginx";
const MANUAL = "docs/operate/console.md";
const TOKEN = "a-token-for-this-test";
/** Chromium resolves it to loopback by itself. */
const NAME = "tools.localhost";

const app = useConsole(["--nodes", "1", "--console-base-path", "/ops/kafka/"]);
if (!existsSync(NGINX)) reportSkipped("the console behind a proxy: it needs nginx");

async function startConsole(): Promise<number> {
  const port = await freePort();
  const line = docsBlock(MANUAL, "sh", "--base-path").replace("8080", String(port)).replace("tools.example.com", NAME);
  const args = [...line.trim().split(" ").slice(1), "--bootstrap", app.ready.kafka.join()];
  const server = new ServerProcess(ODRADEK, args, { env: { ODRADEK_CONSOLE_TOKEN: TOKEN } });
  onTestFinished(async () => void (await server.stop()));
  await eventually("the console listens", () => server.output.includes(`:${port}/kafka`));
  return port;
}

async function startNginx(upstream: string): Promise<number> {
  const [port, directory] = [await freePort(), temporaryDirectory()];
  const location = docsBlock(MANUAL, "nginx").replace("127.0.0.1:8080", upstream);
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) => `${name}_temp_path ${name};`);
  writeFileSync(
    join(directory.path, "nginx.conf"),
    `daemon off; user ${userInfo().username}; pid nginx.pid; events {}
    http { access_log off; ${paths.join(" ")} server { listen 127.0.0.1:${port}; ${location} } }`,
  );
  const server = new ServerProcess(NGINX, ["-p", directory.path, "-c", "nginx.conf", "-e", "stderr"]);
  onTestFinished(async () => {
    await server.stop();
    directory.remove();
  });
  await eventually("nginx listens", () => existsSync(join(directory.path, "nginx.pid")));
  return port;
}

describe.skipIf(!existsSync(NGINX))("behind the manual's nginx", () => {
  test.each([
    ["keeps", ""],
    ["removes", "/"],
  ])("the pages work and the guards hold if it %s the prefix", async (topic, uri) => {
    const consolePort = await startConsole();
    const port = await startNginx(`127.0.0.1:${consolePort}${uri}`);
    const origin = `http://${NAME}:${port}`;
    const page = await openPage(app.browser, `${origin}/kafka`);
    const requested: string[] = [];
    page.on("request", (request) => requested.push(request.url()));
    await page.getByLabel("Token").fill(TOKEN);
    await page.keyboard.press("Enter");
    await page.getByRole("link", { name: "Topics", exact: true }).click();
    await page.getByRole("button", { name: "Create topic" }).first().click();
    await page.getByRole("dialog").getByLabel("Name").first().fill(topic);
    await page.keyboard.press("Enter");
    await page.waitForURL(`${origin}/kafka/topics/${topic}`);
    await page.reload();
    await page.getByRole("heading", { name: topic }).waitFor();
    await produceRecord(app.admin, { topic, partition: 0, key: null, value: null, headers: [] });
    await page.goto(`/kafka/records?topic=${topic}&live=1`);
    await page.getByText("Waiting for records").waitFor();
    await produceRecord(app.admin, { topic, partition: 0, key: null, value: Buffer.from("hello"), headers: [] });
    await page.getByText("hello").click();
    const [download] = await Promise.all([page.waitForEvent("download"), page.getByText("Download bytes").click()]);
    expect(readFileSync(await download.path(), "utf8")).toBe("hello");
    expect([page.url(), ...requested].filter((url) => !url.startsWith(`${origin}/kafka/`))).toEqual([]);

    const own = { host: `${NAME}:${port}`, origin, authorization: `Bearer ${TOKEN}` };
    const statusOf = (headers: object, path = "/kafka/api/zookeeper-groups") =>
      new Promise((resolve, reject) => {
        const request = { host: "127.0.0.1", port, path, headers: { ...own, ...headers } };
        get(request, (response) => resolve(response.resume().statusCode)).on("error", reject);
      });
    expect(await statusOf({})).toBe(200);
    for (const path of ["/kafka/api/topics", "/kafka/%61pi/topics"])
      expect(await statusOf({ authorization: "" }, path)).toBe(401);
    for (const foreign of [
      { origin: `http://${NAME}` },
      { origin: `http://127.0.0.1:${consolePort}` },
      { origin: "http://other.localhost", "x-forwarded-host": "other.localhost" },
      { origin: "http://other.localhost", host: "other.localhost" },
      { "sec-fetch-site": "same-site" },
    ])
      expect(await statusOf(foreign)).toBe(403);
  });

  test("a page whose files do not load names the option", async () => {
    const port = await startNginx(`127.0.0.1:${new URL(app.url).port}/`);
    const page = await app.browser.newPage();
    onTestFinished(() => page.close());
    await page.goto(`http://127.0.0.1:${port}/kafka/`);
    expect(await page.innerText("body")).toContain("--base-path");
  });
});

test("a visit without the prefix leads to it", async () => {
  const page = await openPage(app.browser, new URL("/topics?q=a", app.url).href);
  await page.getByRole("heading", { name: "Topics", exact: true }).waitFor();
  expect(page.url()).toMatch(/\d\/ops\/kafka\/topics\?q=a$/);
});

test.each(["kafka", "//kafka", "/a/..", '/a"b', "/api"])("refuses the base path %s", async (path) => {
  expect(await odradek(["console", "--dir", app.directory, "--base-path", path])).toMatchObject({
    code: 2,
    stderr: expect.stringContaining("such as /kafka"),
  });
});
