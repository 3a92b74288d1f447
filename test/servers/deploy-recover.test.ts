import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { run } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { BOOTSTRAP, PARTITIONS, Producer } from "./clients.ts";
import { Deployment } from "./deployment.ts";
import { ADDRESSES, SPARE_ADDRESSES, TestNetwork } from "./test-network.ts";

const missing = await TestNetwork.missingRequirement(["kcat"]);
if (missing !== undefined) reportSkipped(`recovering bare servers: it needs ${missing}`);

const [SPARE] = SPARE_ADDRESSES;
const AS_ADMIN = ["--command-config", "cluster-secrets/admin.properties"];
const KCAT = "kcat -F cluster-secrets/admin.librdkafka.properties -q";
const RECOVER = ["recover", "-f", "cluster.yaml"];

describe.runIf(missing === undefined)("a secured cluster", () => {
  const deployment = Deployment.forSuite([...ADDRESSES, SPARE]);
  const acknowledged: string[] = [];
  const admin = (line: string) => deployment().succeed(...line.split(" "), ...AS_ADMIN);
  const recover = async (...more: string[]) =>
    JSON.parse(await deployment().succeed(...RECOVER, "--yes", "--json", ...more));

  async function shell(script: string): Promise<string> {
    const [program, ...args] = deployment().network.admin("bash", "-ec", script);
    const { code, stdout, stderr } = await run(program, args, { cwd: deployment().path, timeoutMs: 60_000 });
    if (code !== 0) throw new Error(`${script} exited with ${code}: ${stderr}`);
    return stdout;
  }

  /** As a SCRAM user, who needs ACLs. */
  async function produce(): Promise<Producer> {
    const login = {
      user: "shop",
      password: "shop-password",
      caFile: join(deployment().path, "cluster-secrets/ca.pem"),
    };
    const producer = new Producer(deployment().network, "orders", BOOTSTRAP, login);
    onTestFinished(() => producer.kill());
    while (producer.acknowledged.length <= 100) await producer.progress();
    return producer;
  }

  async function duringWrites(disaster: () => Promise<unknown>): Promise<void> {
    const producer = await produce();
    await disaster();
    await producer.kill();
    acknowledged.push(...producer.acknowledged);
  }

  async function expectEveryRecord(next: string): Promise<void> {
    const producer = await produce();
    await producer.expectNothingLost(acknowledged);
    acknowledged.push(...producer.acknowledged);
    expect(await shell(`echo ${next} | ${KCAT} -P -t notes; ${KCAT} -G audit -e notes`)).toBe(`${next}\n`);
    expect(await deployment().status()).toMatchObject({ healthy: true });
    expect(await recover()).toMatchObject({ kind: "nothing", changed: false });
    expect((await deployment().status()).retentionSuspended).toContain("orders");
    await deployment().succeed("retention", "confirm", "-f", "cluster.yaml", "--yes");
    expect(await deployment().status()).not.toHaveProperty("retentionSuspended");
  }

  test("is left alone while it is healthy", async () => {
    const site = deployment();
    await site.init("--secure");
    site.edit((file) => (file.settings["offsets.topic.num.partitions"] = 5));
    await site.deploy();
    writeFileSync(join(site.path, "password"), "shop-password\n");
    await admin(`topics create orders --partitions ${PARTITIONS} --replication-factor 3`);
    await admin("users create shop --password-file password");
    await admin("acls add --principal shop --producer --consumer --topic orders --group readers");
    await site.succeed("backup", "backup", "-f", "cluster.yaml");
    await admin("topics create notes --partitions 1 --replication-factor 3");
    expect(
      await shell(`echo first | ${KCAT} -P -t notes; ${KCAT} -G audit -X auto.offset.reset=earliest -e notes`),
    ).toBe("first\n");
    expect(await recover()).toMatchObject({ kind: "nothing", changed: false });
  });

  test("is rebuilt from the brokers' disks and a backup when ZooKeeper's data is lost", async () => {
    const site = deployment();
    const lose = `systemctl stop zookeeper
      rm -r $(sed -nE 's/^data(Log)?Dir=//p' /opt/kafka/config/zookeeper.properties)`;
    await duringWrites(() => Promise.all([1, 2, 3].map((id) => site.server(id).succeed(lose))));
    expect(await recover("--backup", "backup")).toMatchObject({ kind: "rebuild", changed: true });
    await expectEveryRecord("second");
    const acl = await site.server(2).succeed("odradek zk getAcl /config/users/shop");
    expect(acl).toContain("x509");
    expect(acl).not.toContain("world");
  });

  test("is rebuilt from the survivor when two of three servers are lost", async () => {
    const site = deployment();
    const wipe = `systemctl kill -s KILL kafka zookeeper; systemctl disable --now kafka zookeeper
      rm -r /opt/kafka /etc/systemd/system/kafka.service /etc/systemd/system/zookeeper.service; systemctl daemon-reload`;
    await duringWrites(() => Promise.all([site.server(2).succeed(wipe), site.server(3).kill()]));
    const refused = await site.odradek(...RECOVER, "--yes");
    expect(refused).toMatchObject({ code: 1, stderr: expect.stringContaining("--lost") });
    site.edit((file) => (file.hosts[2] = { id: 3, address: SPARE }));
    expect(await recover("--lost", "3")).toMatchObject({ kind: "survivor", changed: true });
    await expectEveryRecord("third");
  });

  test("gives up a partition that waits for a lost broker, while it runs", async () => {
    const server = deployment().server(2);
    await admin("topics create single --partitions 3 --replication-factor 1");
    await server.succeed("systemctl stop kafka; rm -r /opt/kafka/logs/*");
    expect(await recover("--lost", "2")).toMatchObject({ kind: "partitions", changed: true });
    const write = `for p in 0 1 2; do echo x | ${KCAT} -P -t single -p $p; done`;
    expect(await shell(`${write}; ${KCAT} -C -t single -e`)).toBe("x\nx\nx\n");
    await server.succeed("systemctl start kafka");
  });

  test("goes on with the survivor alone when the lost hosts leave the file", async () => {
    const site = deployment();
    const lost: { address: string }[] = [];
    site.edit((file) => lost.push(...file.hosts.splice(1)));
    const servers = site.network.servers.filter(({ address }) => lost.some((host) => host.address === address));
    await duringWrites(() => Promise.all(servers.map((server) => server.kill())));
    expect(await recover("--lost", "2,3")).toMatchObject({ kind: "survivor", changed: true });
    await expectEveryRecord("fourth");
    await site.expectNoChange();
  });
});

describe.runIf(missing === undefined)("a broker whose unit names a JAAS file", () => {
  const [ADDRESS] = ADDRESSES;
  const deployment = Deployment.forSuite([ADDRESS]);
  const MODULE = "org.apache.zookeeper.server.auth.DigestLoginModule required";
  const OPTIONS = "-Dunused=1 -Djava.security.auth.login.config=/etc/jaas.conf";

  test("is backed up with its login to ZooKeeper", async () => {
    const site = deployment();
    const server = site.server(1);
    await server.write(
      "/etc/jaas.conf",
      `Server { ${MODULE} user_broker="example"; };
      Client { ${MODULE} username="broker" password="example"; };`,
    );
    await server.write("/etc/kafka.env", `KAFKA_OPTS="${OPTIONS}"\n`);
    await server.succeed("chmod 600 /etc/kafka.env; mkdir /etc/systemd/system/kafka.service.d");
    await server.write("/etc/systemd/system/kafka.service.d/jaas.conf", "[Service]\nEnvironmentFile=/etc/kafka.env\n");
    await site.init();
    site.edit((file) => {
      file.hosts.splice(1);
      file.settings["zookeeper.set.acl"] = true;
      file.environment = { zookeeper: { KAFKA_OPTS: OPTIONS } };
    });
    await site.deploy();
    writeFileSync(join(site.path, "password"), "shop-password\n");
    await site.succeed("users", "create", "shop", "--password-file", "password", "--bootstrap", ADDRESS);
    await site.succeed("topics", "create", "notes", "--bootstrap", ADDRESS);
    await server.succeed("echo first | odradek produce notes");
    await site.succeed("backup", "backup", "-f", "cluster.yaml");
  });

  test("is recovered with that login, on the server and over ssh", async () => {
    const site = deployment();
    const server = site.server(1);
    await server.succeed(`systemctl stop kafka zookeeper
      for path in $(sed -nE 's/^data(Log)?Dir=//p' /opt/kafka/config/zookeeper.properties); do rm -rf "$path/version-2"; done`);
    expect(JSON.parse(await server.succeed("odradek recover --plan --json"))).toMatchObject({ kind: "rebuild" });

    const { code, stdout, stderr } = await site.odradek(...RECOVER, "--backup", "backup", "--yes", "--json");
    expect({ code, stderr }).toMatchObject({ code: 0 });
    expect(JSON.parse(stdout)).toMatchObject({ kind: "rebuild", changed: true });
    expect(stderr).toContain(`node 1 (${ADDRESS}): read (1 of 1)`);
    expect(await server.succeed("odradek consume notes --from-beginning --max 1")).toContain("first");
    const acl = await server.succeed(`KAFKA_OPTS='${OPTIONS}' odradek zk getAcl /config/users/shop`);
    expect(acl).toMatch(/sasl.*broker/);
    expect(acl).not.toContain("world");
  });
});
