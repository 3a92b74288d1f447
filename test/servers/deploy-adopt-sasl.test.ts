import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { hasConfluentKafka, PYTHON } from "../support/client-matrix/drivers/python.ts";
import { eventually, run } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { installJava, SMALL_JVM, writeApacheTarball, JLINK } from "./apache-tarball.ts";
import type { BareServer } from "./bare-server.ts";
import { FAILOVER_MS_MAX, GroupConsumer, kcatLogin, PARTITIONS, Producer } from "./clients.ts";
import { COMMAND_MS_MAX, Deployment } from "./deployment.ts";
import { succeed } from "./shell.ts";
import { ADDRESSES, TestNetwork } from "./test-network.ts";

const missing = hasConfluentKafka ? await TestNetwork.missingRequirement(["kcat", JLINK]) : "confluent-kafka";
if (missing !== undefined) reportSkipped(`adopting a cluster with only SASL listeners: it needs ${missing}`);

const HOME = "/usr/local/kafka";
const BOOTSTRAP = ADDRESSES.map((address) => `${address}:9095`).join();
const WITH_DOWNTIME = ["deploy", "--yes", "--allow-downtime"];
/** Every password ends with this. */
const SECRET = "hunter2";
const SHOP = { user: "shop", password: `shop-${SECRET}` };
const ADMIN = {
  "security.protocol": "SASL_PLAINTEXT",
  "sasl.mechanism": "PLAIN",
  "sasl.username": "admin",
  "sasl.password": `admin-${SECRET}`,
};
const JAAS_OPTION = "-Djava.security.auth.login.config";
const JAAS = `KafkaServer {
  org.apache.kafka.common.security.plain.PlainLoginModule required
  username="admin" password="admin-${SECRET}" user_admin="admin-${SECRET}";
};
Client { org.apache.zookeeper.server.auth.DigestLoginModule required username="kafka" password="zk-${SECRET}"; };
Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_kafka="zk-${SECRET}"; };
`;

const brokerFile = (id: number) => `broker.id=${id}
listeners=SASL_PLAINTEXT://${ADDRESSES[id]}:9095
security.inter.broker.protocol=SASL_PLAINTEXT
sasl.mechanism.inter.broker.protocol=PLAIN
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256
listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
password.encoder.secret=encoder-${SECRET}
authorizer.class.name=kafka.security.authorizer.AclAuthorizer
super.users=User:admin
zookeeper.connect=${ADDRESSES.map((address) => `${address}:2181`).join()}/kafka
zookeeper.set.acl=true
log.dirs=/data/kafka
log.retention.hours=8760
log.retention.check.interval.ms=1000
offsets.topic.num.partitions=3
log.cleaner.dedupe.buffer.size=4000000
controlled.shutdown.retry.backoff.ms=500
${id === 0 ? "num.replica.fetchers=2" : ""}
`;

const MEMBER_FILE = `dataDir=${HOME}/zkdata
clientPort=2181
initLimit=10
syncLimit=5
admin.enableServer=false
authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider
${ADDRESSES.map((address, index) => `server.${index + 1}=${address}:2888:3888`).join("\n")}
`;

/** The servers differ as installations do: the second names the JAAS file in its start scripts, and the third has /etc/kafka. */
async function setUpByHand(server: BareServer, id: number, tarball: string): Promise<void> {
  const install = `tar -xz -C /usr/local; ln -s kafka_2.13-3.9.2 ${HOME}; useradd --system streams
    mkdir -p /data/kafka /etc/kafka ${HOME}/zkdata; echo ${id + 1} >${HOME}/zkdata/myid`;
  await server.succeed(install, readFileSync(tarball));
  const config = id === 2 ? "/etc/kafka" : `${HOME}/config`;
  const variables = { ...SMALL_JVM, ...(id !== 1 && { KAFKA_OPTS: `${JAAS_OPTION}=${HOME}/config/jaas.conf` }) };
  const unit = (name: string, file: string) => `[Service]
User=streams
Environment=${Object.entries(variables)
    .map((entry) => `"${entry.join("=")}"`)
    .join(" ")}
ExecStart=${HOME}/bin/${name}-server-start.sh ${config}/${file}.properties
Restart=on-failure
`;
  await server.write(`${config}/server.properties`, brokerFile(id));
  await server.write(`${config}/zookeeper.properties`, MEMBER_FILE);
  await server.write(`${HOME}/config/jaas.conf`, JAAS);
  await server.write("/etc/systemd/system/kafka.service", unit("kafka", "server"));
  await server.write("/etc/systemd/system/zookeeper.service", unit("zookeeper", "zookeeper"));
  if (id === 1)
    await server.succeed(`sed -i '2a KAFKA_OPTS=${JAAS_OPTION}=$base/config/jaas.conf' ${HOME}/bin/*-start.sh`);
  await server.succeed(
    `chmod 600 ${HOME}/config/jaas.conf; chown -R streams: ${HOME}/ /data/kafka; systemctl start zookeeper kafka`,
  );
}

type Configs = Record<string, Record<string, string | null>>;

const OF_THE_ENGINE = [
  // Its protocol and its format.
  "inter.broker.protocol.version",
  "log.message.format.version",
  "message.format.version",
  // The same defaults, which each engine spells in its own way.
  "listener.security.protocol.map",
  "group.consumer.assignors",
  "principal.builder.class",
  // Apache hides its value.
  "super.users",
  // It has no effect on Odradek.
  "socket.connection.setup.timeout.max.ms",
  // It has no effect on Kafka 3.9, which lacks share groups. Our default is that of Kafka 4.4.
  "group.share.partition.max.record.locks",
  // Our default is higher, because a busy event loop takes longer for each round trip.
  "zookeeper.max.in.flight.requests",
];

describe.runIf(missing === undefined)("Apache Kafka 3.9 with only SASL, and its own paths, ids and retention", () => {
  const deployment = Deployment.forSuite(ADDRESSES);
  let tarball: string;
  let producer: Producer;
  let consumer: GroupConsumer;
  let original: Configs;
  afterAll(() => Promise.all([producer?.kill(), consumer?.kill()]));

  const admin = (line: string) =>
    deployment().succeed(...line.split(" "), "--bootstrap", BOOTSTRAP, "--command-config", "admin.properties");
  const onServers = (script: string) => Promise.all(deployment().network.servers.map((one) => one.succeed(script)));

  function kcat(line: string, input = "") {
    const [program, ...args] = deployment().network.admin(
      "kcat",
      "-b",
      BOOTSTRAP,
      ...kcatLogin(SHOP),
      ...line.split(" "),
    );
    return run(program, args, { input, timeoutMs: FAILOVER_MS_MAX });
  }

  const python = (...args: string[]) =>
    succeed(deployment().network.admin(PYTHON, ...args), { timeoutMs: FAILOVER_MS_MAX });
  const client = JSON.stringify({ ...ADMIN, "bootstrap.servers": BOOTSTRAP });

  async function configs(): Promise<Configs> {
    const resources = ["broker:0", "broker:1", "broker:2", "topic:orders", "topic:__consumer_offsets"];
    return JSON.parse(await python(join(import.meta.dirname, "describe-configs.py"), client, ...resources));
  }

  /** Compares every config that both engines describe. */
  async function expectOriginalConfigs(): Promise<void> {
    const compared = Object.entries(await configs()).flatMap(([resource, values]) =>
      Object.entries(values)
        .filter(([key]) => key in original[resource] && !OF_THE_ENGINE.includes(key))
        .map(([key, now]) => ({ resource, key, before: original[resource][key], now })),
    );
    expect(compared.length).toBeGreaterThan(600);
    expect(compared.filter(({ before, now }) => before !== now)).toEqual([]);
  }

  async function expectApplicationsToWork(): Promise<void> {
    await producer.progress();
    await consumer.catchUp(producer);
    expect(await kcat("-P -t events -X enable.idempotence=true", "once\n")).toMatchObject({ code: 0 });
    expect((await kcat("-C -t events -e")).stderr).toMatch(/authorization failed/i);
    expect((await kcat("-C -t archive -e -q")).stdout).toBe("a month old\n");
  }

  test("runs as it was set up by hand", async () => {
    const site = deployment();
    [tarball] = await Promise.all([writeApacheTarball(site.path, "3.9.2"), installJava(site.network.servers)]);
    await Promise.all(site.network.servers.map((server, id) => setUpByHand(server, id, tarball)));
    const started = () => onServers("journalctl -u kafka | grep -c 'KafkaServer id=.. started' || true");
    await expect.poll(started, { timeout: COMMAND_MS_MAX, interval: 3000 }).not.toContain("0\n");
    writeFileSync(
      join(site.path, "admin.properties"),
      Object.entries(ADMIN)
        .map((entry) => entry.join("="))
        .join("\n"),
    );
    writeFileSync(join(site.path, "password"), SHOP.password);
    await Promise.all(
      [
        `topics create orders --partitions ${PARTITIONS} --replication-factor 3`,
        "topics create events --replication-factor 3",
        "topics create archive --replication-factor 3",
        "users create shop --password-file password",
        // What kafka-acls.sh --producer grants, which lacks IdempotentWrite.
        "acls add --principal shop --topic orders --topic events --operation Write --operation Describe --operation Create",
        "acls add --principal shop --consumer --topic orders --topic archive --group readers",
      ].map(admin),
    );
    const writeOld = `import confluent_kafka, json, sys, time
producer = confluent_kafka.Producer(json.loads(sys.argv[1]))
producer.produce("archive", "a month old", timestamp=int(time.time() - 30 * 86400) * 1000)
producer.flush()`;
    await python("-c", writeOld, client);
    producer = new Producer(site.network, "orders", BOOTSTRAP, SHOP);
    consumer = new GroupConsumer(site.network, "orders", BOOTSTRAP, SHOP);
    await expectApplicationsToWork();
    original = await configs();
  });

  test("is described by init, which changes nothing and writes no password", async () => {
    const site = deployment();
    const listing = () =>
      onServers(
        `find /etc/kafka /etc/systemd ${HOME}/ -name zkdata -prune -o -name logs -prune -o -printf '%p %C@\\n'`,
      );
    const before = await listing();
    await site.init("--adopt");
    expect(await listing()).toEqual(before);
    const text = readFileSync(join(site.path, "cluster.yaml"), "utf8");
    expect(text).toContain("log.retention.hours: 8760");
    expect(text).not.toContain(SECRET);
  });

  test("is adopted with the same configs, by a run that is interrupted and repeated", async () => {
    const site = deployment();
    const interrupted = site.start(...WITH_DOWNTIME);
    const isStopped = () => !interrupted.running || /\] Stop zookeeper/.test(interrupted.output);
    await eventually("the brokers are stopped", isStopped, COMMAND_MS_MAX);
    expect(interrupted.running ? "running" : interrupted.output).toBe("running");
    await interrupted.stop("SIGKILL");
    const output = interrupted.output + (await site.succeed(...WITH_DOWNTIME));
    expect(output).not.toMatch(new RegExp(`DELETES DATA|CHANGES ACCESS|${SECRET}`));
    await expectApplicationsToWork();
    await expectOriginalConfigs();
    await site.expectNoChange();
  });

  test("keeps its settings without their lines, and names a shorter retention first", async () => {
    const site = deployment();
    site.edit((file) => Object.assign(file, { settings: {}, zookeeperSettings: {} }));
    await site.expectNoChange();
    const undo = site.edit((file) => (file.settings["log.retention.hours"] = 72));
    const { stdout, stderr } = await site.odradek("deploy", "--plan", "--json");
    expect(stderr).toMatch(/DELETES DATA:\n.*hours=8760 -> .*hours=72 [^]*\n1\. /);
    expect(JSON.parse(stdout).risks).toMatchObject([{ kind: "data", nodes: [0, 1, 2] }]);
    undo();
  });

  test("is checked, restarted and backed up with the cluster file", async () => {
    const site = deployment();
    await site.succeed("restart", "0");
    expect(await site.status()).toMatchObject({ healthy: true });
    await site.succeed("backup", "backup", "-f", "cluster.yaml");
  });

  test("is recovered after the loss of ZooKeeper's data and of a whole server, which gets the kept settings", async () => {
    const site = deployment();
    await onServers(`systemctl kill -s KILL kafka zookeeper; systemctl stop kafka zookeeper; rm -r ${HOME}/zkdata`);
    await site.server(3).succeed(`systemctl disable kafka zookeeper; cd /etc/systemd/system
      rm -r ${HOME}* /data/kafka /etc/kafka kafka.service zookeeper.service; systemctl daemon-reload`);
    await site.succeed("recover", "-f", "cluster.yaml", "--backup", "backup", "--yes");
    await admin("retention confirm --yes");
    consumer = await consumer.handOver(site.network, "orders", BOOTSTRAP, SHOP);
    await expectApplicationsToWork();
    await expectOriginalConfigs();
    expect(await onServers(`cat ${HOME}/zkdata/myid`)).toEqual(["1\n", "2\n", "3\n"]);
  });

  test("is handed back to Apache Kafka, with no acknowledged record lost", async () => {
    const site = deployment();
    site.edit((file) =>
      Object.assign(file, { engine: "apache", tarball, settings: { "inter.broker.protocol.version": "3.9" } }),
    );
    await site.succeed(...WITH_DOWNTIME);
    consumer = await consumer.handOver(site.network, "orders", BOOTSTRAP, SHOP);
    await expectApplicationsToWork();
    await expectOriginalConfigs();
    await producer.expectNothingLost();
  });
});

describe.runIf(missing === undefined)(
  "a single server with SASL_SSL, SCRAM in its properties and a unit of another name",
  () => {
    const [address] = ADDRESSES;
    const deployment = Deployment.forSuite([address]);
    const init = () => deployment().init("--adopt", "--hosts", address);
    async function awaitStart(name: string): Promise<void> {
      const journal = () => deployment().server(1).succeed(`journalctl -u ${name} -n 50`);
      await expect.poll(journal, { timeout: FAILOVER_MS_MAX, interval: 2000 }).toMatch(/KafkaServer id=0. started/);
    }
    const unit = (name: string, file: string) => `[Service]
EnvironmentFile=/etc/default/kafka
ExecStart=/bin/sh -c '${HOME}/bin/${name}-server-start.sh ${HOME}/config/${file}.properties 2>&1'
`;
    const settings = `broker.id=0
listeners=SASL_SSL://${address}:9093
security.inter.broker.protocol=SASL_SSL
sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512
sasl.enabled.mechanisms=SCRAM-SHA-512
listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \\
  username="admin" password="${SECRET}";
ssl.keystore.location=/etc/kafka.jks
ssl.keystore.password=${SECRET}
ssl.truststore.location=/etc/kafka.jks
ssl.truststore.password=${SECRET}
log.dirs=${HOME}/data
log.cleaner.dedupe.buffer.size=4000000
offsets.topic.replication.factor=1
zookeeper.connect=localhost:2181
`;

    test("is refused with the way to rename the unit", async () => {
      const server = deployment().server(1);
      const [tarball] = await Promise.all([writeApacheTarball(deployment().path, "3.9.2"), installJava([server])]);
      await server.succeed(`tar -xz -C /usr/local; mv ${HOME}_* ${HOME}`, readFileSync(tarball));
      await server.write(
        "/etc/default/kafka",
        Object.entries(SMALL_JVM)
          .map(([name, value]) => `${name}="${value}"\n`)
          .join(""),
      );
      await server.write(`${HOME}/config/server.properties`, settings);
      await server.write(`${HOME}/config/zookeeper.properties`, "dataDir=/var/lib/zookeeper\nclientPort=2181\n");
      await server.write("/etc/systemd/system/broker.service", unit("kafka", "server"));
      await server.write("/etc/systemd/system/zookeeper.service", unit("zookeeper", "zookeeper"));
      await server.succeed(`systemctl start zookeeper
      /opt/java/bin/keytool -genkeypair -keyalg EC -dname CN=kafka -ext san=ip:${address} \\
        -storetype JKS -keystore /etc/kafka.jks -storepass ${SECRET} -keypass ${SECRET}`);
      await server.succeed(`java -cp '${HOME}/libs/*' kafka.admin.ConfigCommand --zookeeper localhost:2181 \\
        --alter --entity-type users --entity-name admin --add-config 'SCRAM-SHA-512=[password=${SECRET}]'
      systemctl start broker`);
      await awaitStart("broker");
      await expect(init()).rejects.toThrow(/kafka runs as broker.service.*Copy the unit/s);
    });

    test("is adopted once that is done", async () => {
      const site = deployment();
      await site
        .server(1)
        .succeed(
          "cd /etc/systemd/system; cp broker.service kafka.service; systemctl stop broker; systemctl start kafka",
        );
      await awaitStart("kafka");
      await init();
      expect(readFileSync(join(site.path, "cluster.yaml"), "utf8")).not.toContain(SECRET);
      expect(JSON.parse(await site.succeed(...WITH_DOWNTIME, "--json"))).toMatchObject({ changed: true, risks: [] });
      expect(await site.status()).toMatchObject({ healthy: true });
      await site.expectNoChange();
    });
  },
);
