import { expect, test } from "vitest";
import { ErrorCode } from "../src/kafka/protocol/error-codes.ts";
import { alterPartitionReassignments } from "../src/kafka/protocol/messages/alter-partition-reassignments.ts";
import { listPartitionReassignments } from "../src/kafka/protocol/messages/list-partition-reassignments.ts";
import { must } from "../src/lib/assert.ts";
import { renderMetrics } from "../src/lib/metrics.ts";
import { Scenario } from "./kafka/scenario.ts";
import { partitionDirectories } from "./kafka/stored-logs.ts";
import { removeTopic } from "./kafka/topic-churn.ts";
import { filesOfNode } from "./stored-files.ts";

const { NONE, NOT_CONTROLLER, INVALID_REPLICA_ASSIGNMENT, NO_REASSIGNMENT_IN_PROGRESS } = ErrorCode;

/** Plays a script with the controller's id and the two other brokers'. */
function play(script: (s: Scenario, c: number, a: number, b: number) => Promise<void>, topics = ["t"]): Promise<void> {
  return Scenario.play({ topics }, async (s) => {
    const controller = await s.controller();
    await script(s, controller, ...s.others(controller));
  });
}

function send(s: Scenario, broker: number, replicas: readonly number[] | null) {
  const topics = [{ name: "t", partitions: [{ partitionIndex: 0, replicas }] }];
  return s.client.send(broker, alterPartitionReassignments, 0, { timeoutMs: 3000, topics });
}

async function move(s: Scenario, broker: number, replicas: readonly number[] | null): Promise<number> {
  const response = await s.world.settle(send(s, broker, replicas));
  return response.responses[0]?.partitions[0]?.errorCode ?? response.errorCode;
}

async function ongoing(s: Scenario, broker: number, partitionIndexes?: readonly number[]) {
  const topics = partitionIndexes === undefined ? null : [{ name: "t", partitionIndexes }];
  const response = await s.world.settle(
    s.client.send(broker, listPartitionReassignments, 0, { timeoutMs: 3000, topics }),
  );
  return response.errorCode === NONE ? response.topics.flatMap(({ partitions }) => partitions) : response.errorCode;
}

/** Waits until exactly these brokers have the log, all of them in sync. */
function settledOn(s: Scenario, brokers: readonly number[]): Promise<void> {
  const wanted = brokers.toSorted((a, b) => a - b).join();
  return s.until(`t-0 is on ${wanted}`, () => holders(s).join() === wanted && s.isr("t").join() === wanted);
}

function holders(s: Scenario): number[] {
  return s.cluster.brokerIds.filter((id) => partitionDirectories(filesOfNode(s.cluster.node(id))).includes("t-0"));
}

function block(s: Scenario, one: number, other: number): void {
  s.world.net.partition([s.cluster.node(one)], [s.cluster.node(other)]);
}

function gauge(s: Scenario, broker: number, name: string): number {
  const text = [...renderMetrics(must(s.cluster.running(broker), "broker").families)].join("");
  return Number(new RegExp(`^kafka_server_replicamanager_${name} (\\d+)$`, "m").exec(text)?.[1]);
}

test("a partition moves only when its new replica is in sync, and accepts writes meanwhile", async () => {
  await play(async (s, c, a, b) => {
    await s.topic("t", { assignments: [[a]], settings: { "min.insync.replicas": "2" } });
    expect(await s.write(a, "t", ["before"])).toBe(NONE);
    block(s, a, b);
    expect(await move(s, a, [b])).toBe(NOT_CONTROLLER);
    expect(await ongoing(s, a)).toBe(NOT_CONTROLLER);
    expect(await move(s, c, [c, b])).toBe(NONE);
    await s.until("one new replica is in sync", () => s.isr("t").includes(c));
    const listed = [{ partitionIndex: 0, replicas: [c, b, a], addingReplicas: [c, b], removingReplicas: [a] }];
    expect(await ongoing(s, c)).toEqual(listed);
    expect(await ongoing(s, c, [0, 7])).toEqual(listed);
    expect(await ongoing(s, c, [7])).toEqual([]);
    expect(await move(s, c, [b])).toBe(NONE);
    await s.until("the dropped replica is deleted", () => !holders(s).includes(c));
    expect(await s.write(a, "t", ["during"])).toBe(NONE);
    expect([gauge(s, a, "reassigningpartitions"), gauge(s, a, "underreplicatedpartitions")]).toEqual([1, 0]);
    s.world.net.heal();
    await settledOn(s, [b]);
    expect(await ongoing(s, c)).toEqual([]);
    expect(gauge(s, b, "reassigningpartitions")).toBe(0);
    expect(await s.write(b, "t", ["after"])).toBe(NONE);
    expect(await move(s, c, [b, a, c])).toBe(NONE);
    await settledOn(s, [a, b, c]);
    expect(s.logLines("Logs of in-sync replicas are missing; repairing them from the other replicas")).toEqual([]);
    expect(s.logLines("Deleted a replica that was moved to another broker")).toEqual([]);
    expect((await s.finish()).get("t-0")).toEqual(["before", "during", "after"]);
  });
});

test("a cancellation never deletes the last in-sync replica", async () => {
  await play(async (s, c, a, b) => {
    await s.topic("t", { assignments: [[a]] });
    expect(await move(s, c, null)).toBe(NO_REASSIGNMENT_IN_PROGRESS);
    block(s, a, b);
    block(s, c, b);
    expect(await move(s, c, [c, b])).toBe(NONE);
    await s.until("one new replica is in sync", () => s.isr("t").includes(c));
    s.kill(a);
    await s.until("the new replica leads", () => s.leader("t") === c);
    expect(await s.write(c, "t", ["unique"])).toBe(NONE);
    expect(await move(s, c, null)).toBe(INVALID_REPLICA_ASSIGNMENT);
    s.start(a);
    await s.until("the old replica is in sync", () => s.isr("t").includes(a));
    expect(await move(s, c, null)).toBe(NONE);
    s.world.net.heal();
    await settledOn(s, [a]);
    expect((await s.finish()).get("t-0")).toEqual(["unique"]);
  });
});

test("a replica that is removed while its broker is down is deleted at the next start", async () => {
  await play(async (s, c, a, b) => {
    await s.topic("t", { assignments: [[a, b]] });
    expect(await s.write(a, "t", ["kept"])).toBe(NONE);
    await s.stop(a);
    expect(await move(s, c, [b, c])).toBe(NONE);
    await s.until("the move ends", () => s.logLines("Completed partition reassignment").length > 0);
    expect(holders(s)).toContain(a);
    s.start(a);
    await settledOn(s, [b, c]);
    expect((await s.finish()).get("t-0")).toEqual(["kept"]);
  });
});

test("the log of a topic that was moved and deleted while its broker was down is set aside", async () => {
  await play(async (s, c, a, b) => {
    await s.topic("t", { assignments: [[a, b]] });
    expect(await s.write(a, "t", ["old"])).toBe(NONE);
    await s.stop(a);
    expect(await move(s, c, [b])).toBe(NONE);
    await s.world.settle(removeTopic(s.client, "t"));
    s.start(a);
    await s.until("an error", () => s.logLines("Set records aside; they are not served", a).length === 1);
    expect(holders(s)).toEqual([]);
  }, []);
});

test("a reassignment that waits for a dead broker is reported, and ends when the broker is back", async () => {
  await play(async (s, c, a, b) => {
    await s.topic("t", { assignments: [[a]] });
    expect(await s.write(a, "t", ["kept"])).toBe(NONE);
    s.kill(b);
    expect(await move(s, c, [a, b])).toBe(NONE);
    await s.until("a report", () => s.logLines("Partition reassignment is waiting").length > 0);
    expect(s.logLines("Partition reassignment is waiting")[0]?.fields).toMatchObject({
      reason: `broker ${b} is down`,
      partitions: ["t-0"],
    });
    s.start(b);
    await settledOn(s, [a, b]);
    expect(s.logLines("Partition reassignment is no longer waiting")).toHaveLength(1);
    expect(s.logLines("Logs of in-sync replicas are missing; repairing them from the other replicas")).toEqual([]);
    expect((await s.finish()).get("t-0")).toEqual(["kept"]);
  });
});

test("the next controller finishes a reassignment of which only the topic's znode was written", async () => {
  await play(async (s, c, a, b) => {
    await s.topic("t", { assignments: [[a]] });
    expect(await s.write(a, "t", ["kept"])).toBe(NONE);
    const pending = send(s, c, [b]).catch(() => undefined);
    await s.world.run({ until: () => s.logLines("Reassigning partition").length > 0, withinMs: 1000 });
    while (!isStored(s, b)) await s.run(0.5);
    s.kill(c);
    await s.world.settle(pending);
    await settledOn(s, [b]);
    expect((await s.finish()).get("t-0")).toEqual(["kept"]);
  });
});

function isStored(s: Scenario, adding: number): boolean {
  return s.convergence.znodes().topics.get("t")?.get(0)?.includes(adding) === true;
}

test("deleting a topic ends its reassignment and removes old and new replicas", async () => {
  await play(async (s, c, a, b) => {
    await s.topic("t", { assignments: [[a]] });
    block(s, a, b);
    expect(await move(s, c, [b])).toBe(NONE);
    await s.until("the new replica exists", () => holders(s).includes(b));
    await s.world.settle(removeTopic(s.client, "t"), 10_000);
    await s.until("the logs are deleted", () => holders(s).length === 0);
    expect(await ongoing(s, c)).toEqual([]);
    await s.finish();
  }, []);
});
