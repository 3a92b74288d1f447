import { expect, test } from "vitest";
import { diagnose } from "./diagnose.ts";
import type { Facts } from "./facts.ts";

type Mutable<T> = { -readonly [K in keyof T]: Mutable<T[K]> };

const GIB = 1024 ** 3;
const at = (id: number, port: number) => ({ host: `10.0.0.${id}`, port });
const open = (id: number, port: number) => ({ address: at(id, port), error: undefined as string | undefined });

/** The first of three healthy servers. */
function healthy() {
  const ids = [1, 2, 3];
  const lines = ids.map((id) => ({
    id,
    host: `10.0.0.${id}`,
    quorumPort: 2888,
    electionPort: 3888,
    clientPort: undefined,
  }));
  const replication = {
    "default.replication.factor": 3,
    "min.insync.replicas": 2,
    "offsets.topic.replication.factor": 3,
  };
  const service = (name: string, key: string, path: string) => ({
    errors: [],
    warnings: [],
    directories: [
      {
        key,
        path,
        exists: true,
        isTemporary: false,
        deniedUser: undefined,
        space: { device: 1, freeBytes: 50 * GIB, totalBytes: 100 * GIB },
      },
    ],
    units: [{ name, fileState: "enabled", activeState: "active", needsReload: false, openFileLimit: 100_000 }],
    openFileLimit: 1024,
  });
  const facts: Mutable<Facts> = {
    nodes: [
      {
        isLocal: false,
        directory: "/opt/kafka",
        member: {
          ...service("zookeeper.service", "dataDir", "/opt/kafka/zookeeper"),
          role: "member",
          file: "/opt/kafka/config/zookeeper.properties",
          settings: {
            myId: 1,
            dataDir: "/opt/kafka/zookeeper",
            servers: lines.map((line) => ({ ...line, isOwn: line.id === 1 })),
            listensOnAll: false,
            ticks: { tickTime: 2000, syncLimit: 2 },
            client: { host: "localhost", port: 2181, isOwn: true },
            state: { kind: "serving", mode: "follower" },
          },
        },
        broker: {
          ...service("kafka.service", "log.dirs", "/opt/kafka/logs"),
          role: "broker",
          file: "/opt/kafka/config/server.properties",
          settings: {
            id: 1,
            listeners: [{ ...open(1, 9092), isOwn: true }],
            advertised: [open(1, 9092)],
            metrics: undefined,
            zookeeperConnect: "10.0.0.1:2181,10.0.0.2:2181,10.0.0.3:2181",
            replication: { ...replication },
            owners: [{ directory: "/opt/kafka/logs", brokerId: 1, clusterId: "abc" }],
          },
        },
      },
    ],
    cluster: {
      members: ids.map((id) => ({
        id,
        address: at(id, 2181),
        state: { kind: "serving", mode: id === 3 ? "leader" : "follower" },
      })),
      ensemble: lines.map((line) => ({
        ...line,
        ports: {
          election: open(line.id, 3888),
          quorum: { ...open(line.id, 2888), error: line.id === 3 ? undefined : "ECONNREFUSED" },
        },
      })),
      registry: { clusterId: "abc" },
      bootstrap: [open(1, 9092)],
      brokers: ids.map((id) => ({
        id,
        registered: true,
        advertised: open(id, 9092),
        otherListeners: [],
        settings: { ...replication },
        dynamicSettings: {},
      })),
      clusterId: "abc",
      controllerId: 1,
      topics: [
        { name: "t", minInsyncReplicas: 2, partitions: [{ index: 0, leader: 1, replicas: ids, isr: ids, adding: [] }] },
      ],
    },
  };
  const [member, broker, cluster] = [facts.nodes[0]!.member!, facts.nodes[0]!.broker!, facts.cluster!];
  return { facts, cluster, member, broker, zk: member.settings!, kafka: broker.settings! };
}

/** Without them, a broker's absence is a second fault: they can't be created. */
function withInternalTopics(server: ReturnType<typeof healthy>) {
  const [topic] = server.cluster.topics!;
  server.cluster.topics = [topic, { ...topic, name: "__consumer_offsets" }, { ...topic, name: "__transaction_state" }];
  return server;
}

type Change = (server: ReturnType<typeof healthy>) => unknown;

function findingsAfter(change: Change) {
  const server = healthy();
  change(server);
  return diagnose(server.facts).flatMap(({ findings }) => findings);
}

const stop: Change = ({ cluster, zk }) => {
  zk.state = { kind: "unreachable", code: "ECONNREFUSED" };
  for (const member of cluster.members) member.state = zk.state;
  Object.assign(cluster, { topics: undefined, registry: undefined, brokers: [] });
};

function setTicks({ zk, cluster }, tickTime: number, syncLimit: number) {
  zk.ticks = { tickTime, syncLimit };
  for (const { state } of cluster.members) state.build = "1.2.0";
}

test.each<[string, Change]>([
  ["the shipped syncLimit", (s) => setTicks(s, 2000, 2)],
  ["many short ticks", (s) => setTicks(s, 500, 8)],
  ["the syncLimit of Apache's members", (s) => (s.zk.ticks = { tickTime: 2000, syncLimit: 5 })],
  [
    "a standalone member's syncLimit",
    (s) => {
      setTicks(s, 2000, 5);
      s.zk.servers = [];
      s.cluster.ensemble = [];
    },
  ],
  ["a healthy server", () => undefined],
  ["a large disk that is nearly full", (s) => (s.broker.directories[0]!.space!.totalBytes = 10_000 * GIB)],
  [
    "an unused second unit",
    (s) => s.broker.units!.push({ ...s.broker.units![0]!, fileState: "disabled", activeState: "inactive" }),
  ],
  [
    "a forwarded server address",
    (s) =>
      Object.assign(s.zk, { listensOnAll: true }, { servers: s.zk.servers.map((line) => ({ ...line, isOwn: false })) }),
  ],
  [
    "a value in the file that a dynamic config overrides",
    (s) => {
      s.kafka.replication["min.insync.replicas"] = 1;
      s.cluster.brokers[0]!.dynamicSettings = { "min.insync.replicas": 2 };
    },
  ],
])("finds nothing wrong with %s", (_name, change) => {
  expect(findingsAfter(change)).toEqual([]);
});

test.each<[string, string, Change]>([
  ["problem wrong-myid", "echo 1 > /opt/kafka/zookeeper/myid", (s) => (s.zk.myId = 2)],
  ["problem foreign-server-line", "quorumListenOnAllIPs=true", (s) => (s.zk.servers[0]!.isOwn = false)],
  ["warning ensemble-differs", "same server lines", (s) => s.zk.servers.pop()],
  ["problem foreign-log-directory", "odradek fresh /opt/kafka --yes", (s) => (s.kafka.owners[0]!.brokerId = 2)],
  ["problem other-cluster", "Correct zookeeper.connect", (s) => (s.cluster.registry!.clusterId = undefined)],
  ["problem broker-id-in-use", "broker.id=4", (s) => (s.cluster.brokers[0]!.advertised = open(9, 9092))],
  ["problem foreign-listener", "hostname -I", (s) => (s.kafka.listeners[0]!.isOwn = false)],
  ["problem foreign-listener", "clientPortAddress", (s) => (s.zk.client!.isOwn = false)],
  ["problem address-in-use", "advertised.listeners", (s) => (s.kafka.advertised = [open(2, 9092)])],
  ["problem advertised-loopback", "advertised.listeners", (s) => (s.kafka.advertised[0]!.address.host = "localhost")],
  ["problem advertised-unreachable", "allow TCP port 9092", (s) => (s.kafka.advertised[0]!.error = "ETIMEDOUT")],
  ["problem advertised-unreachable", "/etc/hosts", (s) => (s.cluster.brokers[1]!.advertised!.error = "ENOTFOUND")],
  [
    "warning advertised-unreachable",
    "port 9093",
    (s) => s.cluster.brokers[1]!.otherListeners.push({ ...open(2, 9093), error: "ETIMEDOUT" }),
  ],
  ["warning long-sync-limit", "syncLimit=2", (s) => setTicks(s, 2000, 5)],
  [
    "problem port-taken",
    "waits for a disk",
    (s) => Object.assign(s.cluster.bootstrap[0]!, { error: "ERR_NOT_A_BROKER", isHung: true }),
  ],
  ["problem port-taken", "ss -ltnp", (s) => (s.cluster.bootstrap[0]!.error = "ERR_NOT_A_BROKER")],
  ["problem separate-clusters", "odradek recover", (s) => (s.cluster.bootstrap[0]!.error = "ERR_OTHER_CLUSTER")],
  [
    "problem no-quorum",
    "odradek recover",
    (s) => (s.cluster.members[1]!.state = { kind: "waiting", problem: { kind: "peers-unreachable", reason: "alone" } }),
  ],
  [
    "warning metrics-unreachable",
    "odradek.metrics.port",
    (s) => (s.kafka.metrics = { ...open(1, 9404), error: "ECONNREFUSED" }),
  ],
  [
    "warning single-member-connect",
    "=10.0.0.1:2181,10.0.0.2:2181,10.0.0.3:2181/k ",
    (s) => (s.kafka.zookeeperConnect = "localhost/k"),
  ],
  ["problem no-quorum", "More than half", (s) => (s.cluster.members[1]!.state = { kind: "waiting" })],
  [
    "problem separate-ensembles",
    "same server.N lines",
    (s) => (s.cluster.members[1]!.state = { kind: "serving", mode: "standalone" }),
  ],
  [
    "problem election-port-unreachable",
    "port 3888",
    (s) => (s.cluster.ensemble[1]!.ports!.election.error = "ECONNREFUSED"),
  ],
  ["problem quorum-port-unreachable", "port 2888", (s) => (s.cluster.ensemble[1]!.ports!.quorum.error = "ETIMEDOUT")],
  [
    "problem quorum-port-unreachable",
    "port 2888",
    (s) => (s.cluster.ensemble[2]!.ports!.quorum.error = "ECONNREFUSED"),
  ],
  ["problem broker-unregistered", "ZooKeeper", (s) => (withInternalTopics(s).cluster.brokers[1]!.registered = false)],
  [
    "problem health-unknown",
    "--command-config",
    (s) => (s.cluster.brokers[1]!.advertised!.error = "ERR_TLS_UNTRUSTED"),
  ],
  ["problem health-unknown", "AllowTcpForwarding", (s) => (s.cluster.brokers[1]!.advertised!.error = "ERR_SSH_TUNNEL")],
  [
    "problem broker-down",
    "first deal with any partitions without a leader",
    (s) =>
      Object.assign(withInternalTopics(s).cluster.brokers[1]!, {
        registered: false,
        advertised: { ...open(2, 9092), error: "ETIMEDOUT" },
      }),
  ],
  ["problem no-controller", "quorum", (s) => (s.cluster.controllerId = undefined)],
  [
    "problem newer-protocol",
    "release of Apache Kafka that broker 2 has",
    ({ cluster }) => {
      cluster.controllerId = undefined;
      for (const broker of cluster.brokers.slice(1)) Object.assign(broker, { protocol: "3.9-IV0", build: null });
    },
  ],
  [
    "problem no-quorum",
    "More than half",
    (s) => Object.assign(s.cluster, { controllerId: undefined, kraft: { quorum: undefined } }),
  ],
  [
    "problem controller-down",
    "journalctl -u kafka-controller",
    ({ cluster }) => {
      const voters = [1, 2, 3].map((id) => ({
        id: 1000 + id,
        directoryId: "",
        address: at(id, 9094),
        isInSync: id !== 2,
      }));
      cluster.kraft = { quorum: { leaderId: 1001, voters, observers: [] } };
    },
  ],
  [
    "problem offline-partitions",
    "Wait for broker 2,",
    (s) => Object.assign(s.cluster.topics![0]!.partitions[0]!, { leader: -1, isr: [2] }),
  ],
  ["problem below-min-isr", "Wait for brokers 2, 3,", (s) => (s.cluster.topics![0]!.partitions[0]!.isr = [1])],
  [
    "problem replication-factor-too-high",
    "Start 1 more broker",
    (s) => (s.kafka.replication["offsets.topic.replication.factor"] = 4),
  ],
  [
    "warning min-isr-no-margin",
    "default.replication.factor=3",
    (s) => (s.kafka.replication["default.replication.factor"] = 2),
  ],
  ["warning topic-min-isr-no-margin", "min.insync.replicas=2", (s) => (s.cluster.topics![0]!.minInsyncReplicas = 3)],
  [
    "warning two-replica-internal-topic",
    "topics alter __consumer_offsets --replication-factor 3",
    (s) => {
      const partitions = [{ index: 0, leader: 1, replicas: [1, 2], isr: [1, 2], adding: [] }];
      s.cluster.topics!.push({ name: "__consumer_offsets", minInsyncReplicas: 1, partitions });
    },
  ],
  ["problem temporary-directory", "move the directory", (s) => (s.member.directories[0]!.isTemporary = true)],
  [
    "problem directory-not-writable",
    "chown -R kafka: /opt/kafka/logs",
    (s) => (s.broker.directories[0]!.deniedUser = "kafka"),
  ],
  [
    "problem unfinished-restore",
    "with the release that began it",
    (s) => (s.broker.directories[0]!.unfinishedRestore = "/logs/restore-in-progress"),
  ],
  ["warning disk-space", "retention", (s) => (s.broker.directories[0]!.space!.freeBytes = 5 * GIB)],
  ["problem disk-space", "retention", (s) => (s.broker.directories[0]!.space!.freeBytes = 1000)],
  [
    "problem disk-space",
    "a larger disk",
    (s) => Object.assign(s.broker.directories[0]!.space!, { freeBytes: GIB / 8, totalBytes: GIB / 8 }),
  ],
  [
    "warning records-set-aside",
    "odradek set-aside list --log-dir",
    (s) => (s.broker.directories[0]!.setAside = [{ topic: "t", partition: 0, sizeBytes: 1000 }]),
  ],
  ["problem file-encoding", "before the broker restarts", (s) => (s.broker.misread = ["jaas.conf is not UTF-8"])],
  ["warning open-file-limit", "kafka.service.d", (s) => (s.broker.units![0]!.openFileLimit = 4096)],
  ["warning open-file-limit", "limits.conf", (s) => (s.broker.units = undefined)],
  ["problem unit-not-enabled", "systemctl enable kafka.service", (s) => (s.broker.units![0]!.fileState = "disabled")],
  ["problem unit-not-enabled", "WantedBy", (s) => (s.broker.units![0]!.fileState = "static")],
  ["problem unit-failed", "journalctl -u kafka.service", (s) => (s.broker.units![0]!.activeState = "failed")],
  ["warning unit-changed", "daemon-reload", (s) => (s.broker.units![0]!.needsReload = true)],
  ["warning no-unit", "kafka.service", (s) => Object.assign(s.broker, { units: [], openFileLimit: 100_000 })],
  ["problem unreachable", "journalctl -u zookeeper.service -u kafka.service", stop],
  [
    "problem unreachable",
    "the login in the file of --command-config",
    (s) => {
      stop(s);
      s.facts.nodes = [];
      s.cluster.bootstrap = [{ address: at(1, 9092), error: "SASL_AUTHENTICATION_FAILED" }];
    },
  ],
  [
    "warning not-running",
    "systemctl start zookeeper.service kafka.service",
    (s) => {
      stop(s);
      for (const { units } of [s.member, s.broker]) units![0]!.activeState = "inactive";
    },
  ],
  [
    "problem member-down",
    "systemctl start zookeeper",
    (s) => {
      s.cluster.members[1]!.state = { kind: "unreachable", code: "ECONNREFUSED" };
      s.cluster.ensemble[1]!.ports!.election.error = "ECONNREFUSED";
    },
  ],
])("one fault gives one finding: %s (%s)", (expected, advice, change) => {
  const findings = findingsAfter(change);
  expect(findings.map(({ severity, code }) => `${severity} ${code}`)).toEqual([expected]);
  expect(findings.flatMap(({ fix, commands }) => [fix, ...commands]).join("\n")).toContain(advice);
});

test("what a client cannot see is skipped", () => {
  const { cluster } = healthy().facts;
  const skipped = () => {
    const checks = diagnose({ nodes: [], cluster });
    expect(checks.flatMap(({ findings }) => findings)).toEqual([]);
    return checks.filter((check) => check.skipped !== undefined).map(({ name }) => name);
  };
  for (const { ports } of cluster.ensemble) ports.quorum.error = ports.election.error = "ETIMEDOUT";
  expect(skipped()).toContain("peer-ports");
  Object.assign(cluster, { members: [], ensemble: [] });
  for (const broker of cluster.brokers) broker.settings = {};
  expect(skipped()).toEqual(expect.arrayContaining(["configs", "memory"]));
});

test("an unreadable directory and a failed systemctl are named", () => {
  const { facts, member, broker } = healthy();
  broker.directories[0]!.unreadable = "EACCES";
  member.units = broker.units = undefined;
  expect(diagnose({ ...facts, hasSystemctlFailed: true }).flatMap(({ skipped }) => skipped ?? [])).toEqual(
    expect.arrayContaining(["systemctl failed", expect.stringContaining("cannot be read (EACCES)")]),
  );
});

const ORDER = { host: "10.0.0.1", id: 1, by: "10.0.0.9" };

test.each(["runs", "is down"])(
  "a server that an order keeps out is only told to retire, while the new one %s",
  (state) => {
    const findings = findingsAfter((server) => {
      const { cluster, member, broker, zk } = withInternalTopics(server);
      cluster.orders = [ORDER];
      cluster.ensemble[0].host = ORDER.by;
      zk.state = cluster.members[0].state = { kind: "unreachable", code: "ECONNREFUSED" };
      for (const { units } of [member, broker])
        Object.assign(units[0], { activeState: "failed", fileState: "disabled" });
      Object.assign(
        cluster.brokers[0],
        state === "runs" ? { advertised: open(9, 9092) } : { registered: false, advertised: undefined },
      );
    });
    expect(findings[0]).toMatchObject({
      code: "server-replaced",
      fix: expect.stringContaining("delete /replaced-servers/10.0.0.1"),
      commands: ["systemctl disable --now kafka zookeeper"],
    });
    expect(findings.slice(1).map(({ fix }) => fix)).toEqual(
      state === "runs"
        ? []
        : [expect.stringContaining("Start it on its present server, not on the replaced 10.0.0.1.")],
    );
  },
);

test("an order is no finding on a server whose broker runs", () => {
  expect(findingsAfter(({ cluster }) => (cluster.orders = [ORDER]))).toEqual([]);
});

test.each([
  [{ "min.insync.replicas": 1 }, ["--broker 1", "--broker 2"]],
  [{}, ["--broker-defaults"]],
])("the fix of a dynamic setting changes it where it was set: %j", (ownSettings, targets) => {
  const wrong = { "min.insync.replicas": 1 };
  const findings = findingsAfter(({ cluster }) => {
    for (const broker of cluster.brokers.slice(0, 2))
      Object.assign(broker, { settings: { ...broker.settings, ...wrong }, dynamicSettings: wrong, ownSettings });
  });
  expect(findings).toMatchObject([
    {
      code: "min-isr-one",
      fix: expect.stringContaining("overrides server.properties"),
      commands: targets.map((target) => expect.stringContaining(`${target} --add-config min.insync.replicas=2`)),
    },
  ]);
});
