import { readFileSync } from "node:fs";
import { afterAll, describe, expect, test } from "vitest";
import { reportSkipped } from "../support/harness/skipped.ts";
import { javaLogin, linesOf } from "../support/kerberos/cluster.ts";
import { hasKdc, Kdc } from "../support/kerberos/kdc.ts";
import { installJava, SMALL_JVM, writeApacheTarball, JLINK } from "./apache-tarball.ts";
import { COMMAND_MS_MAX, Deployment } from "./deployment.ts";
import { ADDRESSES, TestNetwork } from "./test-network.ts";

const missing = hasKdc ? await TestNetwork.missingRequirement([JLINK]) : "a KDC";
if (missing !== undefined) reportSkipped(`adopting a cluster with Kerberos: it needs ${missing}`);

const [ADDRESS] = ADDRESSES;
/** The test's network has no names. */
const [BROKER, MEMBER] = [`kafka/${ADDRESS}`, `zookeeper/${ADDRESS}`];
const KEYTAB = "/etc/kafka/service.keytab";
const OPTIONS = "-Djava.security.auth.login.config=/etc/kafka/jaas.conf -Djava.security.krb5.conf=/etc/kafka/krb5.conf";
const DEPLOY = ["deploy", "--yes", "--allow-downtime"];

const BROKER_FILE = `broker.id=1
listeners=SASL_PLAINTEXT://${ADDRESS}:9092
security.inter.broker.protocol=SASL_PLAINTEXT
sasl.kerberos.service.name=kafka
authorizer.class.name=kafka.security.authorizer.AclAuthorizer
super.users=User:kafka;User:admin
zookeeper.connect=${ADDRESS}:2181/kafka
zookeeper.set.acl=true
log.dirs=/data/kafka
offsets.topic.replication.factor=1
log.cleaner.dedupe.buffer.size=4000000
`;

const MEMBER_FILE = `dataDir=/data/zookeeper
clientPort=2181
admin.enableServer=false
authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider
kerberos.removeHostFromPrincipal=true
kerberos.removeRealmFromPrincipal=true
`;

const unit = (name: string, file: string) => `[Service]
User=streams
Environment="${linesOf({ ...SMALL_JVM, KAFKA_OPTS: OPTIONS }).join('" "')}"
ExecStart=/opt/kafka/bin/${name}-server-start.sh /opt/kafka/config/${file}.properties
Restart=on-failure
`;

describe.runIf(missing === undefined)("Apache Kafka 2.7.1 with only Kerberos", () => {
  const deployment = Deployment.forSuite([ADDRESS]);
  let kdc: Kdc;
  afterAll(() => kdc?.remove());
  const admin = (line: string) =>
    deployment().shell(`${line} --bootstrap ${ADDRESS}:9092 --command-config ${kdc.path("admin.properties")}`);

  test("runs as it was set up by hand", async () => {
    const [site, server] = [deployment(), deployment().server(1)];
    kdc = await Kdc.create();
    await kdc.add([BROKER, MEMBER, "admin"]);
    await kdc.rotate(MEMBER, kdc.keytab(BROKER));
    for (const launcher of [site.network.admin(), server.networkLauncher]) await kdc.start({ launcher });
    kdc.write("admin.properties", linesOf(javaLogin(kdc, "admin")).join("\n"));
    const [tarball] = await Promise.all([writeApacheTarball(site.path), installJava([server])]);
    const install = `mkdir -p /opt/kafka /etc/kafka /data/kafka /data/zookeeper; useradd --system streams
      tar -xz -C /opt/kafka --strip-components=1; echo 127.0.0.1 localhost $(hostname) >/etc/hosts`;
    await server.succeed(install, readFileSync(tarball));
    const sections = Object.entries({ KafkaServer: BROKER, Client: BROKER, Server: MEMBER });
    const files = {
      [KEYTAB]: readFileSync(kdc.keytab(BROKER)),
      "/etc/kafka/krb5.conf": readFileSync(kdc.config),
      "/etc/kafka/jaas.conf": sections
        .map(([name, principal]) => `${name} { ${kdc.module(principal, KEYTAB)} };\n`)
        .join(""),
      "/opt/kafka/config/server.properties": BROKER_FILE,
      "/opt/kafka/config/zookeeper.properties": MEMBER_FILE,
      "/etc/systemd/system/kafka.service": unit("kafka", "server"),
      "/etc/systemd/system/zookeeper.service": unit("zookeeper", "zookeeper"),
    };
    for (const [path, content] of Object.entries(files)) await server.write(path, content);
    await server.succeed(
      `chmod 600 ${KEYTAB}; chown -R streams: /opt/kafka /data ${KEYTAB}; systemctl start zookeeper kafka`,
    );
    const journal = () => server.succeed("journalctl -u kafka -n 50");
    await expect.poll(journal, { timeout: COMMAND_MS_MAX, interval: 2000 }).toContain("[KafkaServer id=1] started");
    await admin("odradek topics create orders");
    await admin("echo before | odradek produce orders");
  });

  test("is adopted, and keeps its records and the owner of its znodes", async () => {
    const site = deployment();
    await site.succeed("init", "--hosts", ADDRESS, ...site.login, "--adopt");
    await site.succeed(...DEPLOY);
    expect(await site.server(1).succeed("journalctl -u kafka")).toContain("Broker started");
    await admin("odradek topics create later");
    expect(await admin("odradek consume orders --from-beginning --max 1")).toContain("before");
    await site.expectNoChange();
  });

  test("has its keytab checked by doctor", async () => {
    const site = deployment();
    const report = async () => (await site.server(1).run("/opt/kafka/bin/odradek doctor")).stdout;
    const healthy = await report();
    expect(healthy).toContain("Kerberos");
    expect(healthy).not.toMatch(/Kerberos (?:fails|could not)/);
    await kdc.rotate(MEMBER, kdc.path("elsewhere"));
    expect(await report()).toMatch(/Kerberos fails for ZooKeeper's client port[^]*outdated/);
  });
});
