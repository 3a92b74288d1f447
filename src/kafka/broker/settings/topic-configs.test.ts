import { expect, test } from "vitest";
import { World } from "../../../host/sim/world.ts";
import { parseProperties } from "../../../lib/java/properties.ts";
import { readBrokerConfig } from "../../config/broker-config.ts";
import { ZooKeeperModel } from "../../controller/testing/zookeeper-model.ts";
import { changeConfig, createPersistentPaths } from "../../znodes/operations.ts";
import { paths } from "../../znodes/paths.ts";
import { sendAll, setData, type Step } from "../../znodes/requests.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";
import { TopicConfigs } from "./topic-configs.ts";

function setUp() {
  const zk = new ZooKeeperModel();
  const run = <T>(step: Step<T>): T => {
    for (let result = step.next(); ;) {
      if (result.done === true) return result.value;
      result = step.next(result.value.map((request) => zk.apply(request)));
    }
  };
  const zookeeper = { run: <T>(step: Step<T>) => Promise.resolve(run(step)) } as unknown as ZooKeeperSession;
  run(createPersistentPaths());
  const node = new World({ seed: 5 }).addNode("one");
  const { config } = readBrokerConfig(parseProperties("zookeeper.connect=z\nlog.message.format.version=1.0", "f"), "f");
  const configs = new TopicConfigs({ ...config, topicDefaults: () => config.topicDefaults }, node.host.log);
  const set = (topic: string, settings: Readonly<Record<string, string>>): void =>
    run(changeConfig({ type: "topics", name: topic }, () => new Map(Object.entries(settings))));
  const write = (topic: string, data: string): void => {
    run(sendAll([setData(paths.config("topics", topic), Buffer.from(data), -1)]));
  };
  return { zk, zookeeper, configs, set, write, lines: () => node.log.lines() };
}

test("warns once that a topic with an old message.format.version is stored in format 2", async () => {
  const { zookeeper, configs, set, lines } = setUp();
  set("t", { "message.format.version": "0.10.0" });
  set("u", { "message.format.version": "0.11.0" });
  set("v", { "retention.ms": "1" });
  await configs.loadAll(zookeeper);
  await configs.load(zookeeper, ["t", "u", "v"]);
  expect(
    lines().map((line) => /stored in format 2.*topic: '(\S+)', messageFormatVersion: '(\S+)'/.exec(line)?.slice(1)),
  ).toEqual([["t", "0.10.0-IV1"]]);
});

test("loads a new topic's config although the ZooKeeper server lags behind the controller", async () => {
  const { zk, zookeeper, configs, set } = setUp();
  zk.lag();
  set("t", { "retention.ms": "1" });
  await configs.load(zookeeper, ["t"]);
  expect(configs.of("t").retentionMs).toBe(1);
});

test("logs a malformed config and uses the defaults", async () => {
  const { zookeeper, configs, set, write, lines } = setUp();
  for (const topic of ["t", "u"]) set(topic, { "retention.ms": "1" });
  write("t", '{"version":1,"config":{"retention.ms":86400000}}');
  await configs.load(zookeeper, ["t", "u"]);
  expect([configs.of("t").retentionMs, configs.of("u").retentionMs]).toEqual([604_800_000, 1]);
  expect(lines().join()).toMatch(/Failed to read topic config.*topic: 't'/s);
});
