import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { FLOOR } from "../../src/run/deploy/engine/floor.ts";
import { NODE_VERSION } from "../../src/run/packaging/downloads/pins.ts";
import { Project } from "../install/project.ts";
import { eventually } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { waitForHealth } from "./clients.ts";
import { Deployment, FATAL_ENVIRONMENT } from "./deployment.ts";
import { ADDRESSES, TestNetwork } from "./test-network.ts";

const missing = await TestNetwork.missingRequirement(["kcat"]);
if (missing !== undefined) reportSkipped(`odradek deploy on bare servers: it needs ${missing}`);

const SECRET = "s3cr'et $(reboot)";

describe.runIf(missing === undefined)("odradek deploy", () => {
  const deployment = Deployment.forSuite(ADDRESSES);

  let project: Project;
  let checkout: string;
  afterAll(() => project?.remove());

  test("init and deploy, from an installed package, bring up the guide's layout", async () => {
    const site = deployment();
    project = new Project();
    await project.install((await project.pack()).tarball);
    // The checkout is then an upgrade.
    const manifest = "node_modules/odradek/package.json";
    project.write(
      manifest,
      JSON.stringify({ ...JSON.parse(readFileSync(join(project.path, manifest), "utf8")), version: FLOOR }),
    );
    [checkout, site.program] = [site.program, join(project.path, "node_modules/.bin/odradek")];

    await site.init();
    const output = await site.succeed("deploy", "--yes");
    expect(output).toContain(`Clients connect to ${ADDRESSES[0]}:9092,`);
    for (const server of site.network.servers) {
      await server.succeed("cmp /opt/kafka/systemd/kafka.service /etc/systemd/system/kafka.service");
      expect(JSON.parse(await server.succeed("odradek doctor --json"))).toMatchObject({ ok: true });
    }
    await site.startClients();
    await waitForHealth(site.network, ["orders", "__consumer_offsets"]);
  });

  test("a second run changes nothing", async () => {
    const site = deployment();
    const state = () => site.server(1).succeed("find /opt/kafka/{.deploy,bin,config} -printf '%p %C@\\n'");
    const before = [await site.invocations("kafka"), await state()];
    await site.expectNoChange();
    expect([await site.invocations("kafka"), await state()]).toEqual(before);
  });

  test("a newer package upgrades, and the older one is then refused", async () => {
    const site = deployment();
    const older = site.program;
    site.program = checkout;
    // Only the installed package's version number was lowered, so the plan names the same build.
    expect(await site.succeed("deploy", "--yes")).toContain(`(Node.js ${NODE_VERSION}) with another copy`);
    expect(await site.server(1).succeed("odradek --version")).toBe(await site.succeed("--version"));
    await site.expectClientProgress();
    site.program = older;
    expect(await site.odradek("deploy", "--yes")).toMatchObject({ code: 1, stdout: expect.stringContaining(FLOOR) });
    site.program = checkout;
  });

  test("preflight reports every problem at once, and trusts no unknown host key", async ({ onTestFinished }) => {
    const site = deployment();
    const unknown = await site.odradek("deploy", "--yes", "--ssh-option", "UserKnownHostsFile=/dev/null");
    expect(unknown.code).toBe(1);
    expect(unknown.stdout.match(/Host\s+key\s+verification\s+failed/g)).toHaveLength(3);

    await site.server(3).succeed("useradd -m -p '*' plain; cp -r .ssh ~plain; chown -R plain ~plain");
    onTestFinished(
      site.edit((file) => {
        file.paths = { logDirs: ["/var/cache"] };
        file.hosts[2].ssh = "172.31.57.99";
      }),
    );
    const codes = async (...args: string[]) => {
      const { code, stdout } = await site.odradek("deploy", "--yes", "--json", ...args);
      expect([code, JSON.parse(stdout).changed]).toEqual([1, false]);
      return JSON.parse(stdout).findings.map((finding: { code: string }) => finding.code);
    };
    expect(await codes()).toEqual(expect.arrayContaining(["ssh", "data-would-be-lost", "foreign-directory"]));
    site.edit((file) => {
      file.ssh.user = "plain";
      delete file.hosts[2].ssh;
    });
    expect(await codes()).toEqual(expect.arrayContaining(["ssh", "sudo"]));
  });

  test("a setting is rolled out, the controller last, and a secret stays out of the output", async () => {
    const site = deployment();
    const { brokers } = await site.status();
    const controller = brokers.find((broker: { controller: boolean }) => broker.controller).id;
    const members = await site.invocations("zookeeper");
    site.edit((file) => Object.assign(file.settings, { "log.retention.hours": 24, "ssl.key.password": SECRET }));
    const unconfirmed = await site.odradek("deploy");
    expect(unconfirmed).toMatchObject({ code: 2, stderr: expect.stringContaining("--yes") });
    expect(await site.succeed("deploy", "--plan")).toContain("+ log.retention.hours=24");

    const output = await site.succeed("deploy", "--yes");
    expect(output).not.toContain("s3cr");
    const order = Array.from(output.matchAll(/node (\d) \S+: restart kafka/g), ([, id]) => Number(id));
    expect([order.length, order.at(-1)]).toEqual([3, controller]);
    expect(await site.server(2).succeed("cat /opt/kafka/config/server.properties")).toContain(`=${SECRET}\n`);
    expect(await site.invocations("zookeeper")).toEqual(members);
    await site.expectClientProgress();
  });

  test("a second run at the same time is refused, and an interrupted one resumes", async () => {
    const site = deployment();
    site.edit((file) => Object.assign(file.settings, { "log.retention.hours": 48 }));
    // The second node to restart hangs after its file is written, for as long as this file exists.
    const hold = "[Service]\nExecStartPre=/bin/sh -c 'while [ -e /run/hold ]; do sleep 0.1; done'\n";
    for (const server of site.network.servers)
      await server.succeed("cd /etc/systemd/system; mkdir kafka.service.d; cat >kafka.service.d/hold.conf", hold);
    const [{ nodes }] = JSON.parse(await site.succeed("deploy", "--plan", "--json")).steps;
    const held = site.server(nodes[1].id);
    await held.succeed("touch /run/hold");
    const first = site.start("deploy", "--yes");
    await eventually(
      "the second node hangs",
      async () => (await held.run("systemctl is-active kafka")).stdout === "activating\n",
      90_000,
    );
    const second = await site.odradek("deploy", "--yes");
    expect(second).toMatchObject({ code: 1, stdout: expect.stringContaining("another odradek deploy") });

    await first.stop("SIGKILL");
    const done = (await site.invocations("kafka"))[nodes[0].id - 1];
    await held.succeed("rm /run/hold");
    expect(await site.succeed("deploy", "--yes")).toContain("finish the update of an interrupted run");
    expect((await site.invocations("kafka"))[nodes[0].id - 1]).toBe(done);
    await site.expectNoChange();
    await site.expectClientProgress();
  });

  test("a node that does not come back is rolled back, and the roll stops", async () => {
    const site = deployment();
    const before = await site.invocations("kafka");
    const revert = site.edit((file) => Object.assign(file, { environment: FATAL_ENVIRONMENT }));
    const { code, stderr } = await site.odradek("deploy", "--yes");
    expect(code).toBe(1);
    expect(stderr).toMatch(/^node \d \(172\.31\.57\.6\d\) did not come up.*\n(.*\n)* {2}\| kafka: .*--no-such-option/);
    expect(stderr).toContain("It was rolled back and is up again");
    const after = await site.invocations("kafka");
    expect(after.filter((id, index) => id !== before[index])).toHaveLength(1);
    revert();
    await site.expectNoChange();
    await site.expectClientProgress();
  });

  test("restart, status, doctor and logs work from the file", async () => {
    const site = deployment();
    const before = await site.invocations("zookeeper");
    await site.succeed("restart", "2");
    expect((await site.invocations("zookeeper")).map((id, index) => id === before[index])).toEqual([true, false, true]);
    expect(await site.status()).toMatchObject({ healthy: true, underReplicated: [] });
    const jump = `ProxyCommand=ssh -F ${site.network.sshConfig} -W %h:%p ${ADDRESSES[0]}`;
    expect(await site.succeed("doctor", "-f", "cluster.yaml", "--ssh-option", jump)).toContain("3 of 3 brokers up");
    expect(await site.succeed("logs", "-f", "cluster.yaml")).toMatch(/^1 .* kafka-62 kafka\[[^]*^3 .* kafka-64 /m);

    const following = site.start("logs", "-f", "cluster.yaml", "3", "-f");
    await eventually("the journal is followed", () => following.output.includes("kafka-64"));
    await site.server(3).succeed("systemctl stop kafka");
    await eventually("a new line arrives", () => /Stopped kafka.*\n$/.test(following.output));
    expect(await following.stop("SIGINT")).toBe(0);
    const down = await site.odradek("status", "-f", "cluster.yaml");
    expect(down).toMatchObject({ code: 1, stdout: expect.stringMatching(/broker +3 .*down/) });
    await site.deploy();
    await site.expectClientProgress();
  });

  test("destroy asks for confirmation, and keeps the data by default", async () => {
    const site = deployment();
    expect((await site.odradek("destroy")).code).toBe(2);
    await site.succeed("destroy", "--yes");
    expect(await site.server(1).succeed("ls -A /opt/kafka /usr/local/bin")).toMatch(
      /^.*\nconfig\nlog\nlogs\nzookeeper\n\n.*:\n$/,
    );
    await site.deploy();
    await site.expectClientProgress();
    await site.expectNothingLost();
    await site.stopClients();
    await site.succeed("destroy", "--yes", "--data");
    for (const server of site.network.servers)
      expect(await server.succeed("ls /opt; systemctl list-unit-files | grep -E 'kafka|zookeeper' || true")).toBe("");
  });
});
