import { expect, test } from "vitest";
import { UNITS } from "../../../../test/support/deploy/surveys.ts";
import { parseClusterFile } from "../cluster-file/load.ts";
import { nodeFiles } from "./files.ts";

const METRICS = "ports: { metrics: 9404, zookeeperMetrics: 7000 }";
const MEMBER_LOOPBACK = "odradek.listenOnLoopback=true";
const BROKER_LOOPBACK = "odradek.metrics.loopback=true";

/** The first host's lines that say where a port listens, apart from the listeners and the server lines. */
function addressLines(...lines) {
  const spec = parseClusterFile(lines.join("\n"), "c.yaml");
  return nodeFiles(spec, spec.nodes[0], UNITS)
    .filter(({ role }) => role === "settings")
    .flatMap(({ content }) => content.match(/^\S*(?:Address|host|loopback)=.*/gim) ?? []);
}

test.each(["10.0.0.1", "fd00::1", "kafka1"])("every port that is open is limited to %s and loopback", (address) => {
  const more = "zookeeperSettings: { admin.enableServer: true }";
  expect(addressLines(`hosts: ["${address}", b, c]`, METRICS, more)).toEqual([
    `clientPortAddress=${address}`,
    `admin.serverAddress=${address}`,
    `metricsProvider.httpHost=${address}`,
    MEMBER_LOOPBACK,
    `odradek.metrics.host=${address}`,
    BROKER_LOOPBACK,
  ]);
});

test.each([
  ["a secure cluster", ["hosts: [a]", "security: true"], ["secureClientPortAddress=a", MEMBER_LOOPBACK]],
  [
    "a secure cluster's AdminServer",
    ["hosts: [a]", "security: true", "zookeeperSettings: { admin.enableServer: true }"],
    ["admin.serverAddress=127.0.0.1", "secureClientPortAddress=a", MEMBER_LOOPBACK],
  ],
  [
    "a secure cluster's AdminServer with an address",
    ["hosts: [a]", "security: true", "zookeeperSettings: { admin.enableServer: true, admin.serverAddress: b }"],
    ["admin.serverAddress=b", "secureClientPortAddress=a", MEMBER_LOOPBACK],
  ],
  ["Apache's servers", ["hosts: [a]", "engine: apache", "tarball: kafka_2.13-3.9.2.tgz"], ["clientPortAddress=a"]],
  [
    "a host with two brokers",
    ["hosts: [{ address: a, brokers: 2, zookeeper: false }, b]", "settings: { odradek.metrics.port: 9404 }"],
    ["odradek.metrics.host=a", BROKER_LOOPBACK, "odradek.metrics.host=a", BROKER_LOOPBACK],
  ],
  [
    "a member whose broker listens on all addresses",
    ["hosts: [a, b, c]", "settings: { listeners: 'PLAINTEXT://:9092' }"],
    ["clientPortAddress=a", MEMBER_LOOPBACK],
  ],
  [
    "addresses from the cluster file",
    [
      "hosts: [a]",
      METRICS,
      "settings: { odradek.metrics.host: m }",
      "zookeeperSettings: { clientPortAddress: 0.0.0.0, metricsProvider.httpHost: m }",
    ],
    ["clientPortAddress=0.0.0.0", "metricsProvider.httpHost=m", "odradek.metrics.host=m"],
  ],
])("writes the lines for %s", (_name, file, expected) => {
  expect(addressLines(...file)).toEqual(expected);
});

test.each([
  ["hosts: [a]", ""],
  ["hosts: [a, b, c]", "zookeeperSettings: { quorumListenOnAllIPs: true }"],
])("with %s, names no address that a host behind NAT lacks", (hosts, member) => {
  const broker =
    "settings: { listeners: 'PLAINTEXT://0.0.0.0:9092', advertised.listeners: 'PLAINTEXT://{address}:9092' }";
  expect(addressLines(hosts, METRICS, broker, member)).toEqual([]);
});
