// @tier release
import { expect, test } from "vitest";
import { rackLayoutOf } from "../src/admin/doctor/check-racks.ts";
import { rackLosses, type Outcome, type RackLoss } from "../src/admin/health/rack-loss.ts";
import { surveyCluster } from "../src/admin/health/survey.ts";
import { surveyedStatus } from "../src/cli/odradek/health/status.ts";
import { ErrorCode } from "../src/kafka/protocol/error-codes.ts";
import {
  GROUP_METADATA_TOPIC,
  partitionForKey,
  TRANSACTION_STATE_TOPIC,
} from "../src/kafka/protocol/internal-topics.ts";
import { findCoordinator } from "../src/kafka/protocol/messages/find-coordinator.ts";
import { initProducerId } from "../src/kafka/protocol/messages/init-producer-id.ts";
import { offsetCommit } from "../src/kafka/protocol/messages/offset-commit.ts";
import { ignoreOperational } from "../src/lib/error.ts";
import { renderMetrics } from "../src/lib/metrics.ts";
import { PrintedIo } from "../test/support/commands/admin-io.ts";
import { shortOrFull } from "../test/support/harness/iterations.ts";
import { Scenario } from "./kafka/scenario.ts";

/** One letter for each server's room. `factor` is that of the topic "placed" and of the internal topics. */
const LAYOUTS = [
  { name: "two rooms and a member", members: "abc", brokers: "aabba", factor: 4, isSafe: true },
  { name: "three rooms", members: "abc", brokers: "aabc", factor: 3, isSafe: true },
  { name: "two rooms with three replicas", members: "abc", brokers: "aab", factor: 3, isSafe: false },
  { name: "two rooms without a third member", members: "aab", brokers: "aabb", factor: 4, isSafe: false },
];
const ASSIGNED = {
  local: [
    [1, 2],
    [2, 1],
  ],
  pair: [
    [1, 3],
    [3, 1],
  ],
  lopsided: [
    [1, 2, 3],
    [3, 2, 1],
  ],
};
const TOPICS = ["placed", ...Object.keys(ASSIGNED)];
const ALL_TOPICS = [...TOPICS, GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC];
const PARTITIONS = [0, 1];
/** Longer than an election, a session and the lag of a replica together. */
const FAILOVER_MS = 15_000;

const everywhere = (outcome: Outcome) => Object.fromEntries(ALL_TOPICS.map((topic) => [topic, outcome]));

function predicted({ lostTopics, unwritableTopics, groups, transactions }: RackLoss): Record<string, Outcome> {
  return {
    ...everywhere("survives"),
    ...Object.fromEntries(lostTopics.map((topic) => [topic, "lost"])),
    ...Object.fromEntries(unwritableTopics.map((topic) => [topic, "unwritable"])),
    [GROUP_METADATA_TOPIC]: groups,
    [TRANSACTION_STATE_TOPIC]: transactions,
  };
}

/** Produces, commits an offset or starts a transactional producer, whichever writes to this partition. */
async function write(s: Scenario, broker: number, topic: string, partition: number): Promise<number | undefined> {
  const client = s.newClient();
  const key = ["a", "b"].find((one) => partitionForKey(one, PARTITIONS.length) === partition) ?? "";
  try {
    if (topic === TRANSACTION_STATE_TOPIC)
      return (await client.send(broker, initProducerId, 4, { transactionalId: key, transactionTimeoutMs: 1000 }))
        .errorCode;
    if (topic !== GROUP_METADATA_TOPIC) return await s.writing(broker, topic, ["probe"], { partition, client });
    const topics = [{ name: "placed", partitions: [{ partitionIndex: 0, committedOffset: 0, committedMetadata: "" }] }];
    return (await client.send(broker, offsetCommit, 8, { groupId: key, topics })).topics[0]?.partitions[0]?.errorCode;
  } catch (error) {
    return ignoreOperational(error);
  } finally {
    await client.close();
  }
}

/** What a client gets from these brokers. */
async function observed(s: Scenario, brokers: readonly number[]): Promise<Record<string, Outcome>> {
  const outcomeOf = async (topic: string): Promise<Outcome> => {
    const leaders = PARTITIONS.flatMap((at) => brokers.find((id) => s.replica(id, topic, at)?.isLeader) ?? []);
    if (leaders.length < PARTITIONS.length) return "lost";
    const codes = await Promise.all(leaders.map((leader, at) => write(s, leader, topic, at)));
    return codes.every((code) => code === ErrorCode.NONE) ? "survives" : "unwritable";
  };
  return Object.fromEntries(
    await s.world.settle(Promise.all(ALL_TOPICS.map(async (topic) => [topic, await outcomeOf(topic)]))),
  );
}

/** Writes to every broker that takes itself for a leader, also in a room that is cut off. Returns what was acknowledged. */
async function writeFor(s: Scenario, ms: number): Promise<string[]> {
  const { clock } = s.client.host;
  const endMs = clock.monotonicMs() + ms;
  const acknowledged: string[] = [];
  const writeTo = async (broker: number): Promise<void> => {
    const client = s.newClient();
    for (; clock.monotonicMs() < endMs; await client.pause(500)) {
      for (const partition of PARTITIONS.filter((at) => s.replica(broker, "placed", at)?.isLeader)) {
        const value = `${broker}/${partition}/${clock.monotonicMs()}`;
        if ((await s.writing(broker, "placed", [value], { partition, client })) === ErrorCode.NONE)
          acknowledged.push(value);
      }
    }
    await client.close();
  };
  await s.world.settle(Promise.all(s.cluster.brokerIds.map(writeTo)));
  return acknowledged;
}

function oneRackGauge(s: Scenario, brokers: readonly number[]): number {
  const scrapes = brokers.map((id) => [...renderMetrics(s.cluster.running(id)?.families ?? [])].join(""));
  return scrapes.reduce((sum, text) => sum + Number(/^odradek_partitions_in_one_rack (\d+)/m.exec(text)?.[1]), 0);
}

const targetAt = (broker: number) => ({ bootstrap: [{ host: `kafka${broker}`, port: 9092 }], zookeeper: undefined });
const topicsOf = (partitions: string[]) => new Set(partitions.map((name) => name.replace(/-\d+$/, "")));

async function impactInStatus(s: Scenario, broker: number) {
  const io = new PrintedIo(s.client.host);
  await s.world.settle(surveyedStatus(targetAt(broker), { json: true, timeout: 300 }, io));
  return JSON.parse(io.stdout).impact;
}

async function untilInSync(s: Scenario): Promise<void> {
  await s.convergence.agreed({ preferred: false });
  await s.run(1000);
}

const CASES = LAYOUTS.flatMap((layout) => ["loses power", "is cut off"].map((fault) => ({ ...layout, fault })));

test.each(shortOrFull(CASES.slice(0, 1), CASES))("$name: each site $fault and returns, as predicted", (layout) => {
  const settings = [
    "min.insync.replicas=2",
    "replica.fetch.wait.max.ms=500",
    // Otherwise the topic that is in one room would lose records with the room's power.
    "log.flush.interval.messages=1",
    ...["offsets.topic", "transaction.state.log"].flatMap((key) => [
      `${key}.replication.factor=${layout.factor}`,
      `${key}.num.partitions=${PARTITIONS.length}`,
    ]),
  ];
  const racks = layout.brokers.split("");
  return Scenario.play({ members: 3, brokers: racks.length, racks, settings, topics: ALL_TOPICS }, async (s) => {
    const { world, cluster } = s;
    await s.topic("placed", { partitions: PARTITIONS.length, replicas: layout.factor });
    for (const [topic, assignments] of Object.entries(ASSIGNED)) await s.topic(topic, { assignments });
    for (const keyType of [0, 1]) await world.settle(s.client.send(1, findCoordinator, 3, { key: "a", keyType }));
    await untilInSync(s);
    const memberRacks = new Map(cluster.members.map(({ name }, at) => [name, layout.members.charAt(at)]));
    const survey = surveyCluster(s.client.host, { ...targetAt(1), memberRacks }, { timeoutMs: 1000, thorough: true });
    const losses = rackLosses(rackLayoutOf({ nodes: [], cluster: await world.settle(survey) }));
    expect(new Set(losses.map(({ rack }) => rack))).toEqual(new Set(layout.members));
    const isSurvived = (loss: RackLoss): boolean =>
      !loss.stopsQuorum &&
      [predicted(loss)["placed"], loss.groups, loss.transactions].every((one) => one === "survives");
    expect(losses.every(isSurvived)).toBe(layout.isSafe);

    const acknowledged: string[][] = [];
    for (const loss of shortOrFull(losses.slice(0, 1), losses)) {
      const survivors = cluster.brokerIds.filter((id) => racks[id - 1] !== loss.rack);
      const site = [
        ...cluster.brokers.filter((_, at) => racks[at] === loss.rack),
        ...cluster.members.filter(({ name }) => memberRacks.get(name) === loss.rack),
      ];
      const others = cluster.machines.filter((node) => !site.includes(node));
      world.after(1000, () => {
        if (layout.fault === "is cut off") world.net.partition(site, others);
        else for (const node of site) node.powerLoss();
      });
      acknowledged.push(await writeFor(s, 1000 + FAILOVER_MS));

      world.net.partition(site, cluster.clients);
      const outcomes = await observed(s, survivors);
      if (loss.stopsQuorum) expect(Object.values(outcomes)).not.toContain("survives");
      else expect(outcomes, `without ${loss.rack}`).toEqual(predicted(loss));
      const { unavailable, unwritable, inOneRack } = await impactInStatus(s, survivors[0]);
      expect(topicsOf([...unavailable, ...unwritable])).toEqual(
        new Set(ALL_TOPICS.filter((topic) => outcomes[topic] !== "survives")),
      );
      const isOneRoomLeft = new Set(survivors.map((id) => racks[id - 1])).size === 1;
      expect(topicsOf(inOneRack).has("placed")).toBe(isOneRoomLeft && !loss.stopsQuorum);
      expect(oneRackGauge(s, survivors)).toBe(inOneRack.length);

      world.net.heal();
      for (const node of site) cluster.restart(node);
      await untilInSync(s);
      expect(await observed(s, cluster.brokerIds), `with ${loss.rack} back`).toEqual(everywhere("survives"));
      expect(oneRackGauge(s, cluster.brokerIds)).toBe(ASSIGNED.local.length);
    }
    const stored = new Set([...(await s.finish()).values()].flat());
    expect(acknowledged).not.toContainEqual([]);
    expect(acknowledged.flat().filter((value) => !stored.has(value))).toEqual([]);
  });
});
