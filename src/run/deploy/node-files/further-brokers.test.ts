import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { RELEASE, specOf, surveyOf, UNITS } from "../../../../test/support/deploy/surveys.ts";
import { readBrokerConfig } from "../../../kafka/config/broker-config.ts";
import { parseProperties } from "../../../lib/java/properties.ts";
import { parseClusterFile } from "../cluster-file/load.ts";
import { planDeploy } from "../plan/plan.ts";
import { withMemoryShares } from "../plan/shared-hosts.ts";
import { updatesOf } from "../plan/steps.ts";
import { secretFiles } from "../security/secret-files.ts";
import { newVault } from "../security/vault.ts";
import { fileChanges } from "./changes.ts";
import { nodeFiles } from "./files.ts";

const APACHE = "engine: apache\ntarball: k.tgz\n";
const fileOf = (spec, name: string, host = 0): string =>
  nodeFiles(spec, spec.nodes[host], UNITS).find(({ path }) => path.endsWith(`/${name}`)).content;
const settingsOf = (spec, name: string, host = 0) =>
  Object.fromEntries([...parseProperties(fileOf(spec, name, host), name)].map(([key, { value }]) => [key, value]));
const withRacks = (...racks: string[]) =>
  `hosts: [${racks.map((rack, index) => `{ address: h${index}, rack: ${rack}, brokers: 2 }`).join()}]`;

test("the brokers that release 0613c27 set up on one host keep their files, ids, ports, racks and data", () => {
  const fixture = new URL("../../../../test/fixtures/shared-host-0613c27.json", import.meta.url);
  const { clusterFile, files } = JSON.parse(readFileSync(fixture, "utf8"));
  const spec = parseClusterFile(clusterFile, "cluster.yaml");
  const known = nodeFiles(spec, spec.nodes[0], UNITS).filter(({ path }) => path in files);
  expect(known.map(({ path }) => path).toSorted()).toEqual(Object.keys(files).toSorted());
  const changes = known.flatMap((file) => fileChanges(file, Buffer.from(files[file.path])));
  expect(changes.filter(({ key, losesData }) => losesData || /listeners|rack/.test(key))).toEqual([]);
});

test("a further broker has its own id, ports, directories and unit", () => {
  const spec = specOf("7=a*3 2=b 3=c", "ports: { metrics: 9404 }\npaths: { logDirs: [/d1/k, /d2/k] }");
  expect(settingsOf(spec, "server-3.properties")).toEqual({
    ...settingsOf(spec, "server.properties"),
    "broker.id": "3007",
    "broker.id.generation.enable": "false",
    listeners: "PLAINTEXT://a:9292",
    "odradek.metrics.port": "9604",
    "log.dirs": "/d1/k-3,/d2/k-3",
  });
  const { config, warnings } = readBrokerConfig(parseProperties(fileOf(spec, "server-3.properties"), "f"), "f");
  expect([config.brokerId, config.oneReplicaPerRack, warnings]).toEqual([3007, true, []]);
  expect(fileOf(spec, "kafka-3.service")).toBe(
    fileOf(spec, "kafka.service")
      .replace("server.properties", "server-3.properties")
      .replace("SyslogIdentifier=kafka", "SyslogIdentifier=kafka-3")
      .replace("/d1/k /d2/k", "/d1/k-3 /d2/k-3"),
  );
});

test("every host is a rack, unless it has one, and the replication factor follows the hosts", () => {
  const spec = specOf("1=a*4 2=b");
  expect(settingsOf(spec, "server.properties", 1)).toMatchObject({
    "broker.rack": "host-2",
    "default.replication.factor": "2",
  });
  expect(settingsOf(spec, "server-4.properties")["broker.rack"]).toBe("host-1");
  expect(
    settingsOf(parseClusterFile(withRacks("x", "y", "z", "x"), "f"), "server-2.properties", 3)["broker.rack"],
  ).toBe("x");
});

test("brokers: 1 changes no file", () => {
  const [written, plain] = [specOf("1=a*1 2=b*1 3=c*1"), specOf("1=a 2=b 3=c")];
  expect(nodeFiles(written, written.nodes[0], UNITS)).toEqual(nodeFiles(plain, plain.nodes[0], UNITS));
});

test("the user's own listeners and Apache's JMX port move too", () => {
  const listeners =
    "listeners: 'PLAINTEXT://[fd00::1]:9092 , SSL://:9095', advertised.listeners: 'PLAINTEXT://10.0.0.1:31000'";
  const spec = specOf("1=a*2", `${APACHE}settings: { ${listeners} }\nenvironment: { kafka: { JMX_PORT: 9999 } }`);
  const settings = settingsOf(spec, "server-2.properties");
  expect([settings.listeners, settings["advertised.listeners"], settings["odradek.one.replica.per.rack"]]).toEqual([
    "PLAINTEXT://[fd00::1]:9192 , SSL://:9195",
    "PLAINTEXT://10.0.0.1:31100",
    undefined,
  ]);
  expect(fileOf(spec, "kafka-2.service")).toMatch(/JMX_PORT=10099/);
  expect(fileOf(spec, "kafka-2.service")).toContain("LOG_DIR=/opt/kafka/log/apache-kafka-2");
});

test("a further broker has both ports while it is secured, and its own copy of the keys", async () => {
  const securing = { stage: "moved", plaintextPort: 9092, securePort: 9093, plaintextListeners: new Map() };
  const spec = { ...specOf("1=a*2", "security: true"), securing };
  expect(settingsOf(spec, "server-2.properties").listeners).toBe("PLAINTEXT://a:9192,SASL_SSL://a:9193");
  const survey = surveyOf(spec);
  const files = await secretFiles(spec, survey, (await newVault(Date.now())).secrets, Date.now());
  const [update] = updatesOf(planDeploy({ spec, units: UNITS, release: RELEASE, secretFiles: files }, survey));
  const own = update.files.filter(({ file }) => file.service === "kafka-2" && file.role === "secret");
  const named = fileOf(spec, "server-2.properties").match(/\/opt\/kafka\/config\/security\/[\w./-]+/g);
  expect(new Set(named)).toEqual(new Set(own.map(({ file }) => file.path)));
});

test.each([
  ["1=a*4", 31.2, "", "3840m"],
  ["1=a*2", 256, "", "8192m"],
  ["1=a*16", 2, "", "256m"],
  ["1=a*4", 32, "environment: { kafka: { ODRADEK_MEMORY: 1g } }", "1g"],
  ["1=a*4", 32, APACHE, undefined],
  ["1=a", 32, "", undefined],
])("the brokers of %s share the memory of a server with %d GiB: %j", (hosts, gib, more, expected) => {
  const given = specOf(hosts, more);
  const spec = withMemoryShares(given, surveyOf(given, { facts: { a: { memoryBytes: gib * 2 ** 30 } } }));
  const units = nodeFiles(spec, spec.nodes[0], UNITS).filter(
    ({ role, service }) => role === "unit" && service !== "zookeeper",
  );
  expect(new Set(units.map(({ content }) => /ODRADEK_MEMORY=(\w+)/.exec(content)?.[1]))).toEqual(new Set([expected]));
});

const TWO = "hosts: [{ address: a, brokers: 2 }]\n";

test.each([
  ["hosts: [{ address: a, brokers: 17 }]", "hosts.brokers: expected a number of brokers from 0 to 16"],
  ["hosts: [{ address: a, brokers: 0 }]", "no host runs a broker"],
  [withRacks("x", "y", "x"), "default.replication.factor is 3 with 2 racks"],
  [`${TWO}settings: { default.replication.factor: 2 }`, "expected at most 1, the number of hosts"],
  [`${TWO}ports: { metrics: 9192 }`, "broker 2 of this host would need port 9192, which is taken by broker 1"],
  [`${TWO}security: true\nports: { zookeeper: 9193 }`, "port 9193, which is taken by ports.zookeeper"],
  [`${TWO}ports: { kafka: 65500 }`, "a port above 65535"],
  [`${TWO}paths: { logDirs: [/data/k, /data/k-2] }`, "/data/k-2 is in /data/k-2, where broker 2 of a host keeps"],
  [`${TWO}${APACHE}kraft: true`, "with KRaft, a host runs one broker: remove this line"],
  [
    `hosts:
      - { address: a, brokers: 2, settings: { advertised.listeners: 'PLAINTEXT://proxy:9000' } }
      - { address: b, settings: { advertised.listeners: 'PLAINTEXT://proxy:9100' } }`,
    "several hosts would advertise proxy:9100",
  ],
])("%j is refused", (text, message) => {
  expect(() => parseClusterFile(text, "cluster.yaml")).toThrow(message);
});
