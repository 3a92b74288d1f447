import { existsSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { reportSkipped } from "../support/harness/skipped.ts";
import { Deployment } from "./deployment.ts";
import { ADDRESSES, TestNetwork } from "./test-network.ts";

const missing = existsSync("/dev/fuse") ? await TestNetwork.missingRequirement() : "/dev/fuse";
if (missing !== undefined) reportSkipped(`commands that read silent servers: it needs ${missing}`);

const FILE = ["-f", "cluster.yaml"];
const NODE_2 = `node 2 (${ADDRESSES[1]})`;

describe.runIf(missing === undefined)("commands that only read", () => {
  const deployment = Deployment.forSuite(ADDRESSES);

  async function doctorsProblems(): Promise<string[]> {
    const { findings } = JSON.parse(
      (await deployment().odradek("doctor", ...FILE, "--json", "--timeout", "5s")).stdout,
    );
    return findings.flatMap(({ severity, message }) => (severity === "problem" ? message : []));
  }

  test("start few processes on a server, compared with a plan", async () => {
    const site = deployment();
    await site.init();
    site.edit((file) => (file.backup = { host: 2, directory: "/mnt/kafka", schedule: "2150-01-01", maxAge: "1h" }));
    await site.deploy();
    const lastPid = async () => Number(await site.server(2).succeed("cat /proc/sys/kernel/ns_last_pid"));
    const processesOf = async (...command: string[]): Promise<number> => {
      const before = await lastPid();
      await site.succeed(...command);
      return (await lastPid()) - before;
    };
    expect(await processesOf("status", ...FILE)).toBeLessThan((await processesOf("deploy", "--plan")) / 3);
  });

  test("filter the changes, and name a journal that begins late", async () => {
    const site = deployment();
    for (const topic of ["orders", "other"]) await site.server(1).succeed(`odradek topics create ${topic}`);
    for (const format of [[], ["--json"]]) {
      const { code, stdout } = await site.odradek("logs", "--file", "cluster.yaml", "--topic", "orders", ...format);
      expect([code, stdout.match(/Created topic \S+/g)]).toEqual([0, ["Created topic topic=orders"]]);
    }
    await site.server(2).succeed("journalctl --rotate && journalctl --vacuum-size=1");
    await site.succeed("restart", ...FILE, "2");
    const { stderr } = await site.odradek("logs", "--file", "cluster.yaml", "--changes");
    expect(stderr).toMatch(/^the logs go back to /);
    expect(stderr).toContain(`${NODE_2}: its changes before`);
  });

  test("name a data directory that hangs, and go on", async ({ onTestFinished }) => {
    const site = deployment();
    onTestFinished(await site.server(2).hang("/opt/kafka/logs"));
    const silence = (seconds: number) => `/opt/kafka/logs did not respond within ${seconds} seconds`;
    const status = JSON.parse((await site.odradek("status", ...FILE, "--json")).stdout);
    expect(status.brokers).toHaveLength(3);
    expect(status.unchecked).toContainEqual({
      part: "server-files",
      reason: expect.stringContaining(`${NODE_2}: ${silence(2)}`),
    });
    expect(await doctorsProblems()).toContain(`${NODE_2}: the server can't be read: ${silence(5)}`);
    expect(await site.odradek("retention", "confirm", ...FILE, "--plan", "--timeout", "5s")).toMatchObject({
      code: 0,
      stderr: expect.stringContaining(silence(5)),
    });
  });

  test("name a backup directory that hangs, if they need it", async ({ onTestFinished }) => {
    const site = deployment();
    onTestFinished(await site.server(2).hang("/mnt/kafka"));
    expect(JSON.stringify(await site.odradek("status", ...FILE))).not.toContain("did not respond");
    expect(await doctorsProblems()).toContainEqual(expect.stringContaining(`${NODE_2}: the server can't be read`));
  });

  test("print the other logs if a journal hangs", async ({ onTestFinished }) => {
    const site = deployment();
    await site.server(2).succeed("mkdir -p /var/log/journal");
    onTestFinished(await site.server(2).hang("/var/log/journal"));
    expect(await site.odradek("logs", "--file", "cluster.yaml", "--timeout", "3s")).toMatchObject({
      code: 1,
      stdout: expect.stringMatching(/^1 [^]*^3 /m),
      stderr: `${NODE_2}: a command did not respond within 3 seconds\n`,
    });
  });

  test("wait for a slow login, unless they have a timeout", async ({ onTestFinished }) => {
    const site = deployment();
    await site.server(2).succeed("echo '[ -e /tmp/was-slow ] || { touch /tmp/was-slow; sleep 13; }' >.ssh/rc");
    onTestFinished(() => site.server(2).succeed("rm .ssh/rc"));
    const { stdout, stderr } = await site.odradek("doctor", ...FILE);
    await site.server(2).succeed("test -e /tmp/was-slow");
    expect(stdout + stderr).not.toContain("no response");
  });

  test("do not wait for a login that hangs", async () => {
    const site = deployment();
    await site.server(2).succeed("echo 'sleep infinity' >.ssh/rc");
    const { stdout, stderr } = await site.odradek("status", ...FILE, "--json");
    expect(stderr).toMatch(/node 2 .*no response within [\d.]+ seconds; for a slow login, raise --timeout/);
    expect(JSON.parse(stdout).brokers[0]).toMatchObject({ id: 1, error: null });
  });
});

describe.runIf(missing === undefined)("a single server whose disk hangs", () => {
  const [address] = ADDRESSES;
  const deployment = Deployment.forSuite([address]);

  test("is still reached on the port that its files name, after it was secured while it ran", async ({
    onTestFinished,
  }) => {
    const site = deployment();
    await site.init();
    site.edit((file) => (file.hosts = [{ id: 1, address }]));
    await site.deploy();
    site.edit((file) => (file.security = true));
    await site.succeed("deploy", "--yes", "--allow-downtime");
    const { brokers, plaintext } = await site.status();
    expect(plaintext).toMatchObject({ port: 9092, unread: [] });
    onTestFinished(await site.server(1).hang("/opt/kafka/logs"));
    expect(JSON.parse((await site.odradek("status", ...FILE, "--json")).stdout)).toMatchObject({
      brokers: [{ address: brokers[0].address, error: null }],
      plaintext: { port: 9092 },
      unchecked: [{ part: "server-files" }],
    });
  });
});
