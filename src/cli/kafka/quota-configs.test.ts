import { beforeAll, describe, expect, test } from "vitest";
import { PrintedIo } from "../../../test/support/commands/admin-io.ts";
import { QuotaCluster } from "../../../test/support/simulated/quota-cluster.ts";
import { apis } from "../../kafka/protocol/apis.ts";
import { errorName } from "../../kafka/protocol/error-codes.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { listCommand, removeCommand, setCommand } from "../odradek/access/quotas.ts";
import { kafkaConfigs } from "./configs.ts";

let cluster: QuotaCluster;
beforeAll(async () => {
  cluster = await QuotaCluster.started();
});

async function printed(command: (io: AdminIo) => Promise<number>): Promise<string> {
  const io = new PrintedIo(cluster.clientNode.host);
  const code = await cluster.world.settle(command(io));
  return code === 0 ? io.stdout.trimEnd() : `${code}: ${io.stderr}`;
}

const viaBroker = (args: string) =>
  printed((io) => kafkaConfigs(`--bootstrap-server kafka1:9092 ${args}`.split(" "), io));
const viaZooKeeper = (args: string) =>
  printed((io) => kafkaConfigs(`--zookeeper zookeeper:2181 ${args}`.split(" "), io));

describe("kafka-configs.sh", () => {
  test.each([
    ["--user CN=a/b", "config for user CN=a/b", "user-principal 'CN=a/b'"],
    ["--user-defaults", "default config for users in the cluster", "the default user-principal"],
    ["--entity-type clients --entity-name <default>", "config for client <default>", "client-id '<default>'"],
    ["--client-defaults", "default config for clients in the cluster", "the default client-id"],
    ["--user u --client c", "config for client c", "user-principal 'u', client-id 'c'"],
    [
      "--entity-type users --entity-name u --entity-type clients --entity-default",
      "config for user u",
      "user-principal 'u', the default client-id",
    ],
    ["--ip 10.9.9.9", "config for ip 10.9.9.9", "ip '10.9.9.9'"],
    ["--ip-defaults", "default config for ips in the cluster", "the default ip"],
  ])("%s, through a broker and in ZooKeeper", async (entity, updated, text) => {
    const key = entity.includes("--ip") ? "connection_creation_rate" : "consumer_byte_rate";
    const inZooKeeper = text.replaceAll("the default", "default");
    expect(await viaBroker(`--alter ${entity} --add-config ${key}=20000000`)).toBe(`Completed updating ${updated}.`);
    expect(await viaBroker(`--describe ${entity}`)).toBe(`Quota configs for ${text} are ${key}=2.0E7`);
    expect(await viaZooKeeper(`--describe ${entity}`)).toBe(`Configs for ${inZooKeeper} are ${key}=20000000`);
    expect(await viaZooKeeper(`--alter ${entity} --delete-config ${key}`)).toBe(
      `Completed updating config for entity: ${inZooKeeper}.`,
    );
    expect(await viaBroker(`--describe ${entity}`)).toBe("");
    for (const via of [viaBroker, viaZooKeeper])
      expect(await via(`--alter ${entity} --delete-config ${key}`)).toContain(`Invalid config(s): ${key}`);
  });

  test("a user's quotas and credentials keep each other", async () => {
    await viaZooKeeper("--alter --user bob --add-config SCRAM-SHA-256=[password=secret],request_percentage=50");
    await viaBroker("--alter --user bob --add-config producer_byte_rate=1024");
    await viaBroker("--alter --user bob --client c --add-config producer_byte_rate=1");
    expect((await viaBroker("--describe --entity-type users")).split("\n")).toEqual([
      "Quota configs for user-principal 'bob' are producer_byte_rate=1024.0, request_percentage=50.0",
      "SCRAM credential configs for user-principal 'bob' are SCRAM-SHA-256=iterations=4096",
    ]);
    expect(await viaZooKeeper("--describe --entity-type users --entity-type clients")).toBe(
      "Configs for user-principal 'bob', client-id 'c' are producer_byte_rate=1",
    );
  });

  test.each([
    ["--user u --add-config producer_byte_rate=1.5", "expected an integer above 0"],
    ["--user u --add-config request_percentage=0", "expected a number above 0"],
    ["--user u --add-config producer_byte_rate=fast", "expected a number"],
    ["--client c --add-config connection_creation_rate=1", "unknown quota"],
    ["--client c --add-config SCRAM-SHA-256=[password=secret]", "one named user"],
    ["--client .. --add-config producer_byte_rate=1", "can't be . or .."],
    ["--ip example.org --add-config connection_creation_rate=1", "is not an IP address"],
    ["--ip 1::2::3 --add-config connection_creation_rate=1", "is not an IP address"],
    ["--ip 10.0.0.1 --user u --add-config connection_creation_rate=1", "only users and clients"],
    ["--entity-type clients --add-config producer_byte_rate=1", "--alter requires --entity-name"],
  ])("refuses %s", async (args, message) => {
    for (const via of [viaBroker, viaZooKeeper]) {
      const output = await via(`--alter ${args}`);
      expect(output).toContain(message);
      expect(output).toMatch(/^1: /);
      expect(output).not.toContain("secret");
    }
  });
});

test("the APIs refuse invalid entries one by one, and validateOnly changes nothing", async () => {
  const entry = (value: number, ...types: string[]) => ({
    entity: types.map((entityType) => ({ entityType, entityName: "v" })),
    ops: [{ key: "request_percentage", value, remove: false }],
  });
  const invalid = [entry(NaN, "user"), entry(1), entry(1, "group"), entry(1, "user", "user"), entry(1, "user", "ip")];
  const request = { entries: [...invalid, entry(1, "client-id")], validateOnly: true };
  const { entries } = await cluster.send(1, apis.alterClientQuotas, 0, request);
  expect(entries.map(({ errorCode }) => errorName(errorCode))).toEqual([
    ...invalid.map(() => "INVALID_REQUEST"),
    "NONE",
  ]);
  const described = async (entityType: string, matchType: number) => {
    const components = [{ entityType, matchType, match: "v" }];
    const response = await cluster.send(1, apis.describeClientQuotas, 0, { components, strict: false });
    return response.entries ?? errorName(response.errorCode);
  };
  expect(await described("user", 0)).toEqual([]);
  expect(await described("user", 9)).toBe("INVALID_REQUEST");
  expect(await described("group", 0)).toBe("UNSUPPORTED_VERSION");
});

test("odradek quotas sets, lists and removes", async () => {
  const common = { dir: "/none", bootstrap: "kafka1:9092", timeout: 5000 };
  const options = { ...common, user: "eve", defaultClientId: true };
  const pairs = ["producer_byte_rate=1000", "request_percentage=12.5"];
  expect((await printed((io) => setCommand(pairs, options, io))).split("\n")).toEqual([
    "USER CLIENT-ID IP QUOTA              VALUE",
    "eve  (default) -  producer_byte_rate 1000",
    "eve  (default) -  request_percentage 12.5",
  ]);
  await printed((io) => removeCommand(["request_percentage"], options, io));
  expect(JSON.parse(await printed((io) => listCommand({ ...common, user: "eve", json: true }, io)))).toEqual([
    { entity: { user: "eve", clientId: null }, values: { producer_byte_rate: 1000 } },
  ]);
  expect(await printed((io) => removeCommand([], options, io))).toContain("producer_byte_rate");
  expect(await printed((io) => removeCommand([], options, io))).toContain("1: no such quota is set");
  await printed((io) => setCommand(["connection_creation_rate=9"], { ...common, ip: "::1" }, io));
  expect(await printed((io) => listCommand({ ...common, ip: "0::0:1" }, io))).toContain("0:0:0:0:0:0:0:1");
  await expect(printed((io) => setCommand(pairs, common, io))).rejects.toMatchObject({ code: "ERR_USAGE" });
});
