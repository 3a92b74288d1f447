import { expect, test } from "vitest";
import { podReadiness } from "./pod-readiness.ts";

/** Broker 3, with a partition for each of `states`. */
function pod(...states: object[]) {
  const partitions = states.map((state, partition) => ({
    topic: "t",
    partition,
    leader: 1,
    replicas: [1, 2, 3],
    isr: [1, 2],
    ...state,
  }));
  const metadata = { controllerId: 1, topics: ["t"], partitions: () => partitions };
  const broker = { brokerId: 3, metadata, unready: undefined as string | undefined };
  const check = podReadiness(broker as never);
  return { broker, partitions, unready: (ofServers?: string) => check(ofServers) };
}

test("a pod is ready once each of its replicas has been in sync", () => {
  const { partitions, unready } = pod({}, {});
  expect(unready()).toBe("it is catching up on t-0 and 1 more");
  partitions[0]!.isr = [1, 3];
  expect(unready()).toBe("it is catching up on t-1");
  [partitions[0]!.isr, partitions[1]!.isr] = [[1], [1, 3]];
  expect(unready()).toBeUndefined();
  partitions[1]!.isr = [1];
  expect(unready()).toBeUndefined();
});

test.for([
  ["has no leader", { leader: -1 }],
  ["lacks a peer", { isr: [1, 3] }],
  ["is on other brokers", { replicas: [1, 2], isr: [1] }],
  ["has no other replica", { leader: 3, replicas: [3], isr: [3] }],
] as const)("a pod does not wait for a partition that %s", ([, state]) => {
  expect(pod(state).unready()).toBeUndefined();
});

test("a pod that is behind is ready only while it is the controller", () => {
  const { broker, unready } = pod({});
  broker.metadata.controllerId = 3;
  expect(unready()).toBeUndefined();
  broker.metadata.controllerId = 1;
  expect(unready()).toContain("catching up");
});

test("a pod that has been ready stays so without a quorum, but not if only its own member fails", () => {
  const { broker, unready } = pod();
  broker.unready = "not connected to ZooKeeper";
  expect(unready("no quorum")).toBe("no quorum");
  broker.unready = undefined;
  expect(unready()).toBeUndefined();
  expect(unready("the member is electing")).toBe("the member is electing");
  broker.unready = "not connected to ZooKeeper";
  expect(unready("no quorum")).toBeUndefined();
});
