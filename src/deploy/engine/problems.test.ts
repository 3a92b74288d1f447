import { expect, test } from "vitest";
import { parseClusterFile } from "../cluster-file/load.ts";
import { engineProblems, javaProblems } from "./problems.ts";

const NOTHING = { topics: [], brokers: new Map() };

function problems(engine, text, stored) {
  const spec = parseClusterFile(`${text}\nhosts: [a, b, c]\nengine: ${engine}\ntarball: k.tgz`, "c.yaml");
  return engineProblems(spec, stored).map(({ severity, message }) => `${severity} ${message}`);
}

test.each(["apache", "odradek"])("the defaults suit %s", (engine) => {
  const topics = [{ name: "t", replicationFactor: 3, config: { "retention.ms": "1" } }];
  expect(problems(engine, "", { ...NOTHING, topics })).toEqual([]);
});

test.each([
  ["apache", "settings: {odradek.metrics.port: 9404}", /^warning c.yaml:1: odradek.metrics.port=9404: Apache ignores/],
  ["apache", "settings: {metric.reporters: com.example.R}", /^warning .* unless this class is in/],
  ["apache", "zookeeperSettings: {jute.maxbuffer: 4000000}", /^error .* add -Djute.maxbuffer=4000000 to KAFKA_OPTS/],
  [
    "apache",
    "settings: {config.providers.e.class: org.apache.kafka.common.config.provider.EnvVarConfigProvider}",
    /^error/,
  ],
  ["apache", "settings: {num.io.threads: 16}", /^warning .* will have one on Apache/],
  ["odradek", "settings: {num.io.threads: 16}", /^warning .* no effect on Odradek: a single event loop/],
  ["apache", "settings: {log.message.format.version: 0.10.2}", /^error .* raise this to 2.7 first/],
  ["odradek", "settings: {inter.broker.protocol.version: 2.6}", /^error .* only share a cluster with 2.7/],
  ["odradek", "settings: {max.connections.per.ip.overrides: 'app:5'}", /^warning .* write addresses/],
  ["odradek", "settings: {listeners: 'PLAINTEXT://:9092'}", /^warning .* set advertised.listeners/],
])("a change to %s names %s, once for all nodes", (engine, text, expected) => {
  expect(problems(engine, text, NOTHING)).toEqual([expect.stringMatching(expected)]);
});

test("a difference does not matter while the engine stays", () => {
  expect(problems("apache", "settings: {num.io.threads: 16, max.connections: 5}", undefined)).toEqual([]);
});

test("a JVM option satisfies a member's setting", () => {
  const text = "zookeeperSettings: {jute.maxbuffer: 9}\nenvironment: {zookeeper: {KAFKA_OPTS: -Djute.maxbuffer=9}}";
  expect(problems("apache", text, NOTHING)).toEqual([]);
});

test("stored settings count too", () => {
  const topics = [
    { name: "single", replicationFactor: 1, config: {} },
    { name: "relaxed", replicationFactor: 1, config: { "min.insync.replicas": "1" } },
    { name: "old", replicationFactor: 3, config: { "message.format.version": "0.10.0" } },
  ];
  expect(problems("apache", "", { topics, brokers: new Map([["2", { "num.io.threads": "9" }]]) })).toEqual([
    expect.stringMatching(/^warning dynamic config of broker 2: num.io.threads=9: /),
    expect.stringMatching(/^error topic single: min.insync.replicas=2: Apache would reject .* --replication-factor 2/),
    expect.stringMatching(/^error topic old: message.format.version=0.10.0: /),
  ]);
  const lowered = new Map([["<default>", { "min.insync.replicas": "1" }]]);
  expect(problems("apache", "", { topics: topics.slice(0, 1), brokers: lowered })).toEqual([]);
});

test.each([
  ['openjdk version "17.0.12" 2024-07-16', 0],
  ['java version "1.8.0_152"', 0],
  ['java version "1.7.0_80"', 1],
  ["sh: 1: java: not found", 1],
  [undefined, 1],
])("Java's output %s has %d problems", (output, count) => {
  expect(javaProblems(output)).toHaveLength(count);
});
