import { expect, test } from "vitest";
import { foundServer, JAAS_OPTION, launchWith } from "../../../../test/support/deploy/by-hand.ts";
import { UNITS } from "../../../../test/support/deploy/surveys.ts";
import { parseClusterFile } from "../cluster-file/load.ts";
import { unitText } from "../node-files/units.ts";
import { describeCluster } from "./describe.ts";
import { adoptedFileText } from "./file-text.ts";

const IDS = [0, 1, 2];
const all = (more?) => IDS.map((id) => foundServer(id, more));
const textOf = (servers) =>
  adoptedFileText(describeCluster(servers), { hosts: [], sshUser: "me", sshKey: undefined, sshOptions: [] });
const specOf = (servers) => parseClusterFile(textOf(servers), "cluster.yaml");

test("describes ids, paths, racks and each host's own settings", () => {
  const broker = (id) =>
    `broker.rack=r${id}\nlog.dirs=/usr/local/kafka/data/, /data/two\nzookeeper.connect=localhost/k\nnum.partitions=${id + 1}`;
  const spec = specOf(
    IDS.map((id) => foundServer(id, { broker: broker(id), member: `server.${id + 1}=0.0.0.0:2888:3888` })),
  );
  expect(spec).toMatchObject({
    zookeeperIdOffset: 1,
    paths: { install: "/usr/local/kafka", logDirs: ["/usr/local/kafka/data", "/data/two"], chroot: "/k" },
    nodes: IDS.map((id) => ({ id, address: "abc"[id], sshHost: `10.0.0.${id + 1}`, rack: `r${id}`, isMember: true })),
  });
  expect(spec.nodes.map(({ settings }) => settings.get("num.partitions").value)).toEqual(["1", "2", "3"]);
  expect(spec.nodes[0].zookeeperSettings.get("quorumListenOnAllIPs").value).toBe("true");
  expect(unitText(spec, spec.nodes[0], "kafka", UNITS).match(/^ReadWritePaths.*/gm)).toEqual([
    "ReadWritePaths=-/usr/local/kafka/data",
  ]);
});

test("describes a single server with no listeners and a standalone ZooKeeper", () => {
  const server = foundServer(0);
  for (const { properties } of [server.broker, server.member])
    for (const key of properties.keys()) if (/^server\.|listeners|security/.test(key)) properties.delete(key);
  const { nodes } = specOf([{ ...server, myId: undefined }]);
  expect(nodes).toMatchObject([{ id: 0, address: "10.0.0.1" }]);
  expect(nodes[0].settings.get("listeners").value).toBe("PLAINTEXT://:9092");
});

test("writes listeners that follow a host to its new address", () => {
  const { nodes } = parseClusterFile(textOf(all()).replace("address: c", "address: d"), "cluster.yaml");
  expect(nodes[2].settings.get("listeners").value).toBe("SASL_PLAINTEXT://d:9092");
});

test("writes the options that a start script adds", () => {
  const launch = launchWith({ KAFKA_OPTS: "-Xss1m" }, { scriptOptions: [JAAS_OPTION] });
  expect(specOf(all({ launch })).environment.kafka.get("KAFKA_OPTS")).toBe(`-Xss1m ${JAAS_OPTION}`);
});

test("writes no password, wherever the servers have it", () => {
  const broker = `listener.name.sasl_plaintext.plain.sasl.jaas.config=X required user_a="hunter2";
user_hunter2="hunter2";
vendor.token=hunter2
listeners=SASL_SSL://:9092
security.inter.broker.protocol=SASL_SSL
ssl.keystore.location=/etc/kafka.jks
ssl.keystore.password=hunter2`;
  const launch = launchWith({
    TOKEN: "hunter2",
    KAFKA_OPTS: "-Dvendor.key=hunter2",
    JVMFLAGS: "-Djavax.net.ssl.trustStorePassword=hunter2",
  });
  const servers = all({ broker, launch, member: "DigestAuthenticationProvider.superDigest=super:hunter2" });
  expect(textOf(servers)).not.toContain("hunter2");
  expect(textOf(servers)).toContain("#   ssl.keystore.password\n");
  expect(specOf(servers).nodes[0].settings.has("ssl.keystore.location")).toBe(true);
});

test("writes only the synonym that is in effect, so that deleting its line changes nothing", () => {
  const text = textOf(all({ broker: "log.retention.hours=168\nlog.retention.minutes=5\nlog.roll.hours=1" }));
  expect(text.match(/log\.(?:retention|roll).*/g)).toEqual(["log.retention.ms: -1", "log.roll.hours: 1"]);
});

test.each([
  ["a:2181", "a"],
  ["a:2181\nclientPortAddress=0.0.0.0", "a"],
  ["[fd00::1]:2181", "fd00::1"],
  ["0.0.0.0:2181", undefined],
  ["2181", undefined],
])("writes the client address of a server line that ends in %j", (client, expected) => {
  const { nodes } = specOf(all({ member: `server.1=a:2888:3888;${client}` }));
  expect(nodes[0].zookeeperSettings.get("clientPortAddress")?.value).toBe(expected);
});
