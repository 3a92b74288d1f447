import { once } from "node:events";
import fs from "node:fs";
import { join } from "node:path";
import tls from "node:tls";
import { pathToFileURL } from "node:url";
import { Kafka, logLevel } from "kafkajs";
import { expect, onTestFinished, test, vi } from "vitest";
import { openCluster } from "../../src/run/local-cluster/cluster-directory.ts";
import { refreshCredentials } from "../../src/run/local-cluster/security.ts";
import type * as Library from "../../src/index.ts";
import { launchBrowser, openPage } from "../console/harness.ts";
import { freePlace, ODRADEK, up } from "../support/clusters/local-cluster.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { run, ServerProcess, temporaryDirectory } from "../support/harness/processes.ts";
import { TestAuthority } from "../support/security/certificates.ts";
import { earlierClock } from "../support/security/earlier-clock.ts";

const { startCluster }: typeof Library = await import(pathToFileURL(join(packageRoot, "dist/bundle/index.mjs")).href);

async function topicsSeenWith(options): Promise<string[]> {
  const admin = new Kafka({ ...options, logLevel: logLevel.NOTHING }).admin();
  await admin.connect();
  const topics = await admin.listTopics();
  await admin.disconnect();
  return topics;
}

function newDirectory(): string {
  const directory = temporaryDirectory();
  onTestFinished(() => directory.remove());
  return directory.path;
}

/** Leaves a secure cluster's directory as a start `days` ago would have. */
async function createLongAgo(directory: string, days: number, flags = {}): Promise<void> {
  const clock = vi.spyOn(Date, "now").mockReturnValue(Date.now() - days * 86_400_000);
  try {
    await refreshCredentials(await openCluster(directory, { nodes: 1, secure: true, ...flags }));
  } finally {
    clock.mockRestore();
  }
}

test.each([
  { what: "certificate CN=odradek", created: 814, started: 814 },
  { what: "certificate authority CN=Odradek CA", created: 3639, started: 100 },
])(
  "the log, status and the console warn of the $what, and their advice renews it",
  async ({ what, created, started }) => {
    const place = await freePlace();
    onTestFinished(() => place.remove());
    const { directory, kafkaPort } = place;
    await createLongAgo(directory, created, { kafkaPort, zookeeperPort: kafkaPort + 3 });
    const odradek = (line: string, input = "") => run(ODRADEK, [...line.split(" "), "--dir", directory], { input });
    const read = (name: string) => fs.readFileSync(join(directory, name), "utf8");
    const existing = { ...place, flags: ["--dir", directory, "--console-port", "0"] };
    let running = await up(existing, ["env", `NODE_OPTIONS=${earlierClock(started)}`]);
    onTestFinished(async () => void (await running.process.stop("SIGTERM")));
    expect(await odradek("topics create orders --partitions 1")).toMatchObject({ code: 0 });
    expect(await odradek("produce orders", "one\n")).toMatchObject({ code: 0 });
    const oldClient = JSON.parse(read("clients/admin.kafkajs.json"));

    const warning = new RegExp(`The ${what}.* expires in 10 days[^]*stop the cluster.* run .?"odradek up.?" again`);
    expect(read("node-1/node.log")).toMatch(warning);
    for (const command of ["status", "doctor --json"])
      expect(await odradek(command)).toMatchObject({ code: 0, stdout: expect.stringMatching(warning) });
    expect(JSON.parse((await odradek("status --json")).stdout)).toMatchObject({
      healthy: true,
      expiringCertificates: [{ expired: false }],
    });
    const browser = await launchBrowser();
    onTestFinished(() => browser.close());
    for (const [locale, text] of [
      ["en-US", warning],
      ["zh-CN", "证书即将过期"],
    ] as const) {
      const token = fs.readFileSync(running.ready.consoleTokenFile!, "utf8").trim();
      const page = await openPage(browser, new URL(running.ready.console!).origin, locale);
      await page.locator("input[type=password]").fill(token);
      await page.keyboard.press("Enter");
      await page.locator(".notice").filter({ hasText: text }).waitFor();
      await page.close();
    }

    await running.process.stop("SIGTERM");
    running = await up(existing);
    expect(running.process.output.includes("give every client the new")).toBe(what.includes("authority"));
    for (const command of ["status", "doctor"])
      expect(await odradek(command)).toMatchObject({ code: 0, stdout: expect.not.stringContaining("expire") });
    expect(await odradek("produce orders", "two\n")).toMatchObject({ code: 0 });
    const consumed = await run("kcat", [
      "-F",
      join(directory, "clients/admin.librdkafka.properties"),
      "-Ceqt",
      "orders",
    ]);
    expect(consumed.stdout).toBe("one\ntwo\n");
    for (const client of [oldClient, JSON.parse(read("clients/admin.kafkajs.json"))])
      expect(await topicsSeenWith(client)).toContain("orders");
  },
  180_000,
);

test("startCluster opens a directory whose certificates and authority have expired", async () => {
  const place = await freePlace();
  onTestFinished(() => place.remove());
  await createLongAgo(place.directory, 4000, { kafkaPort: place.kafkaPort, zookeeperPort: place.kafkaPort + 3 });
  const cluster = await startCluster({ directory: place.directory, secure: true, topics: ["orders"] });
  onTestFinished(() => cluster.close());
  expect(await topicsSeenWith(cluster.kafkajs)).toContain("orders");
});

test("the registry warns of its certificate, and serves a renewed one without a restart", async () => {
  const cluster = await startCluster({ nodes: 1 });
  onTestFinished(() => cluster.close());
  const [ca, file] = [await TestAuthority.create(), join(newDirectory(), "registry.pem")];
  const issue = async (subject: string, days: number) => {
    const dates = { notBefore: new Date(0), notAfter: new Date(Date.now() + days * 86_400_000) };
    const { key, certificate } = await ca.issue(subject, ["127.0.0.1"], dates);
    fs.writeFileSync(file, key + certificate);
  };
  await issue("CN=old", 5);
  const registry = new ServerProcess(
    ODRADEK,
    ["registry", "--bootstrap", cluster.brokers.join(), "--port", "0", "--tls-cert", file],
    {},
  );
  onTestFinished(async () => void (await registry.stop("SIGTERM")));
  const printed = async (text: string) => {
    await expect.poll(() => registry.output, { timeout: 30_000 }).toContain(text);
  };
  await printed("registry https://");
  const served = async () => {
    const port = Number(/https:\/\/\S+:(\d+)/.exec(registry.output)?.[1]);
    const socket = tls.connect({ host: "127.0.0.1", port, ca: ca.root.certificate });
    await once(socket, "secureConnect");
    const { subject } = socket.getPeerCertificate();
    socket.destroy();
    return subject.CN;
  };
  expect(await served()).toBe("old");
  await printed("CN=old of the registry expires in 5 days");
  await issue("CN=new", 365);
  await printed("TLS certificates have been renewed");
  expect(await served()).toBe("new");
});
