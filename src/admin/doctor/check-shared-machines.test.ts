import { expect, test } from "vitest";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import { startLoadedBroker } from "../../run/node/kafka-broker.ts";
import { surveyCluster } from "../health/survey.ts";
import { checkReplication } from "./check-replication.ts";
import { checkSharedMachines } from "./check-shared-machines.ts";
import { diagnose } from "./diagnose.ts";

test("a broker whose event loop stays saturated beside idle cores is reported", async () => {
  const startBroker = (host, loaded) => {
    const cpuTimes = () => {
      const [ms, share] = [host.clock.monotonicMs(), loaded.config.brokerId === 2 ? 0.995 : 0.3];
      return { loopMs: share * ms, processMs: 2 * share * ms, idleMs: 5.5 * ms, cores: 8 };
    };
    return startLoadedBroker({ ...host, cpuTimes }, loaded);
  };
  const brokers = new SimulatedBrokers(2, { startBroker });
  for (const id of brokers.ids) await brokers.start(id);
  const findings = async () => {
    const target = { bootstrap: [{ host: "kafka1", port: 9092 }], zookeeper: undefined };
    const surveyed = surveyCluster(brokers.clientNode.host, target, { timeoutMs: 2000, thorough: false });
    return diagnose({ nodes: [], cluster: await brokers.world.settle(surveyed) })
      .flatMap((check) => check.findings)
      .filter(({ code }) => code === "event-loop-saturated");
  };
  await brokers.world.run({ forMs: 30_000 });
  expect(await findings()).toEqual([]);
  await brokers.world.run({ forMs: 40_000 });
  expect(await findings()).toMatchObject([
    {
      severity: "warning",
      message: "The event loop of broker 2 has been 99 % busy for a minute, beside 5 idle cores.",
      fix: expect.stringContaining('raise "brokers"'),
    },
  ]);
});

/** `hosts` is like "1=a 2001=a 2=b": each broker's id, and the host that it advertises. */
function factsOf(hosts: string, replicas: number[], adding: number[] = []) {
  const brokers = hosts.split(" ").map((entry, index) => {
    const [id, host] = entry.split("=");
    const advertised = { address: { host, port: 9092 + index }, error: undefined };
    return { id: Number(id), registered: true, advertised, settings: {} };
  });
  const partitions = [{ index: 0, leader: 1, replicas, isr: replicas, adding }];
  return { nodes: [], cluster: { brokers, topics: [{ name: "t", partitions }] } };
}

test.each([
  ["1=a 2001=a 2=b", [1, 2001], "odradek rebalance --execute"],
  ["1=a 2001=a 3001=a 2=b", [2001, 3001], "odradek rebalance --execute"],
  ["1=a 2001=a 2=b 2002=b", [1, 2, 2002], "odradek topics alter TOPIC --replication-factor 2"],
  ["1=a 2001=a", [1, 2001], "odradek topics alter TOPIC --replication-factor 1"],
])("the brokers %s with the replicas %j are reported", (hosts, replicas, command) => {
  expect(checkSharedMachines(factsOf(hosts, replicas))).toMatchObject([
    { code: "replicas-share-machine", message: expect.stringContaining("t-0"), commands: [command] },
  ]);
});

test.each([
  ["replicas on different machines", factsOf("1=a 2001=a 2=b 2002=b", [1, 2002])],
  ["a replica that moves within its machine", factsOf("1=a 2001=a 2=b", [1, 2001, 2], [2001])],
  ["a local cluster", factsOf("1=localhost 2=localhost 3=localhost", [1, 2, 3])],
  ["a proxy for each zone", factsOf("1=a 2=a 3=b 4=b", [1, 2, 3])],
  ["ids by zone behind one proxy", factsOf("1001=proxy 2001=proxy 3001=proxy", [1001, 2001, 3001])],
  ["such ids on different hosts", factsOf("1=a 2001=b", [1, 2001])],
])("%s: nothing is reported", (_, facts) => {
  expect(checkSharedMachines(facts)).toEqual([]);
});

test("the brokers of a single machine are not told to add replicas", () => {
  expect(checkReplication(factsOf("1=a 2001=a 3001=a", [1]))).toEqual([]);
  expect(checkReplication(factsOf("1=a 2001=a 2=b", [1]))).toMatchObject([
    { commands: ["odradek topics alter t --replication-factor 2"] },
  ]);
});
