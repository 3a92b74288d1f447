import { expect, test } from "vitest";
import { filesDisk as disk } from "../../../test/support/simulated/files-disk.ts";
import { parseConnectString } from "../client/connect-string.ts";
import { memberArguments } from "./arguments.ts";
import { formatMember } from "./ensemble.ts";
import { readJavaOptions } from "./java-options.ts";
import { loadMemberConfig } from "./load.ts";

const servers = "server.1=a:1:2\nserver.2=b:1:2\nserver.3=c:1:2\n";

test("reads the config file, myid and the dynamic file, whose name carries the version", async () => {
  const files = {
    "/zoo.cfg": "dataDir= /d \ninitLimit=1\nsyncLimit=1\ndynamicConfigFile=/zoo.cfg.dynamic.100000002",
    "/d/myid": "3\n",
    "/zoo.cfg.dynamic.100000002": servers,
  };
  const { config } = await loadMemberConfig(disk(files), "/zoo.cfg");
  expect(config).toMatchObject({ myId: 3, ensemble: { version: 0x1_0000_0002 }, self: { host: "c" } });
});

test("reads JVM options from the environment, and the file overrides them", async () => {
  const options = readJavaOptions({
    KAFKA_OPTS: "-Dfoo=1 -Djute.maxbuffer=8388608 -Dzookeeper.extendedTypesEnabled=true",
    SERVER_JVMFLAGS: "-Dzookeeper.snapCount=5 -Dzookeeper.dataDir=/x -Xmx1g",
  });
  const { config, warnings } = await loadMemberConfig(
    disk({ "/zoo.cfg": "dataDir=/d\nsnapCount=7" }),
    "/zoo.cfg",
    options,
  );
  expect(config).toMatchObject({ juteMaxbuffer: 8_388_608, extendedTypesEnabled: true, snapCount: 7, dataDir: "/d" });
  expect(warnings).toEqual([
    expect.stringMatching(/^SERVER_JVMFLAGS: -Dzookeeper.dataDir.* no effect; did you mean dataDir=/),
  ]);
});

test("a standalone member needs no myid", async () => {
  expect((await loadMemberConfig(disk({ "/zoo.cfg": "dataDir=/d" }), "/zoo.cfg")).config.mode).toBe("standalone");
});

test("reports which file cannot be read and why", async () => {
  await expect(loadMemberConfig(disk({}), "/zoo.cfg")).rejects.toThrow("cannot read /zoo.cfg: no such file");
  await expect(loadMemberConfig(disk({ "/locked": new Error("no /locked") }), "/locked")).rejects.toThrow(
    "cannot read /locked: no /locked",
  );
  const missing = { "/zoo.cfg": "dataDir=/d\ndynamicConfigFile=/gone" };
  await expect(loadMemberConfig(disk(missing), "/zoo.cfg")).rejects.toThrow("cannot read /gone");
});

const ENSEMBLE = "dataDir=/d\ninitLimit=1\nsyncLimit=1\n";
const load = (text: string, environment = {}) =>
  loadMemberConfig(disk({ "/z": text, "/d/myid": "+1" }), "/z", readJavaOptions(environment));

test.each(["utf8", "utf16le"] as const)("reads all three files in %s with a byte order mark", async (encoding) => {
  const saved = (text: string) => Buffer.from(`\ufeff${text.replaceAll("\n", "\r\n")}`, encoding);
  const files = { "/z": saved(`${ENSEMBLE}dynamicConfigFile=/y`), "/d/myid": saved("1\n"), "/y": saved(servers) };
  const { config, warnings } = await loadMemberConfig(disk(files), "/z");
  expect(config).toMatchObject({ dataDir: "/d", myId: 1, self: { host: "a" } });
  expect(warnings).toEqual([expect.stringMatching(/^\/z.*byte order mark/)]);
});

test("leaves transaction logs where they are if a byte order mark hides dataLogDir", async () => {
  const { config, warnings } = await load("\ufeffdataLogDir=/l\ndataDir=/d");
  expect([config.dataLogDir, warnings]).toEqual(["/d", [expect.stringMatching(/^\/z:1: dataLogDir=\/l: ignored/)]]);
});

test.each([
  ["a:1:2;", "a:1:2:participant"],
  ["a:+1:02:", "a:1:2:participant"],
  ["a:1:2:PARTICIPANT:;3;", "a:1:2:participant;0.0.0.0:3"],
  [":1:2;:3", "localhost:1:2:participant;localhost:3"],
  ["[::1]:1:2;[::]:3 ", "[::1]:1:2:participant;[::]:3"],
])("reads the server line %j", async (line, expected) => {
  const { config } = await load(`${ENSEMBLE}server.+01=${line}\nserver.2=b:1:2\nserver.3=c:1:2`);
  expect(config.self && formatMember(config.self)).toBe(expected);
});

test("names a comment behind a value", async () => {
  await expect(load(`${ENSEMBLE}${servers}server.4=d:1:2 # 北京`)).rejects.toThrow(/z:7: .*# 北京: .*a comment behind/);
  expect((await load("dataDir=/m # snapshots")).warnings).toEqual([expect.stringMatching(/^\/z:1: .*a comment/)]);
});

test.each([
  ["0x400000", 4_194_304, undefined],
  ["010", 8, "octal"],
  ["4M", 1_048_575, "the default 1048575 is used"],
])("reads -Djute.maxbuffer=%s as Java does", async (text, juteMaxbuffer, warning) => {
  const environment = { KAFKA_OPTS: `-Djute.maxbuffer=${text}`, KAFKA_HEAP_OPTS: "-Djute.maxbuffer=1" };
  expect(await load("dataDir=/d", environment)).toMatchObject({
    config: { juteMaxbuffer },
    warnings: warning === undefined ? [] : [expect.stringContaining(warning)],
  });
});

test("warns of -D options that set nothing, without their values", async () => {
  const { warnings } = await load("dataDir=/d", { JVMFLAGS: "-Dzookeeper.jute.maxbuffer=5 -Dzookeeper.token=abc" });
  expect(warnings).toEqual([
    "JVMFLAGS: -Dzookeeper.jute.maxbuffer=[hidden]: this option has no effect; did you mean jute.maxbuffer= in the config file?",
    "JVMFLAGS: -Dzookeeper.token=[hidden]: this option has no effect",
  ]);
});

test("takes a port and a directory instead of a file", async () => {
  const { path, options } = memberArguments(["2182", "/e", "500"], new Map());
  const { config } = await loadMemberConfig(disk({ "/dev/null": "" }), path, options);
  expect(config).toMatchObject({ clientAddress: { port: 2182 }, dataDir: "/e", tickTime: 500 });
  expect(() => memberArguments([], new Map())).toThrow("USAGE");
});

test("a connect string may omit hosts, ports and brackets", () => {
  const { servers: found } = parseConnectString(":1,a:,b:+2,::1:3,[::2],/k");
  expect(found.map(({ host, port }) => `${host} ${port}`)).toEqual([
    "localhost 1",
    "a 2181",
    "b 2",
    "::1 3",
    "::2 2181",
  ]);
});

test("Java's default trust store serves the ports that have none", async () => {
  const KAFKA_OPTS = "-Djavax.net.ssl.trustStore=/t.jks -Djavax.net.ssl.trustStorePassword=secret";
  const text = "dataDir=/d\nsecureClientPort=2281\nssl.keyStore.location=/k\nssl.quorum.trustStore.location=/q.pem";
  const { config, warnings } = await load(text, { KAFKA_OPTS });
  expect([config.sslTrustStoreLocation, config.sslTrustStorePassword.reveal()]).toEqual(["/t.jks", "secret"]);
  expect([config.sslQuorumTrustStoreLocation, config.sslQuorumTrustStorePassword]).toEqual(["/q.pem", undefined]);
  expect(warnings).toEqual([]);
});
