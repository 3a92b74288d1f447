import { expect, test } from "vitest";
import { filesDisk } from "../../../test/support/simulated/files-disk.ts";
import { World } from "../../host/sim/world.ts";
import { formatAddress } from "../../lib/network/address.ts";
import { errorCode } from "../../lib/error.ts";
import { parseBootstrap } from "./bootstrap.ts";
import { ClientConfig, readProperties, readTextProperties } from "./client-properties.ts";

const world = new World({ seed: 1 });
const { disk } = world.addNode("client").host;

test("reads the file as ISO 8859-1 and overrides it with pairs split at the first equals sign", async () => {
  const writing = async (): Promise<void> => {
    const file = await disk.open("/client.properties", "truncate");
    await file.write([Buffer.from("acks=1\nclient.id=caf\xe9\n", "latin1")], 0);
    await file.close();
  };
  await world.settle(writing());
  const file = { option: "--producer.config", path: "/client.properties" };
  const read = await world.settle(
    readProperties({ disk, file, pairs: { option: "--producer-property", values: ["acks=a=b", "flag", "empty="] } }),
  );
  expect([...read.values()].map(({ key, value, origin, line }) => [key, value, origin, line])).toEqual([
    ["acks", "a=b", "--producer-property", undefined],
    ["client.id", "café", "/client.properties", 2],
    ["flag", "", "--producer-property", undefined],
    ["empty", "", "--producer-property", undefined],
  ]);
  const missing = readProperties({ disk, file: { option: "--producer.config", path: "/nosuch" } });
  await expect(world.settle(missing)).rejects.toThrow("--producer.config: /nosuch does not exist");
  expect(await missing.catch(errorCode)).toBe("ERR_USAGE");
});

test("parses host:port and bracketed IPv6 addresses; the port is optional only with a default", () => {
  expect(parseBootstrap("a:1, b.example:65535,[::1]:9092", "--bootstrap-server")).toEqual([
    { host: "a", port: 1 },
    { host: "b.example", port: 65_535 },
    { host: "::1", port: 9092 },
  ]);
  expect(parseBootstrap("a,[::1]", "--bootstrap", { defaultPort: 9092 })).toEqual([
    { host: "a", port: 9092 },
    { host: "::1", port: 9092 },
  ]);
});

test.each([
  ["PLAINTEXT://a:1,SSL://[::1]:2", "a:1 [::1]:2"],
  [":1", "localhost:1"],
  ["PLAINTEXT://:1", "localhost:1"],
  [",a:1,,b:02,", "a:1 b:2"],
  ["::1:9092,fe80::1%eth0:1", "[::1]:9092 [fe80::1%eth0]:1"],
  ["a/10.0.0.1:1", "10.0.0.1:1"],
  ['"a:1 b:2;c:3，d:4"', "a:1 b:2 c:3 d:4"],
])("accepts the bootstrap list %j", (text, expected) => {
  expect(parseBootstrap(text, "--bootstrap-server").map(formatAddress).join(" ")).toBe(expected);
});

test("reads client properties as Kafka's clients do, and explains a likely mistake", async () => {
  const files = {
    "/c":
      "\ufeffclient.id=a # mine\nsecurity.protocol=plaintext \nmax.block.ms=9223372036854775807\ngroup.id=${f:/v:g} \n" +
      "config.providers=f\nconfig.providers.f.class=org.apache.kafka.common.config.provider.FileConfigProvider",
    "/v": "g=订单",
    "/r": "key.separator=｜\nparse.key=true # yes",
  };
  const sources = (path: string) => ({ disk: { ...disk, ...filesDisk(files) }, file: { option: "--config", path } });
  const config = new ClientConfig(await readProperties(sources("/c")), ["client.id", "group.id", "max.block.ms"]);
  expect([config.text("group.id"), config.number("max.block.ms")]).toEqual(["订单", Number.MAX_SAFE_INTEGER]);
  expect(config.notices).toEqual([
    expect.stringMatching(/^\/c:1: .*byte order mark/),
    expect.stringMatching(/^\/c:1: .*a comment behind/),
  ]);
  const notices: string[] = [];
  const text = await readTextProperties(sources("/r"), ["key.separator", "parse.key"], (line) => notices.push(line));
  expect(text.get("key.separator")).toBe(Buffer.from("｜").toString("latin1"));
  expect(notices).toEqual([
    expect.stringMatching(/^\/r:1: .*ISO 8859-1.*write \\uFF5C/),
    expect.stringMatching(/^\/r:2: .*treated as false; a comment/),
  ]);
  const marked = {
    disk: filesDisk({ "/r": "\ufeffkey.separator=｜" }),
    file: { option: "--reader-config", path: "/r" },
  };
  expect(await readTextProperties(marked, ["key.separator"], expect.unreachable)).toEqual(
    new Map([["key.separator", "｜"]]),
  );
});

test.each(["", "a", "a:", "a:0", "a:65536", ",", "::1", "a:b", "a:1/kafka", "a:1:2"])(
  "rejects the bootstrap list %j",
  (bad) => {
    expect(() => parseBootstrap(bad, "--bootstrap-server")).toThrow(
      /^--bootstrap-server .*expected a comma-separated list of host:port/,
    );
  },
);

test("rejects invalid or unsupported values with their location, and reports keys that have no effect", () => {
  const settings = (...pairs: readonly string[]): ClientConfig =>
    new ClientConfig(
      new Map(
        pairs
          .map((pair) => pair.split("=") as [string, string])
          .map(([key, value]) => [key, { key, value, origin: "c.properties", line: 3 }]),
      ),
      ["linger.ms", "acks", "enable.idempotence"],
    );
  const good = settings(
    "linger.ms= 5",
    "acks=all",
    "ssl.key.password=x",
    "security.protocol=PLAINTEXT",
    "bootstrap.servers=x:1",
    "enable.idempotence=False",
  );
  expect([
    good.number("linger.ms"),
    good.text("acks"),
    good.flag("enable.idempotence"),
    good.number("batch.size"),
  ]).toEqual([5, "all", false, undefined]);
  expect(good.notices).toEqual(["c.properties:3: ssl.key.password has no effect"]);
  expect(() => settings("security.protocol=TLS")).toThrow(
    "c.properties:3: security.protocol=TLS: expected PLAINTEXT or SSL",
  );
  expect(() => settings("linger.ms=1.5").number("linger.ms")).toThrow(
    "c.properties:3: linger.ms=1.5: expected an integer",
  );
  expect(() => settings("enable.idempotence=yes").flag("enable.idempotence")).toThrow("expected true or false");
  expect(() => settings("acks=some").parsed("acks", () => undefined, "all or a number")).toThrow(
    "expected all or a number",
  );
});
