import { describe, expect, test } from "vitest";
import { eventually } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { installJava, SMALL_JVM, writeApacheTarball, JLINK } from "./apache-tarball.ts";
import { COMMAND_MS_MAX, Deployment } from "./deployment.ts";
import { Queue } from "./queue.ts";
import { ADDRESSES, SPARE_ADDRESSES, TestNetwork } from "./test-network.ts";

const missing = await TestNetwork.missingRequirement(["kcat", JLINK]);
if (missing !== undefined) reportSkipped(`the way to Kafka 4 on bare servers: it needs ${missing}`);

const SET_ASIDE = "/opt/kafka/logs/@set-aside-7";
const environment = { kafka: SMALL_JVM, zookeeper: SMALL_JVM, controller: SMALL_JVM };

describe.runIf(missing === undefined)("the way to Kafka 4, under load", () => {
  const [fourth] = SPARE_ADDRESSES;
  const deployment = Deployment.forSuite([...ADDRESSES, fourth]);
  const CONSENT = ["deploy", "--yes", "--accept-irreversible"];

  /** The units that run on each server. */
  async function units(): Promise<string[]> {
    const script =
      "for unit in zookeeper kafka-controller kafka; do ! systemctl -q is-active $unit || echo $unit; done";
    const found = await Promise.all(deployment().network.servers.map((server) => server.succeed(script)));
    return found.map((lines) => lines.trim().replaceAll("\n", " "));
  }

  async function expectRefusal(text: string): Promise<void> {
    const { code, stdout } = await deployment().odradek(...CONSENT);
    expect([code, stdout]).toEqual([1, expect.stringContaining(text)]);
  }

  test("swaps Odradek for Apache Kafka 3.9.2, back again, and once more", async () => {
    const site = deployment();
    await site.init();
    const [tarball] = await Promise.all([writeApacheTarball(site.path, "3.9.2"), installJava(site.network.servers)]);
    await site.deploy();
    await site.startClients();
    const swap = () => site.edit((file) => Object.assign(file, { engine: "apache", tarball, environment }));
    const revert = swap();
    await new Queue(site).setUp(() => expectRefusal("first stop their queue consumers"));
    await site.deploy();
    await site.expectClientProgress();
    revert();
    await site.deploy();
    expect(await site.status()).toMatchObject({
      healthy: true,
      brokers: ADDRESSES.map(() => ({ build: expect.any(String) })),
    });
    await site.expectClientProgress();
    swap();
    await site.deploy();
    expect(await site.server(1).succeed("cat /opt/kafka/config/server.properties")).toContain("protocol.version=2.7\n");
    await site.expectClientProgress();
  });

  test("raises the protocol, but not on --yes alone", async () => {
    const site = deployment();
    site.edit((file) => (file.settings = { "inter.broker.protocol.version": "3.9" }));
    const { code, stdout, stderr } = await site.odradek("deploy", "--yes");
    expect([code, stdout + stderr]).toEqual([2, expect.stringMatching(/never again lower it.*--accept-irreversible/s)]);
    await site.succeed(...CONSENT);
    await site.expectClientProgress();
    const revert = site.edit((file) =>
      Object.assign(file, { engine: "odradek", tarball: undefined, settings: undefined }),
    );
    await expectRefusal("takes a full stop");
    revert();
  });

  test("migrates to KRaft, and resumes after an interruption", async () => {
    const site = deployment();
    // Odradek leaves such a directory after a failover. Apache loads it as a log at its next start.
    await site
      .server(2)
      .succeed(`runuser -u kafka -- sh -c 'mkdir -p ${SET_ASIDE}/entry; echo kept >${SET_ASIDE}/entry/note'`);
    site.edit((file) => (file.kraft = true));
    const interrupted = site.start(...CONSENT, "--timeout", "120000");
    const isHalfway = () =>
      !interrupted.running || /\] Wait until the controllers have copied.*: restart kafka/s.test(interrupted.output);
    await eventually("the brokers begin to leave ZooKeeper", isHalfway, COMMAND_MS_MAX);
    expect(interrupted.running ? "running" : interrupted.output).toBe("running");
    await interrupted.stop("SIGKILL");
    await site.succeed(...CONSENT);
    expect(await units()).toEqual([...ADDRESSES.map(() => "kafka-controller kafka"), ""]);
    expect(await site.server(1).succeed("ls /opt/kafka/zookeeper /etc/systemd/system")).toMatch(
      /^(?!.*zookeeper\.service).*version-2/s,
    );
    expect(await site.status()).toMatchObject({
      healthy: true,
      members: [],
      controllers: [{ id: 1001 }, { id: 1002 }, { id: 1003 }],
    });
    await site.expectClientProgress();
  });

  test("upgrades to Kafka 4.4.0, and raises metadata.version", async () => {
    const site = deployment();
    const tarball = await writeApacheTarball(site.path, "4.4.0");
    site.edit((file) => Object.assign(file, { tarball }));
    await site.deploy();
    await site.expectClientProgress();
    site.edit((file) => Object.assign(file, { metadataVersion: "4.4" }));
    expect(await site.succeed(...CONSENT)).toContain("Keep their queue consumers stopped");
    await new Queue(site).expectKept();
    await site.expectNoChange();
    const revert = site.edit((file) => Object.assign(file, { metadataVersion: "3.9" }));
    await expectRefusal("The cluster has metadata.version 4.4");
    revert();
  });

  test("restarts a node, grows by a broker and shrinks again, with no acknowledged record lost", async () => {
    const site = deployment();
    await site.succeed("restart", "2");
    const revert = site.edit((file) => file.hosts.push({ id: 4, address: fourth }));
    await site.deploy();
    expect((await units())[3]).toBe("kafka");
    const bootstrap = ["--bootstrap", `${ADDRESSES[0]}:9092`];
    await site.succeed("topics", "create", "spread", "--partitions", "4", "--replication-factor", "2", ...bootstrap);
    expect(await site.succeed("doctor", "-f", "cluster.yaml")).toContain("Members, brokers and ports");
    expect(await site.succeed("logs", "--file", "cluster.yaml", "1")).toMatch(/ kafka(?:-controller)?\[/);
    revert();
    await site.deploy();
    expect(await site.status()).toMatchObject({ healthy: true, brokers: { length: 3 } });
    await site.expectClientProgress();
    await site.expectNothingLost();
    expect(await site.server(2).succeed(`cat ${SET_ASIDE}.odradek-stray/entry/note`)).toBe("kept\n");
  });
});
