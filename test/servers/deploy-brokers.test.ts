import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { reportSkipped } from "../support/harness/skipped.ts";
import { installJava, SMALL_JVM, writeApacheTarball, JLINK } from "./apache-tarball.ts";
import { BOOTSTRAP, FAILOVER_MS_MAX, PARTITIONS, Producer } from "./clients.ts";
import { Deployment } from "./deployment.ts";
import { succeed } from "./shell.ts";
import { ADDRESSES, SPARE_ADDRESSES, TestNetwork } from "./test-network.ts";

const missing = await TestNetwork.missingRequirement(["kcat", JLINK]);
if (missing !== undefined) reportSkipped(`several brokers on bare servers: it needs ${missing}`);

const [SPARE] = SPARE_ADDRESSES;
const SIX = [1, 2, 3, 2001, 2002, 2003];
const AT_FIRST = ["--bootstrap", `${ADDRESSES[0]}:9092`];

function setBrokers(site: Deployment, brokers: number | undefined): void {
  site.edit((file) => {
    file.settings["offsets.topic.num.partitions"] = 6;
    for (const host of file.hosts) host.brokers = brokers;
  });
}

/** Asks with kcat, and returns the ids of the brokers that have replicas. */
async function expectReplicasApart(site: Deployment, ...connection: string[]): Promise<number[]> {
  const options = connection.length > 0 ? connection : ["-b", `${ADDRESSES[0]}:9092`];
  const { brokers, topics } = JSON.parse(await succeed(site.network.admin("kcat", "-L", "-J", ...options)));
  const machines = new Map(brokers.map(({ id, name }) => [id, name.split(":")[0]]));
  const partitions = topics.flatMap((topic) => topic.partitions.map(({ replicas }) => replicas.map(({ id }) => id)));
  expect(partitions.filter((ids) => new Set(ids.map((id) => machines.get(id))).size !== 3)).toEqual([]);
  return [...new Set<number>(partitions.flat())].toSorted((a, b) => a - b);
}

async function expectHealthy(site: Deployment, ids = SIX): Promise<void> {
  expect(await site.status()).toMatchObject({ healthy: true, brokers: ids.map((id) => ({ id })) });
}

describe.runIf(missing === undefined)("a new cluster with second brokers added", () => {
  const deployment = Deployment.forSuite([...ADDRESSES, SPARE]);
  const used = () => [1, 2, 4].map((number) => deployment().server(number));

  test("gives them partitions under clients", async () => {
    const site = deployment();
    await site.init();
    setBrokers(site, undefined);
    await site.deploy();
    await site.startClients();
    setBrokers(site, 2);
    expect((await site.deploy()).steps.map(({ kind }) => kind)).toEqual(["roll", "start", "check"]);
    await site.succeed("rebalance", "--execute", ...AT_FIRST);
    expect(await expectReplicasApart(site)).toEqual(SIX);
    await expectHealthy(site);
    await site.expectNoChange();
    const { findings } = JSON.parse(await site.succeed("doctor", "-f", "cluster.yaml", "--json"));
    expect(findings.map(({ code }) => code)).toEqual(["plaintext-listener"]);
    expect(await site.succeed("logs", "-f", "cluster.yaml", "1")).toContain(" kafka-2[");
    expect(await site.server(1).succeed("systemctl show -p Environment kafka-2")).toMatch(/ODRADEK_MEMORY=\d+m/);
    await site.expectClientProgress();
  });

  test("goes on when a server is lost, and when it is replaced", async () => {
    const site = deployment();
    await site.server(3).kill();
    await site.expectClientProgress();
    const listed = async () => JSON.parse(await succeed(site.network.admin("kcat", "-L", "-J", "-b", ADDRESSES[0])));
    await expect.poll(async () => (await listed()).brokers.length, { timeout: FAILOVER_MS_MAX, interval: 500 }).toBe(4);
    expect(await site.odradek("topics", "create", "crowded", ...AT_FIRST)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("3 replicas need as many racks"),
    });
    site.edit((file) => (file.hosts[2].address = SPARE));
    await site.deploy();
    await expectHealthy(site);
    expect(await expectReplicasApart(site)).toEqual(SIX);
    await site.expectClientProgress();
  });

  test("is swapped to Apache Kafka, which keeps new replicas apart too", async () => {
    const site = deployment();
    const [tarball] = await Promise.all([writeApacheTarball(site.path), installJava(used())]);
    const environment = { kafka: SMALL_JVM, zookeeper: SMALL_JVM };
    site.edit((file) => Object.assign(file, { engine: "apache", tarball, environment }));
    await site.deploy();
    for (const server of used())
      expect(await server.succeed("readlink /proc/$(systemctl show -P MainPID kafka-2)/exe")).toMatch(/java\n$/);
    await site.succeed("topics", "create", "later", "--partitions", "12", ...AT_FIRST);
    await site.succeed("topics", "alter", "later", "--partitions", "24", ...AT_FIRST);
    expect(await expectReplicasApart(site)).toEqual(SIX);
    await site.expectClientProgress();
  });

  test("is drained back to one broker on each server, with no acknowledged record lost", async () => {
    const site = deployment();
    setBrokers(site, undefined);
    // Holds the first broker that is removed between its drain and its stop.
    await site.server(1).succeed(`mkdir -p /run/systemd/system/kafka-2.service.d; cd $_
      printf '[Service]\\nExecStop=+sh -c "touch /run/stopping; until [ -e /run/go ]; do sleep 0.1; done"\\n' >hold.conf
      systemctl daemon-reload`);
    const createLate = async () => {
      await site.server(1).succeed("until [ -e /run/stopping ]; do sleep 0.1; done");
      await site.succeed("topics", "create", "late", "--replica-assignment", "2:2001:2003", ...AT_FIRST);
      await site.server(1).succeed("touch /run/go");
    };
    const [{ steps }] = await Promise.all([site.deploy(), createLate()]);
    expect(steps[0]).toEqual({ kind: "drain", brokers: [2001, 2002, 2003] });
    expect(await expectReplicasApart(site)).toEqual([1, 2, 3]);
    await expectHealthy(site, [1, 2, 3]);
    await site.expectNoChange();
    await site.expectClientProgress();
    await site.expectNothingLost();
  });
});

describe.runIf(missing === undefined)("two brokers on each server from the start", () => {
  const deployment = Deployment.forSuite(ADDRESSES);
  const admin = (line: string) =>
    deployment().succeed(...line.split(" "), "--command-config", "cluster-secrets/admin.properties");
  const asAdmin = () => ["-F", join(deployment().path, "cluster-secrets/admin.librdkafka.properties")];
  const acknowledged: string[] = [];
  let producer: Producer;
  afterAll(() => producer?.kill());

  async function produce(): Promise<void> {
    const { network, path } = deployment();
    const login = { user: "shop", password: "shop-password", caFile: join(path, "cluster-secrets/ca.pem") };
    producer = new Producer(network, "orders", BOOTSTRAP.replaceAll(":9092", ":9193"), login);
    while (producer.acknowledged.length <= 100) await producer.progress();
  }

  async function expectEveryRecord(): Promise<void> {
    await producer.progress();
    await producer.expectNothingLost(acknowledged);
    acknowledged.push(...producer.acknowledged);
  }

  test("are secured in stages under a producer", async () => {
    const site = deployment();
    await site.init();
    setBrokers(site, 2);
    expect((await site.deploy()).bootstrap).toBe(ADDRESSES.map((one) => `${one}:9092,${one}:9192`).join());
    await site.succeed("topics", "create", "orders", "--partitions", String(PARTITIONS), ...AT_FIRST);
    producer = new Producer(site.network, "orders");
    site.edit((file) => (file.security = true));
    expect(await site.deploy()).toMatchObject({ plaintext: { clients: [{ clientIds: ["kafkajs"] }] } });
    await expectEveryRecord();
    writeFileSync(join(site.path, "password"), "shop-password\n");
    await admin("users create shop --password-file password");
    await admin("acls add --principal shop --producer --consumer --topic orders --group readers");
    await site.succeed("deploy", "--close-plaintext", "--yes");
    await expectHealthy(site);
  });

  test("get new secrets, and restart", async () => {
    const site = deployment();
    await site.succeed("deploy", "--rotate-secrets", "--yes");
    await produce();
    await site.succeed("deploy", "--finish-rotation", "--yes");
    await site.expectNoChange();
    const before = await site.invocations("kafka-2");
    await site.succeed("restart", "2");
    expect((await site.invocations("kafka-2")).map((id, index) => id !== before[index])).toEqual([false, true, false]);
    await expectEveryRecord();
  });

  test("are recovered from one server", async () => {
    const site = deployment();
    const wipe = `systemctl kill -s KILL kafka kafka-2 zookeeper; systemctl disable --now kafka kafka-2 zookeeper
      rm -r /opt/kafka /etc/systemd/system/kafka*.service /etc/systemd/system/zookeeper.service; systemctl daemon-reload`;
    await Promise.all([2, 3].map((id) => site.server(id).succeed(wipe)));
    const result = JSON.parse(await site.succeed("recover", "-f", "cluster.yaml", "--yes", "--json"));
    expect(result).toMatchObject({ kind: "survivor", changed: true });
    await expectHealthy(site);
    await expectReplicasApart(site, ...asAdmin());
    await produce();
    await expectEveryRecord();
  });

  test("are all destroyed", async () => {
    const site = deployment();
    await site.succeed("destroy", "--data", "--yes");
    expect(await site.server(1).succeed("ls /opt /etc/systemd/system")).not.toContain("kafka");
  });
});
