import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { run } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { installJava, SMALL_JVM, writeApacheTarball, JLINK } from "./apache-tarball.ts";
import { Deployment } from "./deployment.ts";
import { Queue } from "./queue.ts";
import { ADDRESSES, TestNetwork } from "./test-network.ts";

const missing = await TestNetwork.missingRequirement(["kcat", JLINK]);
if (missing !== undefined) reportSkipped(`migrating secured bare servers to KRaft: it needs ${missing}`);

const AS_ADMIN = ["--command-config", "cluster-secrets/admin.properties"];
const CONSENT = ["deploy", "--yes", "--accept-irreversible"];
const ALICE = "sasl.mechanisms=SCRAM-SHA-512\nsasl.username=alice\nsasl.password=wonderland\n";

describe.runIf(missing === undefined)("a secured cluster on its way to Kafka 4", () => {
  const [first, second] = ADDRESSES;
  const deployment = Deployment.forSuite([first, second]);

  function shell(script: string) {
    const [program, ...args] = deployment().network.admin("bash", "-c", script);
    return run(program, args, { cwd: deployment().path, timeoutMs: 60_000 });
  }

  // Not kcat: Kafka 4 refuses the SCRAM nonce of librdkafka before 2.6.1.
  async function expectUserAndAcls(): Promise<void> {
    const site = deployment();
    const admin = readFileSync(join(site.path, "cluster-secrets/admin.librdkafka.properties"), "utf8");
    writeFileSync(join(site.path, "alice.properties"), admin.replaceAll(/^sasl\..*\n/gm, "") + ALICE);
    const read = (topic: string) =>
      site.odradek("consume", topic, "--from-beginning", "--max", "1", "--command-config", "alice.properties");
    expect(await read("orders")).toMatchObject({ code: 0, stdout: "one\n" });
    expect((await read("payroll")).stderr).toMatch(/TOPIC_AUTHORIZATION_FAILED|not authorized/i);
  }

  const controllerIds = async () => (await deployment().status()).controllers.map(({ id }: { id: number }) => id);

  test("keeps its users and ACLs in the migration, and secures the controller", async () => {
    const site = deployment();
    await site.init("--secure");
    site.edit((file) => (file.hosts = [{ id: 1, address: first }]));
    const [tarball] = await Promise.all([writeApacheTarball(site.path, "3.9.2"), installJava(site.network.servers)]);
    await site.deploy();
    for (const topic of ["orders", "payroll"])
      await site.succeed("topics", "create", topic, "--partitions", "1", ...AS_ADMIN);
    writeFileSync(join(site.path, "password"), "wonderland");
    await site.succeed("users", "create", "alice", "--password-file", "password", ...AS_ADMIN);
    await site.succeed(
      "acls",
      "add",
      "--principal",
      "alice",
      "--consumer",
      "--topic",
      "orders",
      "--group",
      "readers",
      ...AS_ADMIN,
    );
    expect(await shell("echo one | kcat -F cluster-secrets/admin.librdkafka.properties -P -t orders")).toMatchObject({
      code: 0,
    });
    await new Queue(site, AS_ADMIN).setUp();

    const environment = { kafka: SMALL_JVM, zookeeper: SMALL_JVM, controller: SMALL_JVM };
    site.edit((file) => Object.assign(file, { engine: "apache", tarball, environment }));
    await site.deploy();
    site.edit((file) => (file.settings = { "inter.broker.protocol.version": "3.9" }));
    await site.succeed(...CONSENT);
    site.edit((file) => (file.kraft = true));
    await site.succeed(...CONSENT);
    await expectUserAndAcls();
    expect((await site.odradek("status", "--bootstrap", `${first}:9094`)).stderr).toMatch(/TLS|no broker responds/);
    expect(await site.server(1).succeed("cat /opt/kafka/config/controller.properties")).toContain(
      "CONTROLLER:SASL_SSL",
    );
  });

  test("gets a second controller, and Kafka 4.4.0", async () => {
    const site = deployment();
    site.edit((file) => {
      file.hosts = [first, second].map((address, index) => ({ id: index + 1, address, controller: true }));
    });
    await site.deploy();
    expect(await controllerIds()).toEqual([1001, 1002]);
    const tarball = await writeApacheTarball(site.path, "4.4.0");
    site.edit((file) => Object.assign(file, { tarball }));
    await site.deploy();
    site.edit((file) => (file.metadataVersion = "4.4"));
    await site.succeed(...CONSENT);
    await new Queue(site, AS_ADMIN).expectKept();
    await expectUserAndAcls();
  });

  test("gives up its first controller, and is destroyed and started again", async () => {
    const site = deployment();
    site.edit((file) => (file.hosts[0].controller = false));
    await site.deploy();
    expect(await controllerIds()).toEqual([1002]);
    expect(await site.server(2).succeed("journalctl -u kafka-controller | grep -i unregister")).toContain("1001");
    await site.succeed("destroy", "--yes");
    expect(await site.server(2).succeed("ls /etc/systemd/system")).not.toContain("kafka");
    await site.succeed(...CONSENT);
    await expectUserAndAcls();
    await site.expectNoChange();
  });

  test("is deleted, and begins anew with KRaft", async () => {
    const site = deployment();
    await site.succeed("destroy", "--yes", "--data");
    expect(await site.server(2).succeed("ls /opt")).not.toContain("kafka");
    await site.server(1).succeed("test ! -e /opt/kafka");
    await site.deploy();
    expect(await site.status()).toMatchObject({ healthy: true, controllers: [{ id: 1002, mode: "leader" }] });
  });
});
