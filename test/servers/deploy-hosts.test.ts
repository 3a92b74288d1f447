import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { shellWord } from "../../src/lib/text/shell-word.ts";
import { childEnvironment, eventually } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { Deployment } from "./deployment.ts";
import { ADDRESSES, TestNetwork, SPARE_ADDRESSES } from "./test-network.ts";

const missing = await TestNetwork.missingRequirement(["kcat", "script"]);
if (missing !== undefined) reportSkipped(`changing the hosts of bare servers: it needs ${missing}`);

const PASSWORD = "s3cr'et $(id) \\n";

describe.runIf(missing === undefined)("editing hosts", () => {
  const deployment = Deployment.forSuite([...ADDRESSES, ...SPARE_ADDRESSES]);
  const [fourth, fifth] = SPARE_ADDRESSES;

  async function expectNodes(nodes: Record<number, string>): Promise<void> {
    const site = deployment();
    const at = (port: number) =>
      Object.entries(nodes).map(([id, host]) => ({ id: Number(id), address: `${host}:${port}` }));
    const { members, brokers, healthy } = await site.status();
    members.sort((a: { id: number }, b: { id: number }) => a.id - b.id);
    expect({ members, brokers, healthy }).toMatchObject({ healthy: true, members: at(2181), brokers: at(9092) });
    await site.expectNoChange();
    await site.expectClientProgress();
  }

  const cli = (...args: string[]) => deployment().succeed(...args, "--bootstrap", `${ADDRESSES[1]}:9092`);

  /** Runs `deploy --plan` on a terminal, and types the password. */
  async function planOnTerminal(): Promise<{ code: unknown; screen: string }> {
    const site = deployment();
    const command = `stty cols 200; ${[process.execPath, site.program, "deploy", "--plan"].map(shellWord).join(" ")}`;
    const [program, ...args] = site.network.admin("script", "-qec", command, "/dev/null");
    const child = spawn(program, args, { cwd: site.path, env: childEnvironment(site.env), timeout: 60_000 });
    let screen = "";
    child.stdout.setEncoding("utf8").on("data", (text: string) => (screen += text));
    await eventually("the password is asked for", () => screen.includes("Password for sudo"));
    child.stdin.write(`${PASSWORD}\r`);
    const [code] = await once(child, "close");
    return { code, screen };
  }

  test("three nodes start, as a user whose sudo asks for a password", async () => {
    const site = deployment();
    await site.init();
    site.edit((file) => Object.assign(file.settings, { "zookeeper.session.timeout.ms": 8000 }));
    const account = "useradd -m -s /bin/sh -G sudo ops; cp -r .ssh ~ops; chown -R ops ~ops; chpasswd";
    await Promise.all([1, 2, 3].map((number) => site.server(number).succeed(account, `ops:${PASSWORD}\n`)));
    await site.server(3).write("/etc/sudoers.d/ops", "ops ALL=(ALL) NOPASSWD: ALL\n");
    const asRoot = site.edit((file) => (file.ssh.user = "ops"));
    const deploy = async (password: string | undefined) => {
      writeFileSync(join(site.path, "password"), `${password}\r\n`);
      const given = password === undefined ? [] : ["--sudo-password-file", "password"];
      const { stdout, stderr } = await site.odradek("deploy", "--yes", "--json", ...given);
      expect(stdout + stderr).not.toContain("s3cr");
      const { findings, ...result } = JSON.parse(stdout);
      return { ...result, findings: findings.filter(({ severity }: { severity: string }) => severity === "problem") };
    };
    const refusal = (text: string) => ({
      changed: false,
      findings: [1, 2].map(() => ({ code: "sudo", message: expect.stringContaining(text) })),
    });
    expect(await deploy(undefined)).toMatchObject(refusal("sudo asks for a password"));
    expect(await deploy("s3cr")).toMatchObject(refusal("sudo does not accept the password"));
    expect(await deploy(PASSWORD)).toMatchObject({ ok: true, changed: true });
    const { code, screen } = await planOnTerminal();
    expect({ code, screen }).toMatchObject({ code: 0, screen: expect.stringContaining("Nothing to change") });
    const journal = await site.server(1).succeed("journalctl --no-pager");
    expect(journal).toContain("COMMAND=/usr/bin/bash");
    expect(screen + journal).not.toContain("s3cr");
    asRoot();
    await site.startClients();
  });

  test("a node that is down is skipped, and caught up later", async () => {
    const site = deployment();
    const retention = (number: number) =>
      site.server(number).run("grep log.retention.hours /opt/kafka/config/server.properties");
    await site.server(3).kill();
    site.edit((file) => Object.assign(file.settings, { "log.retention.hours": 24 }));
    const refused = await site.odradek("deploy", "--yes", "--json", "--skip", "3");
    expect(JSON.parse(refused.stdout)).toMatchObject({ ok: false, changed: false });
    expect(refused.stdout).toMatch(/restarting node 1 \S+ would leave \d+ partitions .*? below min.insync.replicas/);
    await site.succeed("deploy", "--yes", "--skip", "3", "--allow-downtime");
    await site.expectClientProgress();
    await site.server(3).boot();
    expect((await Promise.all([1, 2, 3].map(retention))).map(({ code }) => code)).toEqual([0, 0, 1]);
    const before = await site.server(1).succeed("systemctl show -p InvocationID kafka");
    await site.deploy();
    expect((await retention(3)).stdout).toBe("log.retention.hours=24\n");
    expect(await site.server(1).succeed("systemctl show -p InvocationID kafka")).toBe(before);
  });

  test("a running node is replaced", async () => {
    const site = deployment();
    site.edit((file) => (file.hosts[0].address = fourth));
    await site.deploy();
    await expectNodes({ 1: fourth, 2: ADDRESSES[1], 3: ADDRESSES[2] });
    expect((await site.server(1).run("systemctl is-active kafka zookeeper")).stdout).toBe("inactive\ninactive\n");
  });

  test("a dead node is replaced, and the only copies that it had are given up by a flag", async () => {
    const site = deployment();
    await cli("topics", "create", "single", "--replica-assignment", "3,2,3");
    await site.server(3).kill();
    site.edit((file) => (file.hosts[2].address = fifth));
    const refused = await site.odradek("deploy", "--yes");
    expect(refused).toMatchObject({ code: 1, stdout: expect.stringMatching(/single-0,\s+single-2\./) });
    const { findings } = JSON.parse(await site.succeed("deploy", "--yes", "--json", "--accept-data-loss"));
    expect(findings).toContainEqual(expect.objectContaining({ code: "former-node-lost" }));
    await expectNodes({ 1: fourth, 2: ADDRESSES[1], 3: fifth });
  });

  test("one run adds a node, drains another and removes it", async () => {
    const site = deployment();
    site.edit((file) => (file.hosts[1] = { id: 4, address: ADDRESSES[0] }));
    const refused = await site.odradek("deploy", "--yes");
    expect(refused).toMatchObject({ code: 1, stdout: expect.stringContaining("holds the data of broker 1") });
    await site.server(1).succeed("odradek fresh /opt/kafka --yes");

    const { steps } = await site.deploy();
    expect(steps).toContainEqual({ kind: "drain", brokers: [2] });
    await expectNodes({ 1: fourth, 3: fifth, 4: ADDRESSES[0] });
    expect(await site.server(2).succeed("ls /etc/systemd/system")).not.toMatch(/kafka|zookeeper/);
  });

  test("a dead node is removed, and the partitions that only it had start empty", async () => {
    const site = deployment();
    await site.succeed("topics", "create", "last", "--replica-assignment", "3", "--bootstrap", `${fourth}:9092`);
    await site.server(5).kill();
    site.edit((file) => file.hosts.pop());
    expect(await site.odradek("deploy", "--yes")).toMatchObject({ code: 1, stdout: expect.stringContaining("last-0") });
    await site.succeed("deploy", "--yes", "--accept-data-loss");
    expect(await site.status()).toMatchObject({ healthy: true, members: { length: 1 }, brokers: { length: 2 } });
    await site.expectClientProgress();
    await site.expectNothingLost();
  });
});
