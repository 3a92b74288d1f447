import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { reportSkipped } from "../support/harness/skipped.ts";
import { installJava, SMALL_JVM, writeApacheTarball, JLINK } from "./apache-tarball.ts";
import { Deployment } from "./deployment.ts";
import { installRclone } from "./rclone.ts";
import { ADDRESSES, TestNetwork } from "./test-network.ts";

const missing = await TestNetwork.missingRequirement(["rclone", JLINK]);
if (missing !== undefined) reportSkipped(`deploying a backup timer: it needs ${missing}`);

/** The tests start each run themselves. */
const SECTION = { host: 1, directory: "/mnt/backups/kafka", schedule: "2150-01-01", maxAge: "1h" };
const RUN = "systemctl start odradek-backup";
const COUNT_BACKUPS = "ls /mnt/backups/kafka/cluster-*/backup.json | wc -l";
const FIND_TIMER =
  "find /etc/systemd /opt -name 'odradek-backup*' -o -name backup-rclone.conf -o -name .backup-programs";

const kinds = ({ steps }: { steps: { kind: string }[] }): string[] => steps.map(({ kind }) => kind);

describe.runIf(missing === undefined)("a cluster with a backup section", () => {
  const deployment = Deployment.forSuite(ADDRESSES);
  const folder = `%h $HOME \${USER} "a" 'b' ; c`;

  async function findings(): Promise<string[]> {
    const { stdout } = await deployment().odradek("deploy", "--plan", "--json");
    return JSON.parse(stdout).findings.flatMap(({ check, code }) => (check === "backup-timer" ? code : []));
  }

  test("is checked before anything changes", async () => {
    const site = deployment();
    await site.init();
    await site.deploy();
    await site.server(1).succeed("mkdir -p /mnt/backups/postgres");
    const remote = { remote: `disk:/srv/remote/${folder}`, rcloneConfig: "rclone.conf" };
    site.edit((file) => (file.backup = { ...SECTION, ...remote, schedule: "0 * * * *", directory: "/mnt/backups" }));
    expect(await findings()).toEqual(["backup-schedule", "backup-remote", "missing-tools", "foreign-directory"]);
    site.edit((file) => Object.assign(file.backup, SECTION));
    writeFileSync(join(site.path, "rclone.conf"), "[disk]\ntype = local\n");
    await installRclone(site.server(1));
    expect(await findings()).toEqual(["backup-disk"]);
  });

  test("gets a timer, whose backups are expected before it has run", async () => {
    const site = deployment();
    expect(kinds(await site.deploy())).toEqual(["backup"]);
    expect((await site.status()).backup).toMatchObject({
      local: { lastComplete: null },
      remote: { lastComplete: null },
    });
    expect(await site.server(1).succeed("stat -c '%a %U' /opt/kafka/config/backup-rclone.conf")).toBe("600 kafka\n");
    await site.expectNoChange();
  });

  test("is backed up while the host's broker is down, to the path as it was written", async () => {
    const host = deployment().server(1);
    await host.succeed(`install -d -o kafka /srv/remote; systemctl stop kafka; ${RUN}; systemctl start kafka`);
    expect(await host.succeed("ls /srv/remote")).toBe(`${folder}\n`);
  });

  test("takes the timer's directory neither for a backup on this machine, nor for a recovery's", async () => {
    const site = deployment();
    const backup = await site.odradek("backup", SECTION.directory, "-f", "cluster.yaml");
    expect(backup).toMatchObject({ code: 1, stderr: expect.stringContaining(RUN) });
    const recovery = await site.odradek("recover", "--backup", SECTION.directory, "-f", "cluster.yaml");
    expect(recovery).toMatchObject({ code: 1, stderr: expect.stringContaining("is on node 1") });
  });

  test("gets a deleted topic back from the host's backup, while another application runs", async () => {
    const site = deployment();
    const kcat = `kcat -q -b ${ADDRESSES[0]}:9092 -t invoices`;
    const read = () => site.shell(`${kcat} -C -e -f '%o=%s '`);
    await site.startClients();
    await site.shell(`seq 5 | ${kcat} -P -p 0`);
    await site.server(1).succeed(RUN);
    await site.succeed("topics", "delete", "invoices", "--bootstrap", `${ADDRESSES[0]}:9092`);
    const brokers = await site.invocations("kafka");

    const onHost = [SECTION.directory, "-f", "cluster.yaml"];
    expect(await site.succeed("backup", ...onHost, "--list")).toContain("invoices");
    await site.succeed("restore", ...onHost, "--topic", "invoices");
    expect(await read()).toBe("0=1 1=2 2=3 3=4 4=5 ");

    await site.succeed("topics", "delete", "invoices", "--bootstrap", `${ADDRESSES[0]}:9092`);
    await site.shell(`echo 6 | ${kcat} -P -p 0`);
    const asked = await site.odradek("restore", ...onHost, "--topic", "invoices");
    expect([asked.code, asked.stderr]).toEqual([2, expect.stringContaining("confirm with --yes")]);
    await site.succeed("restore", ...onHost, "--topic", "invoices", "--yes");
    expect(await read()).toMatch(/^0=1 1=2 2=3 3=4 4=5 \d+=6 $/);

    await site.expectClientProgress();
    await site.expectNothingLost();
    await site.stopClients();
    expect(await site.invocations("kafka")).toEqual(brokers);
    expect(await findings()).toEqual(["backup-disk"]);
  });

  test("is not backed up while the disk can't be mounted", async () => {
    const host = deployment().server(1);
    await host.succeed("echo 'none /mnt/backups nosuchfs nofail' >>/etc/fstab; systemctl daemon-reload");
    expect((await host.run(RUN)).stderr).toContain("dependency");
    expect(await findings()).toEqual(["disk-not-mounted"]);
    await host.succeed("sed -i /nosuchfs/d /etc/fstab; systemctl daemon-reload");
  });

  test("moves and loses the timer with the section, and keeps the backups", async () => {
    const site = deployment();
    const brokers = await site.invocations("kafka");
    site.edit((file) => (file.backup = { ...SECTION, host: 2 }));
    expect(kinds(await site.deploy())).toEqual(["remove-backup", "backup"]);
    await site.server(2).succeed(RUN);
    site.edit((file) => delete file.backup);
    expect(kinds(await site.deploy())).toEqual(["remove-backup"]);
    expect((await site.status()).backup).toBeUndefined();
    for (const number of [1, 2])
      expect(await site.server(number).succeed(`${FIND_TIMER}; ${COUNT_BACKUPS}`)).toBe("1\n");
    expect(await site.invocations("kafka")).toEqual(brokers);
  });

  test("is not advised to give up a server that refuses the ssh key", async () => {
    const site = deployment();
    site.edit((file) => (file.ssh.user = "nobody"));
    const { stderr } = await site.odradek("recover", "-f", "cluster.yaml", "--plan");
    expect(stderr).toContain("Correct the user and key");
    expect(stderr).not.toContain("--lost");
  });
});

describe.runIf(missing === undefined)("a secured server with a backup section", () => {
  const [address] = ADDRESSES;
  const deployment = Deployment.forSuite([address]);
  const backUp = () => deployment().server(1).succeed(`${RUN}; ${COUNT_BACKUPS}`);

  test("is backed up after its secrets are replaced", async () => {
    const site = deployment();
    await site.init("--secure");
    site.edit((file) =>
      Object.assign(file, { hosts: [{ id: 1, address }], paths: { chroot: "/kafka" }, backup: SECTION }),
    );
    await site.deploy();
    await site.succeed("deploy", "--yes", "--rotate-secrets", "--finish-rotation");
    expect(await backUp()).toBe("1\n");
    expect((await site.status()).backup.local.lastComplete).not.toBeNull();
  });

  test("is backed up under Apache's engine, and destroy keeps the backup", async () => {
    const site = deployment();
    const [tarball] = await Promise.all([writeApacheTarball(site.path), installJava(site.network.servers)]);
    site.edit((file) =>
      Object.assign(file, { engine: "apache", tarball, environment: { kafka: SMALL_JVM, zookeeper: SMALL_JVM } }),
    );
    expect(kinds(await site.deploy()).slice(-2)).toEqual(["stage-backup", "backup"]);
    expect(await backUp()).toBe("1\n");
    expect(await site.succeed("destroy", "--yes", "--data")).not.toContain("--stop-monitoring");
    expect(await site.server(1).succeed(`test ! -e /opt/kafka; ${FIND_TIMER}; ${COUNT_BACKUPS}`)).toBe("1\n");
  });

  test("is backed up beside that backup as a new cluster with KRaft", async () => {
    const site = deployment();
    const engine = { tarball: await writeApacheTarball(site.path, "4.4.0"), kraft: true, paths: undefined };
    site.edit((file) => Object.assign(file, engine, { environment: { kafka: SMALL_JVM, controller: SMALL_JVM } }));
    await site.deploy();
    expect(await backUp()).toBe("2\n");
    await site.expectNoChange();
  });
});
