import { createHash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { parse } from "yaml";
import { nodeFiles as localFiles, planNodes } from "../../src/run/local-cluster/layout.ts";
import { parseClusterFile } from "../../src/run/deploy/cluster-file/load.ts";
import { MIGRATION_STAGES, SECURING_STAGES } from "../../src/run/deploy/cluster-file/spec.ts";
import { nodeFiles } from "../../src/run/deploy/node-files/files.ts";
import { withMembers } from "../../src/run/deploy/kraft/settings.ts";
import { UNITS } from "../support/deploy/surveys.ts";
import { containerFiles } from "../support/harness/container-files.ts";
import { fileListing, settingLines } from "../support/harness/file-listing.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { temporaryDirectory } from "../support/harness/processes.ts";

// A change to a listing reaches existing clusters at their next upgrade, so it belongs in the changelog.

test("odradek up writes the same settings", async () => {
  const ports = { kafkaPort: 9092, zookeeperPort: 2181, quorumPort: 2888, electionPort: 3888 };
  const cases = [
    { nodes: 3 },
    { nodes: 1 },
    { nodes: 3, secure: true },
    { nodes: 1, secure: true },
    { nodes: 2, host: "::1", metricsPort: 9404 },
    { nodes: 5, host: "0.0.0.0", advertise: "a.test", metricsPort: 9404, directory: '/ü #$"\\=!' },
  ].map((flags) => {
    const plan = { directory: "/c", host: "localhost", ...ports, ...flags };
    const files = localFiles(plan, planNodes(plan).at(-1));
    return [
      JSON.stringify(flags),
      Object.fromEntries(files.map(({ path, text }) => [basename(path), settingLines(text)])),
    ];
  });
  await expect(fileListing(cases)).toMatchFileSnapshot("node-files/up.txt");
});

test("odradek deploy writes the same bytes", async () => {
  const of = (more, hosts = "a, b, c") => parseClusterFile(`hosts: [${hosts}]\n${more}`, "cluster.yaml");
  const apache = "engine: apache\ntarball: k.tgz\n";
  const secure = of("security: true");
  const added = of(
    "security: true\nsettings: {super.users: 'User:x', sasl.enabled.mechanisms: " +
      "'PLAIN', config.providers: 'file, other', config.providers.other.class: " +
      "org.apache.kafka.common.config.provider.FileConfigProvider, password.encoder.old.secret: s}",
  );
  const securing = (stage) => ({ stage, plaintextPort: 9092, securePort: 9093, plaintextListeners: new Map() });
  const kraft = of(`${apache}kraft: true`);
  const overrides = `
ports: {kafka: 19092, zookeeper: 12181, quorum: 12888, election: 13888, metrics: 9404, zookeeperMetrics: 7000}
paths: {install: /srv/mq, logDirs: [/d1/k, /d2/k], chroot: /mq}
settings: {default.replication.factor: 2, zookeeper.session.timeout.ms: 9000, ssl.key.password: " ü#$=:!\\\\"}
zookeeperSettings: {syncLimit: 7, 4lw.commands.whitelist: "*"}`;
  const racks =
    "{address: 'fd00::1', rack: r1, settings: {advertised.listeners: " +
    "'PLAINTEXT://x:1'}}, {address: b, rack: r2}, {address: c, rack: r3}";
  const specs = {
    plain: of(""),
    "one host": of("", "a"),
    "a broker without a member": { ...of(""), nodes: of("", "a, b, c, d").nodes.toReversed() },
    "racks and overrides": of(overrides, racks),
    apache: of(`${apache}settings: {num.partitions: 3}`),
    secure,
    "secure, with additions": added,
    "secure, in a rotation": { ...added, logins: { superUsers: ["broker-1", "admin-1"], hasOldEncoderSecret: true } },
    ...Object.fromEntries(
      SECURING_STAGES.map((stage) => [`securing: ${stage}`, { ...added, securing: securing(stage) }]),
    ),
    kraft,
    "kraft, secure": of(`${apache}kraft: true\nsecurity: true`),
    ...Object.fromEntries(
      MIGRATION_STAGES.map((migration) => [`kraft: ${migration}`, withMembers({ ...kraft, kraft: { migration } })]),
    ),
  };
  const cases = Object.entries(specs).map(([name, spec]) => {
    const files = nodeFiles(spec, spec.nodes[0], UNITS).filter(({ role }) => role !== "unit");
    // The listing does not show the order of lines.
    const hash = createHash("sha256").update(JSON.stringify(files.map(({ path, content }) => [path, content])));
    const texts = Object.fromEntries(files.map(({ path, content }) => [basename(path), content]));
    return [`${name} (${hash.digest("hex").slice(0, 12)})`, texts];
  });
  await expect(fileListing(cases)).toMatchFileSnapshot("node-files/deploy.txt");
});

test("the image writes the same settings", async () => {
  const directory = temporaryDirectory();
  onTestFinished(() => directory.remove());
  const others = readdirSync(join(packageRoot, "test/containers/environments")).toSorted();
  const paths = ["container/compose.yaml", "container/compose.cluster.yaml"];
  const composed = [...paths, ...others.map((name) => `test/containers/environments/${name}`)].flatMap((path) => {
    const { services } = parse(readFileSync(join(packageRoot, path), "utf8"), { merge: true });
    // Numbered services differ only in their numbers.
    const kinds = Object.entries(services).filter(([name]) => !/[2-9]$/.test(name));
    return kinds.map(([name, { hostname = name, environment = {}, volumes = [] }]) => {
      const pairs = Array.isArray(environment)
        ? environment.map((each) => each.split(/=(.*)/s))
        : Object.entries(environment);
      const variables = Object.fromEntries(pairs.map(([key, value]) => [key, String(value)]));
      const mountPoints = new Set(volumes.map((volume) => volume.split(":")[1]));
      return [`${basename(path)} ${name}`, { hostName: hostname, environment: variables, mountPoints }];
    });
  });
  const typed = [
    { KAFKA_NUM_PARTITIONS: "3", KAFKA_SSL_KEY_PASSWORD: ' ü#$"=:!\\' },
    { ODRADEK_SERVERS: "a,b,c", ODRADEK_NODE_ID: "4", KAFKA_DEFAULT_REPLICATION_FACTOR: "2" },
    { ODRADEK_SERVERS: "kafka", ODRADEK_BROKERS: "3", KAFKA_ODRADEK_REPLICATION_AUTO: "true" },
    { ZOOKEEPER_SECURE_CLIENT_PORT: "2281", KAFKA_ZOOKEEPER_SSL_CLIENT_ENABLE: "true", ZOO_SYNC_LIMIT: "5" },
    { ZOO_TICK_TIME: "500", KAFKA_AUTHORIZER_CLASS_NAME: "kafka.security.authorizer.AclAuthorizer" },
  ].map((environment) => [JSON.stringify(environment), { hostName: "kafka", environment }]);
  const small = ["256 MiB", { hostName: "kafka", environment: {}, memoryBytes: 2 ** 28 }];
  const cases = [...composed, ...typed, small].map(([name, machine], index) => [
    name,
    containerFiles(join(directory.path, String(index)), { ...machine, read: () => Buffer.from("secret") }),
  ]);
  await expect(fileListing(cases)).toMatchFileSnapshot("node-files/container.txt");
});
