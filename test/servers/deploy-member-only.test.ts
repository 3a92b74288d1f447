import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { serverTarball } from "../support/deploy/server-tarball.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { installJava, SMALL_JVM, writeApacheTarball, JLINK } from "./apache-tarball.ts";
import { Deployment } from "./deployment.ts";
import { ADDRESSES, SPARE_ADDRESSES, TestNetwork } from "./test-network.ts";

const missing = await TestNetwork.missingRequirement(["kcat", JLINK]);
if (missing !== undefined) reportSkipped(`a host that is only a member: it needs ${missing}`);

const [SPARE] = SPARE_ADDRESSES;
const FILE = ["-f", "cluster.yaml"];
const SETTINGS = { "offsets.topic.num.partitions": 2 };
const HEALTHY = { healthy: true, members: { length: 3 }, brokers: { length: 2 } };

async function unitsOn(server) {
  const script =
    "for unit in zookeeper kafka-controller kafka odradek-registry; do ! systemctl -q is-active $unit || echo $unit; done";
  return (await server.succeed(script)).match(/.+/g);
}

describe.runIf(missing === undefined)("a secured cluster whose first host is only a member", () => {
  const deployment = Deployment.forSuite([...ADDRESSES, SPARE]);
  const KCAT = "kcat -F cluster-secrets/admin.librdkafka.properties -q -t notes";

  async function expectWhole() {
    expect(await deployment().status()).toMatchObject(HEALTHY);
    expect(await deployment().shell(`${KCAT} -C -e`)).toBe("first\n");
    await deployment().expectNoChange();
  }

  test("is deployed and backed up", async () => {
    const site = deployment();
    await site.init("--secure", "--racks", "c,a,b", "--zookeeper-only", ADDRESSES[0]);
    site.edit((file) => Object.assign(file, { registry: true, settings: SETTINGS }));
    await site.deploy();
    await site.shell(`echo first | ${KCAT} -P`);
    expect(await unitsOn(site.server(1))).toEqual(["zookeeper"]);
    expect(await site.server(1).succeed("ls /opt/kafka/config/security")).toBe("zookeeper\n");
    await site.succeed("backup", "copy", ...FILE);
  });

  test("is inspected and restarted", async () => {
    const site = deployment();
    const { findings } = JSON.parse(await site.succeed("doctor", ...FILE, "--json"));
    expect(findings.filter(({ code, message }) => message.includes(ADDRESSES[0]) && !code.includes("disk"))).toEqual(
      [],
    );
    await site.succeed("restart", "1");
    expect(await site.succeed("logs", "--file", "cluster.yaml", "1")).toContain("zookeeper");
  });

  test("gives that host a broker, and drains it again", async () => {
    const site = deployment();
    const revert = site.edit((file) => (file.hosts[0].brokers = 1));
    await site.deploy();
    await site.shell(
      "odradek topics alter notes --replication-factor 3 --command-config cluster-secrets/admin.properties",
    );
    revert();
    await site.deploy();
    expect(await unitsOn(site.server(1))).toEqual(["zookeeper"]);
    await expectWhole();
  });

  test("is recovered after the loss of that host and of all ZooKeeper data", async () => {
    const site = deployment();
    await site.server(1).kill();
    for (const id of [2, 3])
      await site.server(id).succeed("systemctl stop zookeeper; rm -r /opt/kafka/{,log/}zookeeper/version-2");
    site.edit((file) => (file.hosts[0].address = SPARE));
    await site.succeed("recover", ...FILE, "--yes", "--lost", "1", "--backup", "copy");
    expect(await unitsOn(site.server(4))).toEqual(["zookeeper"]);
    await expectWhole();
  });

  test("is destroyed, and restored with its offsets", async () => {
    const site = deployment();
    await site.succeed("destroy", "--yes", "--data");
    expect(await unitsOn(site.server(4))).toBeNull();
    await site.deploy();
    await site.succeed("restore", "copy", "--keep-offsets", ...FILE, "--yes");
    await expectWhole();
  });

  test("gets new secrets", async () => {
    await deployment().succeed("deploy", "--yes", "--rotate-secrets");
    await deployment().succeed("deploy", "--yes", "--finish-rotation");
    await expectWhole();
  });
});

describe.runIf(missing === undefined)("a cluster by hand whose last host is only a member", () => {
  const deployment = Deployment.forSuite(ADDRESSES);
  const KCAT = `kcat -b ${ADDRESSES[0]} -q -t notes`;

  test("is adopted", async () => {
    const site = deployment();
    const tarball = readFileSync(await serverTarball());
    const factors = ["default", "offsets.topic", "transaction.state.log"].map((name) => [
      `${name}.replication.factor`,
      2,
    ]);
    await site.setUpByHand(
      (server) => server.succeed("tar -xz -C /opt; mv /opt/odradek-* /opt/kafka", tarball),
      () => ({ ...SETTINGS, ...Object.fromEntries(factors) }),
    );
    await site.server(3).succeed("systemctl stop kafka; rm /etc/systemd/system/kafka.service; systemctl daemon-reload");
    await site.shell(`echo first | ${KCAT} -P`);
    await site.init("--adopt");
    await site.deploy();
    expect(await site.status()).toMatchObject(HEALTHY);
    await site.server(3).succeed("/opt/kafka/bin/odradek status");
    await site.expectNoChange();
  });

  test("changes to Apache Kafka and to KRaft, where that host is only a controller", async () => {
    const site = deployment();
    const [tarball] = await Promise.all([writeApacheTarball(site.path, "3.9.2"), installJava(site.network.servers)]);
    const environment = { kafka: SMALL_JVM, zookeeper: SMALL_JVM, controller: SMALL_JVM };
    site.edit((file) => Object.assign(file, { engine: "apache", tarball, environment }));
    site.edit((file) => (file.settings["inter.broker.protocol.version"] = "3.9"));
    await site.succeed("deploy", "--yes", "--allow-downtime");
    site.edit((file) => (file.kraft = true));
    await site.succeed("deploy", "--yes", "--accept-irreversible");
    expect(await unitsOn(site.server(3))).toEqual(["kafka-controller"]);
    expect(await site.shell(`${KCAT} -C -e`)).toBe("first\n");
    await site.expectNoChange();
  });
});
