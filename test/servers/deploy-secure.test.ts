import { cpSync, existsSync, readFileSync, renameSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { packageRoot } from "../support/harness/package-root.ts";
import { run } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { installJava, SMALL_JVM, writeApacheTarball, JLINK } from "./apache-tarball.ts";
import { BOOTSTRAP } from "./clients.ts";
import { Deployment, FATAL_ENVIRONMENT } from "./deployment.ts";
import { ADDRESSES, TestNetwork } from "./test-network.ts";

const missing = await TestNetwork.missingRequirement(["kcat", JLINK]);
if (missing !== undefined) reportSkipped(`securing bare servers: it needs ${missing}`);

const KEYS = "/opt/kafka/config/security";
const AS_ADMIN = ["--command-config", "cluster-secrets/admin.properties"];
const KCAT = "kcat -F cluster-secrets/admin.librdkafka.properties";

describe.runIf(missing === undefined)("a cluster with security: true", () => {
  const deployment = Deployment.forSuite(ADDRESSES);
  const vault = (name = ""): string => join(deployment().path, "cluster-secrets", name);

  function shell(script: string) {
    const [program, ...args] = deployment().network.admin("bash", "-c", script);
    return run(program, args, { cwd: deployment().path, timeoutMs: 60_000 });
  }

  async function expectRecords(records: string): Promise<void> {
    expect(await shell(`${KCAT} -C -t orders -e -q`)).toMatchObject({ code: 0, stdout: records });
  }

  async function expectStrangersRefused(): Promise<void> {
    const [plain, wrong, member, anonymous] = await Promise.all([
      shell(`kcat -L -m 1 -b ${BOOTSTRAP}`),
      shell(`${KCAT} -X sasl.password=wrong -L -m 3`),
      shell(`exec 3<>/dev/tcp/${ADDRESSES[0]}/2181; printf 'srvr\n\n' >&3; timeout 3 cat <&3`),
      shell(`${process.execPath} -e '${srvrOverTls("")}'`),
    ]);
    expect(plain.code).toBe(1);
    // kcat may crash if it exits during a TLS handshake.
    expect(wrong.code).not.toBe(0);
    expect(wrong.stderr).toMatch(/authentication (error|failed)/i);
    expect(member.stdout + anonymous.stdout).not.toContain("Mode");
    const known = await shell(`${process.execPath} -e '${srvrOverTls("cluster-secrets/admin.zookeeper.pem")}'`);
    expect(known.stdout).toContain("Mode");
  }

  function srvrOverTls(identity: string): string {
    return `const pem = "${identity}" ? fs.readFileSync("${identity}") : undefined;
      const ca = fs.readFileSync("cluster-secrets/ca.pem");
      const socket = tls.connect({ host: "${ADDRESSES[0]}", port: 2181, ca, key: pem, cert: pem });
      socket.write("srvr");
      socket.pipe(process.stdout);`;
  }

  test("is deployed, with each key readable only by its owner", async () => {
    const site = deployment();
    await site.init("--secure");
    await site.succeed("deploy", "--plan");
    expect(existsSync(vault())).toBe(false);
    const output = await site.succeed("deploy", "--yes");
    const { adminPassword, brokerPassword } = JSON.parse(readFileSync(vault("secrets.json"), "utf8"));
    expect(output).not.toMatch(new RegExp(`${adminPassword}|${brokerPassword}|PRIVATE KEY`));
    expect(statSync(vault()).mode & 0o777).toBe(0o700);
    expect(await site.server(1).succeed(`cd ${KEYS}; stat -c '%a %U %n' */*`)).toBe(
      "644 root kafka/ca.pem\n600 kafka kafka/node.pem\n600 kafka kafka/secrets.properties\n" +
        "644 root zookeeper/ca.pem\n600 kafka zookeeper/node.pem\n",
    );
    await site.expectNoChange();
    expect(await site.status()).toMatchObject({ healthy: true });
    await site.succeed("doctor", "-f", "cluster.yaml");
    await site.succeed("restart", "1");
  });

  test("accepts clients with the generated files, and refuses others", async () => {
    await deployment().succeed("topics", "create", "orders", "--partitions", "1", ...AS_ADMIN);
    expect(await shell(`echo one | ${KCAT} -P -t orders -X acks=all`)).toMatchObject({ code: 0 });
    await expectRecords("one\n");
    await expectStrangersRefused();
  });

  test("is not touched without its secrets", async () => {
    renameSync(vault(), `${deployment().path}/elsewhere`);
    const refused = { code: 1, stdout: expect.stringContaining("Fix: Copy cluster-secrets") };
    expect(await deployment().odradek("deploy", "--yes")).toMatchObject(refused);
    expect(existsSync(vault())).toBe(false);
    renameSync(`${deployment().path}/elsewhere`, vault());
  });

  test("replaces its authority and passwords, and serves the old ones until it is told to finish", async () => {
    const site = deployment();
    const stored = "listener.name.spare.ssl.key.password";
    const configs = `${join(packageRoot, "bin/kafka-configs.sh")} --bootstrap-server ${BOOTSTRAP} ${AS_ADMIN.join(" ")} --broker 1`;
    expect(await shell(`${configs} --alter --add-config ${stored}=kept`)).toMatchObject({ code: 0 });
    cpSync(vault(), join(site.path, "old"), { recursive: true });
    const asOld = (more: string) => shell(`kcat -F old/admin.librdkafka.properties -L -m 5 ${more}`);
    expect(JSON.parse(await site.succeed("deploy", "--rotate-secrets", "--yes", "--json"))).toMatchObject({
      rotating: true,
    });
    expect(await asOld("-X ssl.ca.location=old/ca.pem")).toMatchObject({ code: 0 });
    await expectRecords("one\n");
    await site.expectNoChange();
    expect(await site.succeed("status", "-f", "cluster.yaml")).toContain("--finish-rotation");

    await site.succeed("deploy", "--finish-rotation", "--yes");
    await expectRecords("one\n");
    const [oldPassword, oldAuthority] = await Promise.all([
      asOld(""),
      shell(`${KCAT} -X ssl.ca.location=old/ca.pem -L -m 3`),
    ]);
    expect(oldPassword.stderr).toMatch(/authentication (error|failed)/i);
    expect(oldAuthority.stderr).toMatch(/certificate verify failed/);
    expect(await site.deploy()).toMatchObject({ changed: false, rotating: false });
    expect((await shell(`${configs} --describe`)).stdout).toContain(stored);
    expect(await shell(`${configs} --alter --delete-config ${stored}`)).toMatchObject({ code: 0 });
  });

  test("gets its former keys back on a node that does not start", async () => {
    const site = deployment();
    const keys = () => Promise.all(site.network.servers.map((server) => server.succeed(`cat ${KEYS}/kafka/* | cksum`)));
    const before = await keys();
    const revert = site.edit((file) => {
      for (const host of file.hosts) host.settings = { "advertised.listeners": `SASL_SSL://n${host.id}.invalid:9092` };
      file.environment = FATAL_ENVIRONMENT;
    });
    const { stdout, stderr } = await site.odradek("deploy", "--yes");
    expect(stdout).toContain(`change ${KEYS}/kafka/node.pem`);
    expect(stderr).toContain("It was rolled back and is up again");
    expect(await keys()).toEqual(before);
    revert();
  });

  test("drains a broker that leaves and takes its keys, and rolls out a setting", async () => {
    const site = deployment();
    await site.succeed("topics", "alter", "orders", "--replication-factor", "2", ...AS_ADMIN);
    site.edit((file) => {
      file.hosts.pop();
      for (const host of file.hosts) host.zookeeper = true;
      file.settings = { "log.retention.hours": 100 };
    });
    expect((await site.deploy()).steps).toContainEqual({ kind: "drain", brokers: [3] });
    expect(await site.server(3).succeed(`ls ${KEYS}`)).toBe("");
    await expectRecords("one\n");
  });

  test("changes to Apache Kafka 2.7.1", async () => {
    const site = deployment();
    const [tarball] = await Promise.all([writeApacheTarball(site.path), installJava(site.network.servers.slice(0, 2))]);
    const environment = { kafka: SMALL_JVM, zookeeper: SMALL_JVM };
    site.edit((file) => Object.assign(file, { engine: "apache", tarball, environment }));
    await site.deploy();
    await site.expectNoChange();
    expect(await site.status()).toMatchObject({ healthy: true });
    expect(await shell(`echo two | ${KCAT} -P -t orders -X acks=all`)).toMatchObject({ code: 0 });
    await expectRecords("one\ntwo\n");
    await expectStrangersRefused();
  });

  test("goes on under Apache Kafka after its secrets were lost", async () => {
    const site = deployment();
    rmSync(vault(), { recursive: true });
    await site.succeed("deploy", "--rotate-secrets", "--finish-rotation", "--yes");
    await site.expectNoChange();
    await expectRecords("one\ntwo\n");
  });

  test("leaves no key when it is destroyed with its data", async () => {
    await deployment().succeed("destroy", "--data", "--yes");
    expect((await deployment().server(1).run(`ls ${KEYS}`)).code).not.toBe(0);
  });

  test("gets TLS on its own port if it was stopped, and its znodes are protected", async () => {
    const site = deployment();
    const plain = { engine: undefined, tarball: undefined, environment: undefined, security: undefined };
    site.edit((file) => Object.assign(file, plain));
    await site.deploy();
    expect(await shell(`echo old | kcat -b ${ADDRESSES[0]} -P -t orders -X acks=all`)).toMatchObject({ code: 0 });
    site.edit((file) => (file.security = true));
    for (const unit of ["kafka", "zookeeper"])
      await Promise.all([1, 2].map((number) => site.server(number).succeed(`systemctl stop ${unit}`)));
    expect((await site.deploy()).steps).toContainEqual({ kind: "protect" });
    await site.expectNoChange();
    await expectRecords("old\n");
  });
});
