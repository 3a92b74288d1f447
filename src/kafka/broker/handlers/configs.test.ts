import { expect, test } from "vitest";
import type { Input } from "../../../codec/schema.ts";
import { World } from "../../../host/sim/world.ts";
import { parseProperties } from "../../../lib/java/properties.ts";
import { readBrokerConfig } from "../../config/broker-config.ts";
import { ZooKeeperModel } from "../../controller/testing/zookeeper-model.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { alterConfigs } from "../../protocol/messages/alter-configs.ts";
import { describeConfigs } from "../../protocol/messages/describe-configs.ts";
import { incrementalAlterConfigs } from "../../protocol/messages/incremental-alter-configs.ts";
import { encodeConfig } from "../../znodes/config.ts";
import { createPersistentPaths, createWithParents, readConfig } from "../../znodes/operations.ts";
import { paths } from "../../znodes/paths.ts";
import { setData, type Step } from "../../znodes/requests.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";
import { BrokerSettings } from "../settings/broker-settings.ts";
import { ConfigAdmin } from "../settings/config-admin.ts";
import { metadataOf, Served } from "../testing/served.ts";
import { alterConfigsRoute } from "./alter-configs.ts";
import { describeConfigsRoute } from "./describe-configs.ts";
import { incrementalAlterConfigsRoute } from "./incremental-alter-configs.ts";

const TOPIC = 2;
const BROKER = 4;
const BROKER_LOGGER = 8;
const ME = 1;

async function setUp(file = "") {
  const zk = new ZooKeeperModel();
  const run = <T>(step: Step<T>): T => {
    for (let result = step.next(); ;) {
      if (result.done === true) return result.value;
      result = step.next(result.value.map((request) => zk.apply(request)));
    }
  };
  const zookeeper = { run: <T>(step: Step<T>) => Promise.resolve(run(step)) } as unknown as ZooKeeperSession;
  run(createPersistentPaths());
  const world = new World({ seed: 5 });
  const properties = parseProperties(`zookeeper.connect=z\n${file}`, "f");
  const layers = { static: properties, clusterDefault: new Map(), perBroker: new Map() };
  const settings = new BrokerSettings(
    ME,
    { layers, config: readBrokerConfig(properties, "f").config },
    world.addNode("settings").host.log,
    world.addNode("entropy").host.random,
  );
  const metadata = metadataOf([{ id: ME }], { t: [ME] });
  const admin = new ConfigAdmin({ brokerId: ME, metadata, settings, zookeeper });
  const { log } = world.addNode("loggers").host;
  const served = await Served.start(
    [
      describeConfigsRoute({ brokerId: ME, metadata, settings, zookeeper, log }),
      alterConfigsRoute(admin),
      incrementalAlterConfigsRoute(admin, log),
    ],
    world,
  );
  const stored = (type: "topics" | "brokers", name: string): Record<string, string> =>
    Object.fromEntries(run(readConfig({ type, name })));
  const store = (type: "topics" | "brokers", name: string, values: Readonly<Record<string, string>>): void =>
    void run(createWithParents(paths.config(type, name), encodeConfig(new Map(Object.entries(values)))));
  const announced = (): string[] =>
    zk
      .children(paths.configChanges)
      .map((name) => (zk.json(`${paths.configChanges}/${name}`) as { entity_path: string }).entity_path);
  const describe = async (
    version: number,
    resourceType: number,
    resourceName: string,
    configurationKeys: readonly string[] | null,
    more: Partial<Input<typeof describeConfigs.request>> = {},
  ) => {
    const { results } = await served.send(describeConfigs, version, {
      resources: [{ resourceType, resourceName, configurationKeys }],
      ...more,
    });
    return results[0];
  };
  const change = async (
    resourceType: number,
    resourceName: string,
    configs: readonly { name: string; configOperation: number; value: string | null }[],
    validateOnly = false,
  ) => {
    const { responses } = await served.send(incrementalAlterConfigs, 1, {
      resources: [{ resourceType, resourceName, configs }],
      validateOnly,
    });
    return responses[0];
  };
  const write = (path: string, data: string): void => void zk.apply(setData(path, Buffer.from(data)));
  return { served, settings, stored, store, write, announced, describe, change };
}

const set = (name: string, value: string) => ({ name, configOperation: 0, value });

for (let version = 0; version <= 4; version++) {
  test(`DescribeConfigs ${version}: returns a topic config from ZooKeeper with its source`, async () => {
    const { store, describe } = await setUp("log.retention.ms=7\n");
    store("topics", "t", { "retention.ms": "5" });
    const result = await describe(version, TOPIC, "t", ["retention.ms"], {
      ...(version >= 1 && { includeSynonyms: true }),
      ...(version >= 3 && { includeDocumentation: true }),
    });
    expect(result).toMatchObject({ errorCode: 0, errorMessage: null, resourceType: TOPIC, resourceName: "t" });
    expect(result?.configs).toHaveLength(1);
    const [entry] = result?.configs ?? [];
    expect(entry).toMatchObject({ name: "retention.ms", value: "5", readOnly: false, isSensitive: false });
    if (version === 0) expect(entry?.isDefault).toBe(false);
    else expect(entry?.configSource).toBe(1);
    if (version >= 1)
      expect(entry?.synonyms.slice(0, 2)).toEqual([
        { name: "retention.ms", value: "5", source: 1 },
        { name: "log.retention.ms", value: "7", source: 4 },
      ]);
    if (version >= 3) expect(entry).toMatchObject({ configType: 5 });
    if (version >= 3) expect(entry?.documentation).not.toBe("");
  });
}

test("DescribeConfigs without keys returns all topic and broker configs, but only the cluster defaults that are set", async () => {
  const { store, settings, describe } = await setUp();
  expect((await describe(4, TOPIC, "t", null))?.configs.length).toBeGreaterThan(20);
  expect((await describe(4, BROKER, "1", []))?.configs.length).toBeGreaterThan(200);
  expect((await describe(4, BROKER, "", null))?.configs).toEqual([]);
  settings.apply("<default>", new Map([["log.retention.ms", "9"]]));
  expect((await describe(4, BROKER, "", null))?.configs).toMatchObject([
    { name: "log.retention.ms", value: "9", configSource: 3 },
  ]);
  store("topics", "t", {});
  expect((await describe(4, TOPIC, "t", ["retention.ms"], { includeSynonyms: true }))?.configs).toMatchObject([
    { value: "9", configSource: 3 },
  ]);
});

test("DescribeConfigs rejects other brokers, unknown resource types and unknown topics, and lists the loggers", async () => {
  const { describe } = await setUp();
  expect(await describe(4, BROKER, "2", null)).toMatchObject({
    errorCode: ErrorCode.INVALID_REQUEST,
    errorMessage: "this is broker 1: send the request to broker 2",
    configs: [],
  });
  expect(await describe(4, BROKER, "x", null)).toMatchObject({ errorCode: ErrorCode.INVALID_REQUEST });
  expect(await describe(4, TOPIC, "u", null)).toMatchObject({ errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION });
  expect(await describe(4, TOPIC, "a b", null)).toMatchObject({ errorCode: ErrorCode.INVALID_TOPIC_EXCEPTION });
  expect(await describe(4, 16, "", null)).toMatchObject({ errorCode: ErrorCode.INVALID_REQUEST });
  expect(await describe(4, BROKER_LOGGER, "1", null)).toMatchObject({ errorCode: 0, configs: [{ name: "root" }] });
  expect(await describe(4, BROKER_LOGGER, "", null)).toMatchObject({ errorCode: ErrorCode.INVALID_REQUEST });
});

for (let version = 0; version <= 2; version++) {
  test(`AlterConfigs ${version}: replaces the whole config and notifies the brokers`, async () => {
    const { served, stored, store, announced } = await setUp();
    store("topics", "t", { "retention.ms": "5", "segment.bytes": "1000" });
    const configs = [{ name: "retention.ms", value: "6" }];
    const requested = { resources: [{ resourceType: TOPIC, resourceName: "t", configs }], validateOnly: false };
    const { responses } = await served.send(alterConfigs, version, requested);
    expect(responses).toEqual([{ errorCode: 0, errorMessage: null, resourceType: TOPIC, resourceName: "t" }]);
    expect(stored("topics", "t")).toEqual({ "retention.ms": "6" });
    expect(announced()).toEqual(["topics/t"]);
    await served.send(alterConfigs, version, {
      ...requested,
      resources: [{ resourceType: BROKER, resourceName: "1", configs: [{ name: "log.retention.ms", value: "8" }] }],
    });
    await served.send(alterConfigs, version, {
      ...requested,
      resources: [{ resourceType: BROKER, resourceName: "", configs: [{ name: "log.retention.ms", value: "9" }] }],
    });
    expect(stored("brokers", "1")).toEqual({ "log.retention.ms": "8" });
    expect(stored("brokers", "<default>")).toEqual({ "log.retention.ms": "9" });
    expect(announced()).toEqual(["topics/t", "brokers/1", "brokers/<default>"]);
  });
}

test("AlterConfigs writes nothing for a validate-only or invalid request", async () => {
  const { served, stored, announced } = await setUp();
  const ask = async (
    resourceType: number,
    resourceName: string,
    name: string,
    value: string | null,
    validateOnly = false,
  ) => {
    const { responses } = await served.send(alterConfigs, 2, {
      resources: [{ resourceType, resourceName, configs: [{ name, value }] }],
      validateOnly,
    });
    return responses[0]?.errorCode;
  };
  expect(await ask(TOPIC, "t", "retention.ms", "6", true)).toBe(0);
  expect(await ask(TOPIC, "t", "retention.ms", "x")).toBe(ErrorCode.INVALID_REQUEST);
  expect(await ask(TOPIC, "t", "retention.ms", null)).toBe(ErrorCode.INVALID_REQUEST);
  expect(await ask(TOPIC, "t", "no.such", "1")).toBe(ErrorCode.INVALID_CONFIG);
  expect(await ask(TOPIC, "u", "retention.ms", "6")).toBe(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
  expect(await ask(BROKER, "1", "broker.id", "6")).toBe(ErrorCode.INVALID_REQUEST);
  expect(await ask(BROKER, "2", "log.retention.ms", "6")).toBe(ErrorCode.INVALID_REQUEST);
  expect(await ask(BROKER_LOGGER, "1", "kafka", "INFO")).toBe(ErrorCode.INVALID_REQUEST);
  expect(stored("topics", "t")).toEqual({});
  expect(announced()).toEqual([]);
});

test("AlterConfigs replaces an unreadable config; IncrementalAlterConfigs fails with the remedy", async () => {
  const { served, store, stored, write, change } = await setUp();
  for (const [type, name, resourceType, resourceName] of [
    ["topics", "t", TOPIC, "t"],
    ["brokers", "1", BROKER, "1"],
  ] as const) {
    const setting = type === "topics" ? "retention.ms" : "log.retention.ms";
    store(type, name, {});
    write(paths.config(type, name), `{"version":1,"config":{"${setting}":5}}`);
    const refused = await change(resourceType, resourceName, [set(setting, "6")]);
    expect(refused).toMatchObject({ errorCode: ErrorCode.UNKNOWN_SERVER_ERROR });
    expect(refused?.errorMessage).toContain(`znode ${paths.config(type, name)}: `);
    const { responses } = await served.send(alterConfigs, 2, {
      resources: [{ resourceType, resourceName, configs: [{ name: setting, value: "7" }] }],
      validateOnly: false,
    });
    expect(responses).toMatchObject([{ errorCode: 0 }]);
    expect(stored(type, name)).toEqual({ [setting]: "7" });
  }
});

test("IncrementalAlterConfigs sets, deletes, appends and subtracts, and keeps the other keys", async () => {
  const { change, stored, store } = await setUp();
  store("topics", "t", {
    "retention.ms": "5",
    "segment.bytes": "1000",
    "leader.replication.throttled.replicas": "0:1,1:1",
  });
  expect(
    await change(TOPIC, "t", [
      set("max.message.bytes", "77"),
      { name: "retention.ms", configOperation: 1, value: null },
    ]),
  ).toMatchObject({ errorCode: 0 });
  expect(
    await change(TOPIC, "t", [{ name: "leader.replication.throttled.replicas", configOperation: 2, value: "2:1" }]),
  ).toMatchObject({ errorCode: 0 });
  expect(
    await change(TOPIC, "t", [{ name: "leader.replication.throttled.replicas", configOperation: 3, value: "0:1" }]),
  ).toMatchObject({ errorCode: 0 });
  expect(stored("topics", "t")).toEqual({
    "segment.bytes": "1000",
    "leader.replication.throttled.replicas": "1:1,2:1",
    "max.message.bytes": "77",
  });
});

test("IncrementalAlterConfigs bases a broker change on ZooKeeper, not on the cached config", async () => {
  const { change, stored } = await setUp();
  expect(await change(BROKER, "", [set("log.retention.ms", "9")])).toMatchObject({ errorCode: 0 });
  expect(await change(BROKER, "", [set("log.segment.bytes", "1000")])).toMatchObject({ errorCode: 0 });
  expect(stored("brokers", "<default>")).toEqual({ "log.retention.ms": "9", "log.segment.bytes": "1000" });
  expect(await change(BROKER, "1", [set("num.io.threads", "100")])).toMatchObject({
    errorCode: ErrorCode.INVALID_REQUEST,
  });
  expect(await change(BROKER, "1", [set("num.io.threads", "16")], true)).toMatchObject({ errorCode: 0 });
  expect(stored("brokers", "1")).toEqual({});
});

test("IncrementalAlterConfigs rejects duplicate keys, list operations on non-lists, and loggers", async () => {
  const { change, stored } = await setUp();
  expect(await change(TOPIC, "t", [set("retention.ms", "1"), set("retention.ms", "2")])).toMatchObject({
    errorCode: ErrorCode.INVALID_REQUEST,
  });
  expect(await change(TOPIC, "t", [{ name: "retention.ms", configOperation: 2, value: "1" }])).toMatchObject({
    errorCode: ErrorCode.INVALID_REQUEST,
  });
  expect(await change(BROKER_LOGGER, "1", [set("kafka", "DEBUG")])).toMatchObject({
    errorCode: ErrorCode.INVALID_CONFIG,
    errorMessage: "logger kafka does not exist: expected one of root",
  });
  expect(await change(16, "c", [])).toMatchObject({ errorCode: ErrorCode.INVALID_REQUEST });
  expect(stored("topics", "t")).toEqual({});
});

test("a resource of an unsupported type fails alone", async () => {
  const { served, stored } = await setUp();
  const resources = (value: string) =>
    [16, TOPIC, 0].map((resourceType) => ({
      resourceType,
      resourceName: "t",
      configs: [set("retention.ms", value)],
      configurationKeys: ["retention.ms"],
    }));
  const expected = [ErrorCode.INVALID_REQUEST, 0, ErrorCode.INVALID_REQUEST].map((errorCode) => ({ errorCode }));
  for (const [api, value] of [
    [alterConfigs, "5"],
    [incrementalAlterConfigs, "6"],
  ] as const) {
    const { responses } = await served.send(api, 1, { resources: resources(value), validateOnly: false });
    expect(responses).toMatchObject(expected);
    expect(stored("topics", "t")).toEqual({ "retention.ms": value });
  }
  expect((await served.send(describeConfigs, 4, { resources: resources("") })).results).toMatchObject(expected);
});
