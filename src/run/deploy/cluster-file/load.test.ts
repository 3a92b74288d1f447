import { homedir } from "node:os";
import { resolve } from "node:path";
import { describe, expect, test } from "vitest";
import { loadClusterFile, parseClusterFile } from "./load.ts";
import { clusterFileText } from "./template.ts";

const HOSTS = "hosts: [a, b, c]\n";

function mistakes(text) {
  try {
    parseClusterFile(text, "c.yaml");
  } catch (error) {
    expect(error.code).toBe("ERR_CONFIG");
    return error.problems.map(({ message }) => message);
  }
  return [];
}

test("a list of hosts is enough, and gives the guide's layout", () => {
  expect(parseClusterFile(HOSTS, "c.yaml")).toMatchObject({
    engine: "odradek",
    user: "kafka",
    paths: { install: "/opt/kafka", logDirs: ["/opt/kafka/logs"], zookeeperLog: "/opt/kafka/log/zookeeper" },
    ports: { kafka: 9092, zookeeper: 2181, quorum: 2888, election: 3888 },
    nodes: ["a", "b", "c"].map((address, index) => ({ id: index + 1, address, sshHost: address, isMember: true })),
    warnings: [],
  });
});

test.each([
  ["[a]", "a"],
  ["[a, b]", "a"],
  ["[a, b, c, d, e]", "abc"],
  ["[{address: a, zookeeper: false}, b, c, d]", "bcd"],
  ["[a, b, c, {address: d, zookeeper: yes}]", "abd"],
])("the members of %s are %s", (hosts, members) => {
  const { nodes } = parseClusterFile(`hosts: ${hosts}`, "c.yaml");
  expect(nodes.flatMap((node) => (node.isMember ? node.address : [])).join("")).toBe(members);
});

test("a host's settings win, and values stay as they were written", () => {
  const { nodes } = parseClusterFile(
    `settings:
  log.retention.bytes: 9223372036854775807
  num.partitions: 3
  log.cleanup.policy: [compact, delete]
hosts:
  - a
  - address: b
    settings:
      num.partitions: 06`,
    "c.yaml",
  );
  expect([...nodes[1].settings.values()].map(({ key, value, line }) => `${line} ${key}=${value}`)).toEqual([
    "2 log.retention.bytes=9223372036854775807",
    "9 num.partitions=06",
    "4 log.cleanup.policy=compact,delete",
  ]);
  expect(nodes[0].settings.get("num.partitions").value).toBe("3");
});

test.each([
  ["super.users", "[User:ann, User:ben]", "User:ann;User:ben"],
  ["super.users", '[User:CN=a,O=b, "User:CN=c,O=d"]', "User:CN=a,O=b;User:CN=c,O=d"],
  ["sasl.enabled.mechanisms", "[PLAIN, SCRAM-SHA-256]", "PLAIN,SCRAM-SHA-256"],
  ["listener.name.a.plain.sasl.jaas.config", "[Module required, a=b;]", "Module required a=b;"],
  ["listener.name.a.ssl.truststore.certificates", "[one, two]", "one\ntwo"],
])("a list under %s is joined with that key's separator: %s", (key, list, value) => {
  const { nodes } = parseClusterFile(`${HOSTS}settings:\n  ${key}: ${list}`, "c.yaml");
  expect(nodes[0].settings.get(key).value).toBe(value);
});

test("dotted keys stand for sections, and add to them", () => {
  const spec = parseClusterFile(
    `hosts: [{address: a, settings.num.partitions: 4}]
ssh.user: me
ssh: {port: 2222}
paths.logDirs: /data1/kafka, /data2/kafka
environment.kafka.A: b
environment: {kafka.C: d}
settings.log.retention.hours: 72`,
    "c.yaml",
  );
  expect(spec).toMatchObject({ ssh: { user: "me", port: 2222 }, paths: { logDirs: ["/data1/kafka", "/data2/kafka"] } });
  expect(Object.fromEntries(spec.environment.kafka)).toEqual({ A: "b", C: "d" });
  expect([...spec.nodes[0].settings.values()].map(({ key, value, line }) => `${line} ${key}=${value}`)).toEqual([
    "7 log.retention.hours=72",
    "1 num.partitions=4",
  ]);
});

test.each([
  "hosts: [a]\nsettings: {advertised.listeners: PLAINTEXT://x:9092}",
  `${HOSTS}settings: {advertised.listeners: PLAINTEXT://:9092}`,
  "hosts: [a, {address: b, settings: {advertised.listeners: PLAINTEXT://a:9093}}]",
])("each host advertises an address of its own in %j", (text) => expect(mistakes(text)).toEqual([]));

test("a section that a YAML tool has rewritten as null is empty", () => {
  expect(parseClusterFile(`${HOSTS}paths: null\nports: ~`, "c.yaml")).toEqual(parseClusterFile(HOSTS, "c.yaml"));
});

test("local paths are relative to the file, or to the home directory", () => {
  const spec = parseClusterFile(`${HOSTS}tarball: x.tgz\nssh: {key: ~/k}`, "site/c.yaml");
  expect([spec.tarball, spec.ssh.key]).toEqual([resolve("site/x.tgz"), `${homedir()}/k`]);
});

describe("a mistake is reported with line and key", () => {
  test.each([
    ["", "c.yaml:1: hosts: expected a list of 1 to 100 servers"],
    ["hosts: a,b,c", "c.yaml:1: hosts: expected a list"],
    ["broker.id=1\nport=2", "c.yaml:1: expected indented lines with the keys hosts, ssh"],
    ["hosts:\n\t- a", "c.yaml:2: a tab indents this line"],
    [`${HOSTS}user: a\nuser: b`, "c.yaml:3: user: this key is already set above"],
    [`${HOSTS}user：kafka\nengine: odradek`, "c.yaml:2: it contains U+FF1A"],
    [`${HOSTS}setings: {}`, "c.yaml:2: setings: unknown key: did you mean settings?"],
    [`${HOSTS}num.partitions: 3`, "c.yaml:2: num.partitions: unknown key: a broker's setting belongs under settings"],
    [`${HOSTS}ssl.protocol: TLS`, "c.yaml:2: ssl.protocol: unknown key: a broker's setting belongs under settings"],
    [`${HOSTS}ssh: {port: 22}\nssh.usr: me`, "c.yaml:3: ssh.usr: unknown key: did you mean user?"],
    [`${HOSTS}path.install: /a`, "c.yaml:2: path.install: unknown key: did you mean paths.install?"],
    [`${HOSTS}ssh: {user: a}\nssh.user: b`, "c.yaml:3: ssh.user: this key is also set under ssh"],
    [`${HOSTS}ports: {quorum: 2889}\nports.kafka: 80`, "c.yaml:3: ports.kafka: expected a port from 1024"],
    ["hosts: [{address: a, ip: b}]", "c.yaml:1: hosts.ip: unknown key: did you mean address?"],
    ["hosts: [{address: a, ssh.user: b}]", "c.yaml:1: hosts.ssh.user: unknown key: this is set for all hosts"],
    [`${HOSTS}settings:\n  ssl.key.password: [a]`, "c.yaml:3: settings.ssl.key.password: expected one value"],
    ...["advertised.listeners: PLAINTEXT://x:9092", "listeners: PLAINTEXT://x:9092", "advertised.host.name: x"].map(
      (line) => [
        `${HOSTS}settings:\n  ${line}`,
        `c.yaml:3: ${line.split(":")[0]}: several hosts would advertise x:9092`,
      ],
    ),
    ["hosts:\n  - a\n  - root@b", "c.yaml:3: hosts.address: expected a host name or an IP address"],
    ["hosts:\n  - -oProxyCommand=x", "c.yaml:2: hosts.address: expected a host name"],
    ["hosts: [10.0.0.256]", "c.yaml:1: hosts.address: expected a host name"],
    ["hosts:\n  - a\n  - A", "c.yaml:3: hosts.address: the host on line 2 also has A"],
    ["hosts:\n  - a\n  - {id: 1, address: b}", "c.yaml:3: hosts.id: the host on line 2 also has 1"],
    ["hosts:\n  - a\n  - localhost", "c.yaml:3: hosts.address: the other servers can't reach"],
    ["hosts:\n  - a\n  - {address: b, rack: r}", "c.yaml:2: hosts.rack: missing"],
    ["hosts: [{address: a, zookeeper: no}]", "c.yaml:1: hosts: no host runs a ZooKeeper member"],
    [`${HOSTS}ports:\n  kafka: 80`, "c.yaml:3: ports.kafka: expected a port from 1024"],
    [`${HOSTS}ports:\n  kafka: 2181`, "c.yaml:3: ports.kafka: 2181 is also the value of ports.zookeeper"],
    [`${HOSTS}paths:\n  install: /opt/$(id)`, "c.yaml:3: paths.install: expected an absolute path"],
    [`${HOSTS}paths:\n  install: /opt/kafka/..`, "c.yaml:3: paths.install: the services can't keep files there"],
    [`${HOSTS}paths:\n  logDirs: /home/me/k`, "c.yaml:3: paths.logDirs: the services can't keep files there"],
    [`${HOSTS}paths:\n  logDirs: /opt/kafka/libs/k`, "c.yaml:3: paths.logDirs: /opt/kafka/libs/k would mix data"],
    [`${HOSTS}paths:\n  zookeeperLog: /opt/kafka/logs/z`, "c.yaml:3: paths.zookeeperLog: /opt/kafka/logs/z is in the"],
    [`${HOSTS}engine: apache`, "c.yaml:2: engine: Apache's engine needs a line such as tarball"],
    [`${HOSTS}settings:\n  log:\n    dirs: x`, "c.yaml:3: settings.log: expected a value or a list"],
    [`${HOSTS}settings:\n  - a=1`, "c.yaml:2: settings: expected indented lines such as"],
    [`${HOSTS}settings:\n  num.partition: 3`, "c.yaml:3: num.partition: unknown setting: did you mean num.partitions?"],
    [`${HOSTS}settings:\n  num.partitions: many`, "c.yaml:3: num.partitions=many: expected a whole number"],
    [`${HOSTS}settings:\n  tickTime: 9`, "c.yaml:3: tickTime: unknown setting: it belongs under zookeeperSettings"],
    [`${HOSTS}settings:\n  broker.id: 9`, "c.yaml:3: broker.id: this follows from the host's id"],
    [`${HOSTS}settings:\n  listeners: PLAINTEXT://:9093`, "c.yaml:3: listeners: none is on ports.kafka (9092)"],
    [
      `${HOSTS}settings:\n  listeners: SSL://:9092\n  security.inter.broker.protocol: SSL`,
      "c.yaml:3: listeners: the broker is checked on ports.kafka (9092), and the deployer has no credentials",
    ],
    [`${HOSTS}settings:\n  default.replication.factor: 4`, "c.yaml:3: default.replication.factor: expected at most 3"],
    [`${HOSTS}zookeeperSettings:\n  tickTime: x`, "c.yaml:3: tickTime=x: expected a whole number"],
    [`${HOSTS}zookeeperSettings:\n  4lw.commands.whitelist: *`, "c.yaml:3: 4lw.commands.whitelist: "],
    [
      `${HOSTS}environment:\n  zookeeper:\n    ODRADEK_MEMORY: 128m`,
      'c.yaml:4: environment.zookeeper.ODRADEK_MEMORY: ODRADEK_MEMORY is "128m": set it to a size such as 512m or 4g, and to at least 256m',
    ],
    [`${HOSTS}environment:\n  kafka:\n    A: "1\\n2"`, "c.yaml:4: environment.kafka.A: expected one line"],
    [`${HOSTS}settings: &a\n  b: *a`, "c.yaml:3: b: this alias refers to a value that contains it"],
  ])("%j", (text, expected) => {
    expect(mistakes(text).map((message) => message.slice(0, expected.length))).toEqual([expected]);
  });

  test("all at once", () => {
    expect(mistakes("hosts: [a b]\nuser: Kafka\nports: {kafka: x}")).toHaveLength(3);
  });

  test.each(['"hunter2', "hunter2: x", "{a: hunter2}", "*hunter2", "&hunter2", "!hunter2", '"\\qhunter2"'])(
    "without the password %s",
    (value) => {
      const found = mistakes(`${HOSTS}settings:\n  ssl.key.password: ${value}`);
      expect(found).toHaveLength(1);
      expect(found[0]).not.toContain("hunter2");
    },
  );
});

test("reconfigEnabled may be false, but not true", () => {
  const parse = (value) => parseClusterFile(`${HOSTS}zookeeperSettings:\n  reconfigEnabled: ${value}`, "c.yaml");
  expect(() => parse(true)).toThrow("c.yaml:3: reconfigEnabled: deploy lists the members: remove the line");
  expect(parse(false).warnings).toEqual([]);
});

test("Apache's engine takes settings that only it acts on", () => {
  const settings = "settings:\n  num.io.threads: 16\n  my.plugin.url: x\n";
  expect(parseClusterFile(`${HOSTS}${settings}engine: apache\ntarball: k.tgz`, "c.yaml").warnings).toEqual([
    "c.yaml:4: my.plugin.url: not a setting of Apache's 2.7, so it is not checked",
  ]);
  expect(mistakes(HOSTS + settings)).toEqual([
    "c.yaml:4: my.plugin.url: unknown setting: see docs/reference/config.md",
  ]);
});

describe("the file that init writes", () => {
  const answers = { hosts: ["10.0.0.1", "fd00::2", "c"], sshUser: "me", sshKey: "/k #1: a", sshOptions: ["A=b, c"] };
  const text = clusterFileText(answers);

  test("holds the answers", () => {
    const spec = parseClusterFile(text, "c.yaml");
    expect(spec.nodes.map((node) => node.address)).toEqual(answers.hosts);
    expect(spec.ssh).toEqual({ user: "me", key: "/k #1: a", port: undefined, options: ["A=b, c"] });
    expect(spec.warnings).toEqual([]);
  });

  test("stays valid with every example uncommented", () => {
    const alone = clusterFileText({ hosts: ["a"], sshOptions: [] }).replace(/^( *)#(?=\w|  \w)/gm, "$1");
    expect(parseClusterFile(alone, "c.yaml")).toMatchObject({ engine: "apache", nodes: [{ rack: "zone-a" }] });
  });

  test.each([
    ["CRLF", Buffer.from(text.replaceAll("\n", "\r\n"))],
    ["CR", Buffer.from(text.replaceAll("\n", "\r"))],
    ["a byte order mark", Buffer.from(`\ufeff${text}`)],
    ["UTF-16", Buffer.from(`\ufeff${text}`, "utf16le")],
  ])("reads the same when saved with %s", async (_name, bytes) => {
    expect(await loadClusterFile({ readFile: async () => bytes }, "c.yaml")).toEqual(parseClusterFile(text, "c.yaml"));
  });
});
