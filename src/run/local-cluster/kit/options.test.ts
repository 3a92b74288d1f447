// @isolated
import { expect, test } from "vitest";
import type { InjectOptions, LocalClusterOptions } from "../local-cluster.ts";
import { FaultPlan } from "./fault-plan.ts";
import { checkClusterOptions } from "./options.ts";

test.each([
  [{ node: 1 }, "unknown option 'node': did you mean nodes?"],
  [{ label: "mine" }, "unknown option 'label': expected one of nodes, directory, "],
  [{ settings: { "num.partitons": 3 } }, "unknown setting 'num.partitons': did you mean num.partitions?"],
  [{ settings: { "no.such.thing": 3 } }, "unknown setting 'no.such.thing': see docs/reference/config.md"],
  [{ settings: { "retention.ms": 3 } }, "'retention.ms' is a topic config"],
  [{ topics: "a" }, "topics: expected an array"],
  [{ topics: ["a", { name: "a" }] }, "'a' is listed twice"],
  [{ topics: [{ name: "a", partition: 2 }] }, "did you mean partitions?"],
  [{ topics: [{ name: "a", partitions: 0 }] }, "partitions of a: expected a whole number from 1"],
  [{ topics: [{ name: "a", config: { "cleanup.polcy": "compact" } }] }, "did you mean cleanup.policy?"],
])("rejects the options %j", (options, message) => {
  expect(() => checkClusterOptions(options as LocalClusterOptions)).toThrow(message);
});

test("accepts Kafka's settings, also those of listeners and of later versions", () => {
  const keys = ["num.io.threads", "listener.name.plaintext.max.connections", "group.coordinator.rebalance.protocols"];
  expect(checkClusterOptions({ settings: Object.fromEntries(keys.map((key) => [key, 1])) })).toEqual([]);
});

test.each([
  [{ api: "Prodcue", delayMs: 1 }, "did you mean Produce?"],
  [{ api: "Produce", error: "NOT_ENOUGH_REPLICA" }, "did you mean NOT_ENOUGH_REPLICAS?"],
  [{ api: "Produce", error: "NONE" }, "unknown error 'NONE'"],
  [{ api: "Produce" }, "give error, delayMs or disconnect"],
  [{ api: "Produce", error: 6, disconnect: true }, "not both"],
  [{ api: "Produce", delayMs: 1, time: 1 }, "did you mean times?"],
  [{ api: "Heartbeat", delayMs: 1, topic: "a" }, "topic does not work with Heartbeat"],
])("rejects the injection %j", (options, message) => {
  expect(() => new FaultPlan([], true).addInjection(options as InjectOptions)).toThrow(message);
});
