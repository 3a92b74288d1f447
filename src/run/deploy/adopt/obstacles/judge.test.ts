import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";
import { foundServer } from "../../../../../test/support/deploy/by-hand.ts";
import { describeCluster } from "../describe.ts";
import { startOf } from "../find-service.ts";
import { usedPaths } from "../moves.ts";
import { adviceOn } from "./advice.ts";
import { judgeAdoption } from "./judge.ts";

const IDS = [0, 1, 2];
const IN_TMP = { broker: "log.dirs=/tmp/k" };
const disk = (device, freeBytes = 1000) => ({ space: { device, freeBytes, totalBytes: 1000 } });

/** `changes` replaces facts of directories, by path. */
function server(id, settings = {}, changes = {}) {
  const found = foundServer(id, settings);
  const directory = (path, exists) => ({
    path,
    real: path,
    exists,
    entries: ["meta.properties"],
    hasMount: false,
    bytes: 100,
    ...disk(1),
    ...changes[path],
  });
  return {
    ...found,
    directories: usedPaths(found).flatMap(({ path, target }) => [directory(path, true), directory(target, false)]),
  };
}
const all = (settings?, changes?) => IDS.map((id) => server(id, settings, changes));
const withLast = (facts) => all(IN_TMP).with(2, { ...server(2, IN_TMP), ...facts });
function withBroker(starter, launch = {}) {
  const { broker } = server(2, IN_TMP);
  return withLast({
    broker: { ...broker, starter: { ...broker.starter, ...starter }, launch: { ...broker.launch, ...launch } },
  });
}

function advice(servers, failures = []) {
  const verdict = judgeAdoption({ servers, failures });
  const findings = adviceOn({ servers, failures }, verdict.obstacles, { user: "me", options: [] });
  const text = findings.map(({ message, fix }) => `${message} ${fix}`).join("\n");
  return { ...verdict, findings, text, commands: findings.flatMap(({ commands }) => commands) };
}
const movesIn = ({ findings }) =>
  findings.find(({ commands }) => commands.length > 1).commands.filter((line) => /^(mv|cp|sync|rm)/.test(line));

test("finds nothing on servers that can be adopted", () => {
  expect(advice(all())).toMatchObject({ isDescribable: true, findings: [] });
});

test("describes a server that is only a member, unless a broker has its id", () => {
  const servers = all().with(0, { ...server(0), broker: undefined, storedBrokerId: undefined });
  expect(advice(servers)).toMatchObject({ isDescribable: true, findings: [] });
  expect(describeCluster(servers).hosts).toMatchObject([{ id: 0, kafka: undefined }, { id: 1 }, { id: 2 }]);
  expect(advice([...servers, { ...server(0), member: undefined }]).text).toContain("the id 0, which is taken");
});

test("names every path once, and restarts each server once, with a check in between", () => {
  const servers = all({
    install: "/home/k/kafka",
    broker: "log.dirs=/data/a,/var/tmp/b,/home/k/kafka/c",
    member: "dataDir=/tmp/z\ndataLogDir=/tmp/z/log",
  });
  const found = advice(servers);
  expect(found.obstacles.map(({ message }) => message.split(": ")[0])).toEqual(
    Array(5).fill("10.0.0.1, 10.0.0.2, 10.0.0.3"),
  );
  expect(movesIn(found)).toEqual([
    "mv -T /tmp/z /var/lib/zookeeper-data",
    "mv -T /var/tmp/b /var/lib/kafka-data2",
    "mv -T /home/k/kafka /opt/kafka",
  ]);
  expect(describeCluster(servers).paths).toMatchObject({
    logDirs: ["/data/a", "/var/lib/kafka-data2", "/opt/kafka/c"],
    zookeeperLog: "/var/lib/zookeeper-data/log",
  });
  const order = found.commands.flatMap((line) => /stop -- \w+|^mv|start \w+|status/.exec(line) ?? []);
  expect(order.shift()).toBe("status");
  expect(order).toEqual(
    IDS.flatMap(() => [
      "stop -- kafka",
      "stop -- zookeeper",
      "mv",
      "mv",
      "mv",
      "start zookeeper",
      "start kafka",
      "status",
    ]),
  );
});

test("names what preflight would refuse before it advises a restart", () => {
  const broker = `${IN_TMP.broker}\ndelegation.token.master.key=hunter2\nssl.keystore.location=/root/k.jks`;
  const { text } = advice(all({ broker }));
  expect(text).toMatch(/refuses delegation.token.master.key.*needs \/root\/k.jks.*run this as root/s);
  expect(text).not.toContain("hunter2");
});

test("describes programs in /var/tmp where they are", () => {
  const servers = all({ install: "/var/tmp/kafka" });
  expect(advice(servers).obstacles).toMatchObject([{ allowsFile: true }]);
  expect(describeCluster(servers).paths.install).toBe("/var/tmp/kafka");
});

test("starts the services again that require the broker", () => {
  const { commands } = advice(withBroker({ runningDependents: ["connect.service"] }));
  expect(commands).toContain("systemctl start --no-block -- connect.service");
});

test("leaves a server alone that is already prepared", () => {
  const { text } = advice(all(IN_TMP).with(0, server(0, { broker: "log.dirs=/var/lib/kafka-data" })));
  expect(text.match(/^On [\d.]+/gm)).toEqual(["On 10.0.0.2", "On 10.0.0.3"]);
});

test("keeps the original of a copy to another disk, and moves nothing for a link to a good place", () => {
  expect(movesIn(advice(all(IN_TMP, { "/tmp/k": disk(2) })))).toEqual([
    "cp -aT /tmp/k /var/lib/kafka-data.unfinished",
    "sync",
    "mv -T /var/lib/kafka-data.unfinished /var/lib/kafka-data",
    "mv -T /tmp/k /tmp/k.before-move",
  ]);
  const linked = advice(all(IN_TMP, { "/tmp/k": { real: "/data/k" } }));
  expect(movesIn(linked)).toEqual([]);
  expect(linked.commands).toContainEqual(expect.stringContaining("log.dirs=/data/k >>"));
});

test("a path stays one word in the shell", () => {
  const path = "/tmp/it's $(echo a) `echo b`; *";
  const [move] = movesIn(advice(all({ broker: `log.dirs=${path}` })));
  expect(String(spawnSync("bash", ["-c", `mv() { printf %s "$2"; }; ${move}`]).stdout)).toBe(path);
});

test("changes owners without a restart, and still allows the cluster file", () => {
  const exposed = ["/data", "/data/kafka"].map((path, index) => ({ path, isLink: index === 1, user: "k", group: "g" }));
  const { obstacles, commands } = advice(all().with(0, { ...server(0), exposed }));
  expect(obstacles.map(({ allowsFile }) => allowsFile)).toEqual([true, true]);
  expect(commands.slice(3, -1)).toEqual([
    "chmod g+rx,go-w /data",
    "chown -h root:g /data",
    'ln -sfT -- "$(readlink /data/kafka)" /data/kafka',
  ]);
});

test.each([
  ["/var/lib/kafka-data exists", all(IN_TMP, { "/var/lib/kafka-data": { exists: true } })],
  ["link /tmp/k/a leads out", all(IN_TMP, { "/tmp/k": { outwardLink: "/tmp/k/a" } })],
  ["connect.service depends on", withBroker({ name: "broker.service", dependents: ["connect.service"] })],
  ["Other programs may rely", withLast({ exposed: [{ path: "/data", user: "k", isPublic: true }] })],
  ["run Apache Kafka 2.6", withLast({ release: { engine: "apache", version: "2.6.3" } })],
  ["more than half", all(IN_TMP, { "/var/lib/kafka-data": disk(2, 105) })],
  ["a disk is mounted there", all(IN_TMP, { "/tmp/k": { hasMount: true } })],
  ["files were not found", all(IN_TMP, { "/tmp/k": { entries: ["photos"] } })],
  [
    "would get 200 B",
    all(
      { broker: "log.dirs=/tmp/a,/tmp/b" },
      { "/var/lib/kafka-data": disk(2, 150), "/var/lib/kafka-data2": disk(2, 150) },
    ),
  ],
  ["other programs use it too", all({ member: "dataDir=/home/me" })],
  ["special characters", all({ install: "/home/me/a#b" })],
  ["leads to /home/me/k", all({}, { "/opt/kafka/logs": { real: "/home/me/k" } })],
  ["relative path data", all({ broker: "log.dirs=data" })],
  ["process 7, while kafka.service is stopped", withBroker({ strayPid: 7 })],
  ["another program has started", withBroker({ kind: "other", pid: 7 })],
  ["has --override", withBroker({}, { command: "start --override log.dirs=/x" })],
  ["names no settings file", withBroker({}, { settings: undefined })],
  ["is set in a drop-in", withBroker({}, { command: "start /etc/k.properties", isCommandInDropIn: true })],
  ["no broker runs", withLast({ broker: undefined, member: undefined })],
  ["log.dirs differs: /d0 on 10.0.0.1", IDS.map((id) => server(id, { broker: `log.dirs=/d${id}` }))],
  ["server.3 (c), which is none of these servers", all(IN_TMP).slice(0, 2)],
  ["is an observer", all({ member: "server.3=c:2888:3888:observer" })],
  ["has dynamicConfigFile", all({ member: "dynamicConfigFile=/x" })],
  ["broker 7 has myid 3", withLast({ storedBrokerId: 7 })],
  [
    "no PLAINTEXT listener and no SASL login",
    all({ broker: "listeners=SSL://:9092\nsecurity.inter.broker.protocol=SSL" }),
  ],
])("prints no commands while: %s", (message, servers) => {
  expect(advice(servers)).toMatchObject({ text: expect.stringContaining(message), commands: [] });
});

test("names the obstacles of the other servers while one can't be read", () => {
  expect(advice(all(IN_TMP).slice(0, 2), ["c: timed out"])).toMatchObject({
    isDescribable: false,
    obstacles: [{ message: expect.stringContaining("/tmp/k") }],
    commands: [],
  });
});

test.each([
  ["uses KRaft", all({ broker: "process.roles=broker\nlog.dirs=/tmp/k" })],
  ["a vendor's packages", withLast({ release: undefined })],
  ["files have been deleted", all(IN_TMP, { "/tmp/k": { hasLostFiles: true } })],
  ["has glibc 2.17", withLast({ glibc: "2.17" })],
  ["has the id 1001", withLast({ storedBrokerId: 1001 })],
  ["runs ZooKeeper and no broker", withLast({ broker: undefined, release: undefined })],
  ["None of these servers has ZooKeeper", [{ ...server(0, IN_TMP), member: undefined }]],
  ["runs in a container", withBroker({ kind: "container" })],
  ["systemd deletes /tmp/k when it stops", withBroker({ hasPrivateTmp: true })],
])("advises only a copy if: %s", (message, servers) => {
  const { findings, commands } = advice(servers);
  expect(findings.filter(({ code }) => code !== "adoption-step")).toMatchObject([
    { code: "not-adoptable", message: expect.stringContaining(message) },
  ]);
  expect(commands.map((line) => /odradek (\w+)/.exec(line)?.[1])).toEqual([
    "init",
    "deploy",
    "backup",
    "backup",
    "restore",
  ]);
});

test.each([
  [".:/jdk/lib/tools.jar:./../libs/a.jar", "/k/bin/zookeeper-server-start.sh"],
  ["/z/bin/../build/lib/*.jar:/z/bin/../lib/a.jar", "/z/bin/zkServer.sh start-foreground"],
  ["/usr/bin/../share/java/kafka/*", undefined],
])("finds the script of a member whose class path is %s", (classPath, script) => {
  const words = ["java", "-cp", classPath, "org.apache.zookeeper.server.quorum.QuorumPeerMain", "../z.cfg"];
  expect(startOf("zookeeper", { words, directory: "/k/bin" })).toEqual({ script, path: "/k/z.cfg", overrides: [] });
});
