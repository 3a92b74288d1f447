import { expect, test } from "vitest";
import { filesDisk } from "../../../test/support/simulated/files-disk.ts";
import { errorCode, OperationalError } from "../../lib/error.ts";
import { loadBrokerConfig } from "./load.ts";

const disk = {
  readFile: (path: string): Promise<Buffer> =>
    path === "/server.properties"
      ? Promise.resolve(Buffer.from("broker.id=1\nzookeeper.connect=a:1,b/k\nlog.dirs=/l", "latin1"))
      : Promise.reject(new OperationalError("ENOENT", `no ${path}`)),
};

test("applies command-line overrides to the file", async () => {
  const loaded = await loadBrokerConfig(disk, "/server.properties", [
    "--override",
    "broker.id=2",
    "-override=broker.rack=r=1",
    "--override",
    "host.name",
  ]);
  expect(loaded.config).toMatchObject({ brokerId: 2, brokerRack: "r=1", logDirs: ["/l"] });
  expect(loaded.static.get("host.name")?.value).toBe("");
});

test("names an unreadable file, and rejects invalid arguments", async () => {
  await expect(loadBrokerConfig(disk, "/gone", [])).rejects.toThrow("/gone can't be read: no /gone");
  for (const args of [["server.properties"], ["--override"]]) {
    const error: unknown = await loadBrokerConfig(disk, "/server.properties", args).catch((thrown: unknown) => thrown);
    expect(errorCode(error)).toBe("ERR_USAGE");
  }
});

const CONNECT = "zookeeper.connect=z:1\n";
const load = (file: string | Buffer, others = {}, environment = {}) =>
  loadBrokerConfig(filesDisk({ "/s": file, ...others }), "/s", [], environment);

test.each(["utf8", "utf16le"] as const)(
  "reads the first line of a %s file with a byte order mark",
  async (encoding) => {
    const { config, warnings } = await load(Buffer.from(`\ufeffbroker.id=3\r\n${CONNECT}`, encoding));
    expect([config.brokerId, warnings]).toEqual([3, [expect.stringMatching(/^\/s.*byte order mark/)]]);
  },
);

test("has no warning for ordinary values, or for odd ones that are escaped", async () => {
  for (const line of [
    "log.dirs=/a, /b c,//d#e,",
    "log.dirs=/a \\#1,/\\u6570\\u3000",
    "log.cleaner.min.cleanable.ratio=0x1p-1",
  ])
    expect((await load(`\ufeff# 配置\nzookeeper.connect=:1,b:/k\n${line}`)).warnings).toEqual([]);
});

test.each([
  ["log.dirs=/x # a week", "a comment", "/x # a week"],
  ['log.dirs="/y"', "quotes", '"/y"'],
  ["log.dirs=E:\\queue\\topics", "a Windows path", "E:queue\topics"],
  ["log.dirs=~/data", "not expanded", "~/data"],
  ["log.dirs=/a;/b", "only a comma", "/a;/b"],
  ["log.dirs=/a\u00a0/b", "U+00A0", "/aÂ\u00a0/b"],
  ["log.dirs=/数据", "write /\\u6570\\u636E", Buffer.from("/数据").toString("latin1")],
  ["log.dirs=${file:/v:dirs}", "config.providers", "${file:/v:dirs}"],
  ["zookeeper.connect=a:1/k,b:1/k", "write the chroot once", "/tmp/kafka-logs"],
])("warns of %s, and uses it as Apache does", async (line, cause, directory) => {
  const { config, warnings } = await load(CONNECT + line);
  expect(config.logDirs).toEqual([directory]);
  expect(warnings).toEqual([expect.stringContaining(`/s:2: ${line}: `)]);
  expect(warnings[0]).toContain(cause);
});

test.each([
  [`${CONNECT}broker.id=4 #编号`, /s:2: broker.id=4 #编号: .*a comment behind/],
  [Buffer.from(`${CONNECT}broker.id=4 #\xb1\xe0\xba\xc5`, "latin1"), /s:2: broker.id=4 #.*a comment behind/],
  [Buffer.from(`# a\n${CONNECT}log.dirs=/l`, "utf16le"), /s has .*UTF-16 without a byte order mark/],
  [`broker.id=1\n\ufeff${CONNECT}`, /is missing.*see \/s:2: .*U\+FEFF/],
  [`${CONNECT}listeners=PLAINTEXT://主机:1`, /: PLAINTEXT:\/\/主机:1 is not/],
  ["zookeeper.connect＝z:1", /is missing.*see \/s:1: .*U\+FF1D/],
  ["process.roles=broker\nnode.id=1", /s:1: process.roles=broker: .*KRaft/],
  [`${CONNECT}log.dirs=/a,/b/../a/`, /s:2: .*more than once/],
  [`${CONNECT}log.dirs=C:\\users`, /s:2: .*Windows path/],
])("names the cause when it refuses %j", async (file, message) => {
  await expect(load(file)).rejects.toThrow(message);
});

const PROVIDERS = `${CONNECT}config.providers=File, Directory,EnvVar\n${["File", "Directory", "EnvVar"]
  .map((name) => `config.providers.${name}.class=org.apache.kafka.common.config.provider.${name}ConfigProvider\n`)
  .join("")}`;

test("resolves variables from a file, a directory and the environment", async () => {
  const { config, warnings } = await load(
    `${PROVIDERS}log.dirs=\${File:/\\u503c:dirs}/\${EnvVar:N}\nbroker.id=\${Directory:/d:id}`,
    { "/值": "\ufeffdirs=/数据", "/d/id": "7\n" },
    { N: "one" },
  );
  expect([config.logDirs, config.brokerId, warnings]).toEqual([["/数据/one"], 7, []]);
});

const GBK = "\xca\xfd\xbe\xdd";
const bytesOf = (text: string) => Buffer.from(text, "latin1");

test.each([
  ["GBK", "", GBK],
  ["UTF-8", "", Buffer.from("数据").toString("latin1")],
  ["UTF-8 with a mark", "\xef\xbb\xbf", Buffer.from("数据").toString("latin1")],
])("a directory in %s is read as ISO 8859-1, where its data is", async (_, mark, name) => {
  const { config, warnings } = await load(bytesOf(`${mark}# ${GBK}\x95\\\n${CONNECT}log.dirs=/${name}`));
  expect([config.logDirs, warnings]).toEqual([[`/${name}`], [expect.stringMatching(/^\/s:3: .*ISO 8859-1/)]]);
});

test("a provider's file may have comments in any encoding, but values only in UTF-8", async () => {
  const file = `${PROVIDERS}log.dirs=\${File:/v:dirs}`;
  expect((await load(file, { "/v": bytesOf(`# ${GBK}\ndirs=/l`) })).config.logDirs).toEqual(["/l"]);
  await expect(load(file, { "/v": bytesOf(`\ndirs=/${GBK}`) })).rejects.toThrow(/\/v:2: .*save the file as UTF-8/);
  await expect(load(file.replace("${File", "${Directory"), { "/v/dirs": bytesOf(GBK) })).rejects.toThrow("/v/dirs:1: ");
});

test.each(["${File:/值:dirs}", "${File:/v:值}", "${Directory:/d:值}"])(
  "does not start in another directory if %s is in UTF-8 without a mark",
  async (variable) => {
    const files = { "/值": "dirs=/l", "/v": "值=/l", "/d/值": "/l" };
    const file = `${PROVIDERS}log.dirs=${variable}`;
    await expect(load(file, files)).rejects.toThrow(/s:6: .*ISO 8859-1.*\\uXXXX/);
    expect((await load(`\ufeff${file}`, files)).config.logDirs).toEqual(["/l"]);
  },
);

test("a provider reads only what its parameters allow", async () => {
  const rack = "${File:/a/../v:k}${Directory:/a:../v}${EnvVar:N}";
  const limits = "config.providers.File.param.allowed.paths=/a\nconfig.providers.EnvVar.param.allowlist.pattern=K_.*\n";
  const { config } = await load(`${PROVIDERS}${limits}broker.rack=${rack}`, { "/a/../v": "k=x" }, { N: "x" });
  expect(config.brokerRack).toBe(rack);
});

test("reports providers that are missing or fail", async () => {
  const { warnings } = await load(`${CONNECT}config.providers=a,b\nconfig.providers.b.class=com.example.Vault`);
  expect(warnings).toEqual([
    expect.stringContaining("without config.providers.a.class"),
    expect.stringContaining("/s:3"),
  ]);
  await expect(load(`${PROVIDERS}broker.rack=\${File:/gone:k}`)).rejects.toThrow(/s:6: .*provider File failed: .*gone/);
});

test.each(["broker.id", "listeners", "max.connections.per.ip.overrides", "inter.broker.listener.name"])(
  "does not show a provider's value for %s",
  async (key) => {
    const message = await load(`${PROVIDERS}${key}=\${EnvVar:V}`, {}, { V: "hunter2,hunter3://a:1" }).catch(String);
    expect(message).toContain(`/s:6: ${key}=\${EnvVar:V}`);
    expect(message).not.toMatch(/hunter/i);
  },
);

test.each([
  [`\ufeffbroker.id=3\n${CONNECT}log.dirs=/l`, "/l", 1001, { brokerId: -1 }],
  [`\ufefflog.dirs=/l\n${CONNECT}broker.id=3`, "/tmp/kafka-logs", 3, { logDirs: ["/tmp/kafka-logs"] }],
  [`${PROVIDERS}log.dirs=\${EnvVar:D}`, "${EnvVar:D}", 1001, { logDirs: ["${EnvVar:D}"] }],
])("keeps the data that was stored while %j was misread", async (file, directory, id, config) => {
  expect(await load(file, { [`${directory}/meta.properties`]: `broker.id=${id}` }, { D: "/l" })).toMatchObject({
    config,
    warnings: [expect.stringMatching(/^\/s:\d: .*not applied/)],
  });
});

test("does not keep another broker's data, or data that has been moved", async () => {
  const file = `\ufefflog.dirs=/l\n${CONNECT}broker.id=3`;
  const old = "/tmp/kafka-logs/meta.properties";
  for (const others of [{ [old]: "broker.id=4" }, { [old]: "broker.id=3", "/l/meta.properties": "broker.id=3" }])
    expect((await load(file, others)).config.logDirs).toEqual(["/l"]);
});
