import { expect, test } from "vitest";
import { loggedIn } from "./figures.ts";

test("finds the longest step in CPU time, also of a broker that reported twice", () => {
  const outputs = new Map([
    [1, 'loop-probe {"clockMs":900,"cpuMs":20}\n'],
    [2, 'loop-probe {"clockMs":50,"cpuMs":40}\nloop-probe {"clockMs":9,"cpuMs":5}\n'],
  ]);
  expect(loggedIn(outputs, [1, 2]).longestStep).toEqual({ cpuMs: 40, broker: 2 });
});

test("counts lost sessions of both engines, and only the demotions of running brokers", () => {
  const lines = [
    "WARN ZooKeeper session expired",
    "INFO [ZooKeeperClient Kafka server] Session expired.",
    "INFO [ZooKeeperClient ACL authorizer] Session expired.",
    "WARN Broker is demoted reasons=broker 2: slow",
    "WARN Broker is demoted reasons=broker 3: unreachable",
  ];
  expect(loggedIn(new Map([[1, lines.join("\n")]]), [1, 2])).toEqual({
    longestStep: undefined,
    sessionsLost: 2,
    demoted: 1,
  });
});
