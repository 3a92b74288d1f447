import { readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { describe, expect, test } from "vitest";
import { decodeProperties } from "../../../lib/java/properties.ts";
import { parseClusterFile } from "../cluster-file/load.ts";
import { fileChanges, unitVariables } from "./changes.ts";
import { nodeFiles } from "./files.ts";
import { serviceDirectories } from "./units.ts";
import { readUnitTemplates } from "./units.ts";

const units = await readUnitTemplates({ readFile: (path) => readFile(path) }, ".");
const GUIDE = "hosts: [172.31.57.62, 172.31.57.63, 172.31.57.64]\n";

function filesOf(text, index = 0) {
  const spec = parseClusterFile(text, "c.yaml");
  return Object.fromEntries(
    nodeFiles(spec, spec.nodes[index], units).map((file) => [file.path.split("/").at(-1), file]),
  );
}

const changes = (file, existing) => fileChanges(file, Buffer.from(existing));
const manual = [...readFileSync("docs/operate/servers.md", "utf8").matchAll(/```properties\n(.*?)```/gs)].map(
  (match) => match[1],
);

test("a server that was set up by the manual differs only in where ZooKeeper listens", () => {
  const files = filesOf(GUIDE);
  expect(changes(files["zookeeper.properties"], manual[0]).map(({ key }) => key)).toEqual([
    "clientPortAddress",
    "odradek.listenOnLoopback",
  ]);
  expect(changes(files["server.properties"], readFileSync("config/server.properties", "utf8") + manual[1])).toEqual([]);
  expect(changes(files.myid, "1\r\n")).toEqual([]);
  expect([files["kafka.service"].content, files["zookeeper.service"].content]).toEqual([units.kafka, units.zookeeper]);
});

test("the replication settings are written out, so that Apache reads them too", () => {
  const { content } = filesOf(`${GUIDE}engine: apache\ntarball: k.tgz`)["server.properties"];
  expect(content.split("\n")).toEqual(expect.arrayContaining(manual[2].split("\n")));
});

test("refuses a file that is longer than the next run reads", () => {
  const long = "x".repeat(1024 * 1024);
  expect(() => filesOf(`${GUIDE}settings: {ssl.key.password: ${long}}`)).toThrow(
    "the settings of kafka would take more",
  );
});

test("a fourth host has only a broker, and a single member runs standalone", () => {
  const files = filesOf("hosts: [a, b, 'fd00::3', d]", 3);
  expect(Object.keys(files)).toEqual(["server.properties", "kafka.service"]);
  expect(files["server.properties"].content).toContain("zookeeper.connect=a:2181,b:2181,[fd00::3]:2181\n");
  expect(filesOf("hosts: [a]")["zookeeper.properties"].content).not.toContain("server.1");
});

test("any value is read back as it was given", () => {
  const value = ' \\n"机架"\nbroker.id=9\\';
  const { content } = filesOf(`${GUIDE}settings: {ssl.key.password: ${JSON.stringify(value)}}`)["server.properties"];
  const read = decodeProperties(Buffer.from(content), "f");
  expect([read.get("ssl.key.password").value, read.get("broker.id").value]).toEqual([value, "1"]);
});

test("units follow the user, the paths and the environment", () => {
  const { content } = filesOf(
    `${GUIDE}user: mq\npaths: {install: /srv/mq, logDirs: [/d1/k, /d2/k]}\nenvironment: {kafka: {A: '5% "$&" \\'}}`,
  )["kafka.service"];
  expect(content).not.toContain("/opt/kafka");
  expect(content.split("\n")).toEqual(
    expect.arrayContaining([
      "User=mq",
      "Group=mq",
      "RequiresMountsFor=/srv/mq /d1/k /d2/k",
      "ExecStart=/srv/mq/bin/kafka-server-start.sh /srv/mq/config/server.properties",
      'Environment="A=5%% \\"$&\\" \\\\"',
    ]),
  );
});

test("Apache's servers keep their own logs out of the data directory", () => {
  const text = `${GUIDE}engine: apache\ntarball: k.tgz`;
  expect(changes(filesOf(text)["kafka.service"], units.kafka).map(({ key, to }) => [key, to])).toEqual([
    ["Environment LOG_DIR", "/opt/kafka/log/apache-kafka"],
    ["SuccessExitStatus", "143"],
    ["Environment ODRADEK_DETAILED_EXIT_CODES", undefined],
    ["RestartPreventExitStatus", undefined],
    ["Environment ODRADEK_ALLOW_SYNC_FILE_RANGE", undefined],
  ]);
  expect(serviceDirectories(parseClusterFile(text, "c.yaml"), "kafka")).toContain("/opt/kafka/log/apache-kafka");
  // Without the line, a later release would take its own protocol, and close the way back.
  expect(changes(filesOf(text)["server.properties"], filesOf(GUIDE)["server.properties"].content)).toMatchObject([
    { key: "min.insync.replicas", to: "2" },
    { key: "inter.broker.protocol.version", to: "2.7" },
  ]);
});

describe("changes", () => {
  const { "server.properties": broker, "zookeeper.properties": member, myid } = filesOf(GUIDE);

  test("tell a minimum ISR of 1 from Odradek's default", () => {
    const stated = filesOf(`${GUIDE}settings: { min.insync.replicas: 1 }`)["server.properties"];
    expect(changes(stated, broker.content)).toMatchObject([{ key: "min.insync.replicas", from: undefined, to: "1" }]);
  });

  test("ignore spelling and defaults, and show a setting that would be dropped", () => {
    const existing = `${broker.content}log.dirs = /opt/kafka/logs/\nnum.partitions=1\ndefault.replication.factor=03\nlog.retention.hours=1`;
    expect(changes(broker, existing)).toEqual([
      { key: "log.retention.hours", from: "1", to: undefined, losesData: false },
    ]);
  });

  test.each([
    [broker, "log.dirs=/data", true],
    [broker, "broker.id=0", true],
    [broker, "zookeeper.connect=a/kafka", true],
    [broker, "zookeeper.connect=a", false],
    [member, "dataLogDir=/data", true],
    [member, "tickTime=500", false],
  ])("say whether data would be left behind (%#)", (file, line, losesData) => {
    expect(changes(file, file.content + line)).toMatchObject([{ losesData }]);
  });

  test("allow another log directory, but not another myid", () => {
    const more = filesOf(`${GUIDE}paths: {logDirs: [/opt/kafka/logs, /d2/k]}`)["server.properties"];
    expect(changes(more, broker.content)).toMatchObject([{ key: "log.dirs", losesData: false }]);
    expect(changes(myid, "2")).toMatchObject([{ losesData: true }]);
  });

  test("include an empty Environment line, which clears a unit's variables", () => {
    const unit = filesOf(GUIDE)["kafka.service"];
    expect(changes(unit, `${unit.content}\n[Service]\nEnvironment=\n`)).toMatchObject([{ key: "Environment" }]);
  });

  test("show that a secret differs, but not the secret", () => {
    const secret = filesOf(
      `${GUIDE}settings: {ssl.key.password: hunter1}\nenvironment: {kafka: {O: -Da.password=hunter3}}`,
    );
    const found = [
      ...changes(secret["server.properties"], `${broker.content}ssl.key.password=hunter2\nMIIhunter4+/==`),
      ...changes(secret["kafka.service"], units.kafka),
    ];
    expect(found.map(({ key }) => key)).toEqual(["ssl.key.password", "[hidden]", "Environment O"]);
    expect(JSON.stringify(found)).not.toContain("hunter");
  });
});

test.each([
  ["Environment=A=1 B=2", { A: "1", B: "2" }],
  [`Environment="A=-Xmx1g -Dx=y" 'B=b c' C="d e"`, { A: "-Xmx1g -Dx=y", B: "b c", C: "d e" }],
  ["Environment=A=-Xmx1g -Xms1g", { A: "-Xmx1g" }],
  ["Environment=A=1 \\\n# C=3 \\\n  B=2", { A: "1", B: "2" }],
  [String.raw`Environment="A=say \"B=2\""`, { A: String.raw`say \"B=2\"` }],
])("a unit with %j sets %j", (text, variables) => {
  expect(unitVariables(text)).toEqual(variables);
});
