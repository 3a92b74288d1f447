import { describe, expect, test } from "vitest";
import { eventually } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { Deployment, FATAL_ENVIRONMENT } from "./deployment.ts";
import { ADDRESSES, TestNetwork } from "./test-network.ts";

const missing = await TestNetwork.missingRequirement(["kcat"]);
if (missing !== undefined) reportSkipped(`odradek deploy with full disks: it needs ${missing}`);

describe.runIf(missing === undefined)("odradek deploy and the data disks", () => {
  const deployment = Deployment.forSuite(ADDRESSES);
  const SMALL = "/opt/kafka/logs";

  test("a disk that is not mounted stops the run, and the fix works", async () => {
    const site = deployment();
    await site.init();
    site.edit(({ settings }) => (settings["log.segment.bytes"] = 4_000_000));
    // A container has no loop devices, and preflight refuses a plain tmpfs.
    await site.server(3).succeed(`
      mkdir /small; mount -t tmpfs -o size=300m none /small; mkdir /small/l /small/u /small/w
      echo 'overlay ${SMALL} overlay nofail,lowerdir=/small/l,upperdir=/small/u,workdir=/small/w' >>/etc/fstab
      systemctl daemon-reload`);
    const refused = await site.odradek("deploy", "--yes");
    expect(refused).toMatchObject({ code: 1, stdout: expect.stringContaining(`systemctl start ${SMALL}`) });
    await site.server(3).succeed(`systemctl start ${SMALL}`);
    await site.deploy();
  });

  test("a lower retention is deployed while a full broker is out of sync", async () => {
    const site = deployment();
    await site.startClients();
    await site.server(3).succeed("mount -o remount,size=100m /small");
    await site.server(1).succeed(`
      odradek topics create big --replica-assignment 1:2:3
      /opt/kafka/bin/kafka-producer-perf-test.sh --topic big --num-records 1200 --record-size 100000 --throughput -1 \\
        --producer-props bootstrap.servers=${ADDRESSES[0]}:9092 acks=all`);
    await eventually("the doctor names the cause", async () =>
      /disk-full.*Free disk space on broker 3/.test(
        (await site.odradek("doctor", "-f", "cluster.yaml", "--json")).stdout,
      ),
    );
    site.edit(({ settings }) => (settings["log.retention.bytes"] = 10_000_000));
    await site.deploy();
    expect(await site.status()).toMatchObject({ healthy: true });
    await site.expectClientProgress();
    await site.expectNothingLost();
  });

  test("the server's own doctor notices the missing disk, and the unit mounts it", async () => {
    const server = deployment().server(3);
    await server.succeed(`systemctl stop kafka ${SMALL}`);
    expect((await server.run("odradek doctor --json")).stdout).toContain("disk-not-mounted");
    await server.succeed(`systemctl start kafka; mountpoint ${SMALL}`);
  });

  test("a roll-back also takes back the disks that a service requires", async () => {
    const site = deployment();
    const onAll = (script) => Promise.all(site.network.servers.map((server) => server.succeed(script)));
    const required = () => onAll("systemctl cat kafka | grep AssertPath || true");
    const before = await required();
    await onAll("mkdir /second; mount --bind /second /second");
    const undo = site.edit((file) =>
      Object.assign(file, { paths: { logDirs: [SMALL, "/second/logs"] }, environment: FATAL_ENVIRONMENT }),
    );
    expect((await site.odradek("deploy", "--yes")).stderr).toContain("rolled back");
    undo();
    expect(await required()).toEqual(before);
  });

  test("a disk that /etc/fstab lacks keeps the broker from starting empty after a reboot", async () => {
    const site = deployment();
    const server = site.server(3);
    await site.stopClients();
    await server.succeed(`systemctl stop kafka ${SMALL}; chown kafka ${SMALL}; sed -i /overlay/d /etc/fstab`);
    await server.reboot();
    expect((await server.run("systemctl start kafka")).stderr).toContain("Assertion failed");
    for (const command of ["deploy", "restart"])
      expect(await site.odradek(command, "--yes")).toMatchObject({
        code: 1,
        stdout: expect.stringContaining("odradek-disks.conf"),
      });
    expect(await server.succeed(`ls -A ${SMALL}`)).toBe("");

    await server.succeed("rm /etc/systemd/system/*.service.d/odradek-disks.conf");
    expect((await site.deploy()).findings).toContainEqual(expect.objectContaining({ code: "emptied-server" }));
  });

  test("a broker whose log directory is gone gets a new one", async () => {
    const site = deployment();
    await site.server(2).succeed(`systemctl stop kafka; rm -r ${SMALL}`);
    await site.deploy();
    expect(await site.status()).toMatchObject({ healthy: true });
  });
});
