import { expect, test } from "vitest";
import { paths } from "../src/kafka/znodes/paths.ts";
import { must } from "../src/lib/assert.ts";
import { ignoreOperational } from "../src/lib/error.ts";
import { ZooKeeperClient } from "../src/zookeeper/client/client.ts";
import { Scenario } from "./kafka/scenario.ts";
import { CLIENT_PORT } from "./zookeeper/client-tap.ts";

const WAITING = "Waiting for metadata from the controller; clients are disconnected until it arrives";
const STARTING_AGAIN = "The ZooKeeper session ended during startup; starting again with a new one";

/** The partition count of each topic in the first Metadata response of broker 1. */
async function firstDescription(s: Scenario): Promise<Record<string, number>> {
  const untilMs = s.world.nowMs + 120_000;
  while (s.world.nowMs < untilMs) {
    const response = await s.world.settle(s.client.describe(1, null).catch(ignoreOperational));
    if (response !== undefined)
      return Object.fromEntries(response.topics.map(({ name, partitions }) => [name, partitions.length]));
    await s.run(100);
  }
  throw new Error("broker 1 does not serve");
}

test("with a late controller, a broker's first response has every topic and partition", () =>
  Scenario.play({ brokers: 2, controller: 1, shipped: true, topics: ["spread", "absent"] }, async (s) => {
    await s.topic("spread", { partitions: 2, assignments: [[1], [2]] });
    await s.topic("absent", { assignments: [[2]] });
    s.kill(1);
    s.kill(2);
    await s.run(30_000);
    const { options } = s.world.net;
    const fast = { ...options };
    options.latencyMs = [400, 400];
    s.start(1);
    expect(await firstDescription(s)).toEqual({ spread: 2, absent: 1 });
    expect(s.logLines(WAITING, 1)).not.toEqual([]);
    Object.assign(options, fast);
    await s.finish();
  }));

test.each([
  ["topic", paths.topic("broken")],
  ["state", paths.partitionState("broken", 0)],
])("a broker does not wait for a partition whose %s znode the controller can't read", (_, path) =>
  Scenario.play({ brokers: 1, topics: ["t"], recreated: ["broken"] }, async (s) => {
    await s.topic("t");
    await s.topic("broken");
    await s.stop(1);
    const connect = `${must(s.cluster.members[0], "member").name}:${CLIENT_PORT}`;
    const zookeeper = new ZooKeeperClient(s.client.host, { connect, sessionTimeoutMs: 4000 });
    zookeeper.start();
    expect(await s.world.settle(zookeeper.setData(path, Buffer.from("{")))).toMatchObject({ ok: true });
    s.start(1);
    expect(await firstDescription(s)).toEqual({ t: 1 });
    expect(s.logLines(WAITING)).toEqual([]);
  }),
);

test.each([
  ["without", []],
  ["with", ["authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS"]],
])("a broker %s ACLs serves after its session has expired at any point of its start", (_, settings) =>
  Scenario.play({ brokers: 1, settings, topics: ["t"] }, async (s) => {
    await s.topic("t");
    expect(await s.write(1, "t", ["kept"])).toBe(0);
    s.world.net.options.latencyMs = [10, 10];
    for (let cutAfterMs = 20, hadStarted = false; !hadStarted; cutAfterMs += 20) {
      await s.stop(1);
      s.start(1);
      await s.run(cutAfterMs);
      hadStarted = s.cluster.running(1) !== undefined;
      s.cutOff(1);
      await s.run(6000);
      s.world.net.heal();
      await s.until(`it leads after a cut at ${cutAfterMs} ms`, () => s.leader("t") === 1);
    }
    expect(s.logLines(STARTING_AGAIN).length).toBeGreaterThan(10);
    expect((await s.finish()).get("t-0")).toEqual(["kept"]);
  }),
);

test("a broker registers again if its session expires while it writes its first files", () =>
  Scenario.play({ brokers: 2, initialBrokers: 1, topics: [] }, async (s) => {
    const node = s.cluster.node(2);
    const fast = node.disk.options.latencyMs;
    node.disk.options.latencyMs = [5000, 5000];
    s.start(2);
    const isRegistered = () => s.cluster.running(1)?.metadata.brokers.length === 2;
    const isWriting = () => node.host.disk.statSync("/kafka-logs/meta.properties.tmp") !== undefined;
    await s.until("it has registered, and writes its last file", () => isRegistered() && isWriting(), 600_000);
    s.cutOff(2);
    await s.until("its session expires", () => !isRegistered());
    s.world.net.heal();
    const sessions = () => new Set(s.logLines("Connected to ZooKeeper", 2).map(({ fields }) => fields["session"]));
    await s.until("it has a new session", () => sessions().size === 2);
    expect(s.cluster.running(2)).toBeUndefined();
    node.disk.options.latencyMs = fast;
    await s.until("it serves", () => isRegistered() && s.cluster.running(2)?.metadata.brokers.length === 2);
    await s.finish();
  }));
