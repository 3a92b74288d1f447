/**
 * The checks that every third-party client must pass against a cluster.
 *
 * Invariants:
 * 1. Every partition has exactly one owner in the group.
 * 2. Every record is consumed once and committed, with every codec that the client supports.
 * 3. A killed member's partitions are reassigned after its session timeout, and a leaving member's before it.
 * 4. When the last member has left, the group is empty and its offsets equal the log end offsets.
 * 5. A static member that restarts within its session timeout keeps its partitions, without a rebalance.
 * 6. A cooperative member only loses partitions when another joins, and only gains them when another leaves.
 * 7. After a coordinator failover, committed records are not redelivered and new ones are consumed and committed.
 */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { BrokersView } from "../commands/brokers-view.ts";
import type { ClusterBroker, KafkaCluster } from "../clusters/kafka-cluster.ts";
import { eventually } from "../harness/processes.ts";
import type { ClientUnderTest, Consumer } from "./client.ts";
import { GroupUnderTest, LEAVE_MS_MAX, TAKEOVER_MS_MAX } from "./group.ts";
import { Observer } from "./observer.ts";

export interface Subject {
  readonly cluster: BrokersView;
  readonly client: ClientUnderTest;
}

const PARTITIONS = 3;
const RECORDS = 100;

/**
 * Registers the tests of invariants 1 to 6 for one client. They share a group and run in order. `subject`
 * is called when the tests run.
 */
export function testClient(
  name: string,
  subject: () => Subject,
  options: { readonly staticMembers?: boolean; readonly cooperativeMembers?: boolean } = {},
): void {
  describe(name, () => {
    let tested: GroupUnderTest;
    let client: ClientUnderTest;

    beforeAll(() => {
      const { cluster, client: judged } = subject();
      client = judged;
      tested = new GroupUnderTest(cluster, { name: slug(name), partitions: PARTITIONS });
    });

    afterAll(() => tested?.close());

    test("three members share a topic's partitions", async () => {
      await createTopic(subject(), tested.topic, PARTITIONS);
      // Start all members at once, to avoid extra rebalances.
      for (let member = 0; member < 3; member++) tested.join(client);
      await tested.waitForAssignment();
    });

    test("records of every codec are consumed once and committed", async () => {
      await Promise.all(client.codecs.map((codec) => tested.produce(client, RECORDS, { codec })));
      await tested.expectConsumedOnce();
      await tested.committed();
    });

    test("a killed member is replaced after its session timeout, and its committed records are not redelivered", async () => {
      await tested.kill(tested.members[0] as Consumer);
      await tested.produce(client, 30);
      await tested.waitForAssignment(TAKEOVER_MS_MAX);
      await tested.expectConsumedOnce();
      await tested.committed();
    });

    test("a member that stops cleanly is replaced before its session timeout", async () => {
      const [leaving] = tested.members;
      await tested.stop(leaving as Consumer);
      await tested.waitForAssignment(LEAVE_MS_MAX);
      await tested.produce(client, 30);
      await tested.expectConsumedOnce();
    });

    test("after the last member leaves, the group is empty and its offsets equal the log end offsets", async () => {
      const stored = await tested.committed();
      await tested.stop(tested.members[0] as Consumer);
      await eventually("the group is empty", async () => (await tested.observer.group(tested.group)).state === "Empty");
      if (client.committed !== undefined)
        return expect(await client.committed(tested.group, tested.topic)).toEqual(stored);
      // This client cannot fetch committed offsets, so check that a new member resumes from them.
      const returning = tested.join(client);
      await tested.produce(client, 30);
      await tested.expectConsumedOnce();
      await tested.committed();
      await tested.stop(returning);
    });

    test.runIf(options.staticMembers === true)(
      "a static member that restarts within its session timeout keeps its partitions without a rebalance",
      async () => {
        const stays = tested.join(client, { instanceId: "stays" });
        const restarts = tested.join(client, { instanceId: "restarts" });
        await tested.waitForAssignment();
        const [before, assignments] = [[...restarts.assigned], stays.assignments];
        await tested.stop(restarts);
        const again = tested.join(client, { instanceId: "restarts" });
        await tested.waitForAssignment();
        await tested.produce(client, 30);
        await tested.expectConsumedOnce();
        expect([...again.assigned]).toEqual(before);
        expect(stays.assignments).toBe(assignments);
      },
    );

    test.runIf(options.cooperativeMembers === true)(
      "cooperative members keep their partitions while others join and leave",
      async () => {
        const { cluster } = subject();
        const cooperative = new GroupUnderTest(cluster, { name: `${slug(name)}-cooperative`, partitions: 6 });
        try {
          await createTopic(subject(), cooperative.topic, cooperative.partitions);
          const first = cooperative.join(client, { cooperative: true });
          await cooperative.waitForAssignment();
          await cooperative.produce(client, 60);
          cooperative.join(client, { cooperative: true });
          await cooperative.waitForAssignment();
          const kept = [...first.assigned];
          const leaving = cooperative.join(client, { cooperative: true });
          await cooperative.waitForAssignment();
          expect(kept).toEqual(expect.arrayContaining([...first.assigned]));
          await cooperative.produce(client, 60);
          await cooperative.expectConsumedOnce();
          await cooperative.committed();
          const stays = [...first.assigned];
          await cooperative.stop(leaving);
          await cooperative.waitForAssignment(LEAVE_MS_MAX);
          expect([...first.assigned]).toEqual(expect.arrayContaining(stays));
          await cooperative.produce(client, 60);
          await cooperative.expectConsumedOnce();
          await cooperative.committed();
        } finally {
          await cooperative.close();
        }
      },
    );
  });
}

/** A group and the client that its members use. */
export interface ClientGroup {
  readonly client: ClientUnderTest;
  readonly tested: GroupUnderTest;
}

/** Starts two members in each group, and waits until they have consumed and committed some records. */
export async function startGroups(cluster: BrokersView, groups: readonly ClientGroup[]): Promise<void> {
  const begin = async ({ client, tested }: ClientGroup): Promise<void> => {
    await createTopic({ cluster, client }, tested.topic, tested.partitions);
    for (let member = 0; member < 2; member++) tested.join(client);
    await tested.waitForAssignment();
    await tested.produce(client, 30);
    await tested.expectConsumedOnce();
    await tested.committed();
  };
  await Promise.all(groups.map((judged) => begin(judged)));
}

/** Checks invariant 7 after `disrupt` has disrupted the groups' coordinator. */
export async function expectGroupsSurvive(
  groups: readonly ClientGroup[],
  disrupt: () => Promise<unknown>,
): Promise<void> {
  await disrupt();
  const expectProgress = async ({ client, tested }: ClientGroup): Promise<void> => {
    await tested.produce(client, 30, { repeatable: true });
    await tested.expectConsumedOnce();
    await tested.waitForAssignment();
    await tested.committed();
    // A member whose session expired during the fault may only rejoin now.
    await tested.produce(client, 30, { repeatable: true });
    await tested.expectConsumedOnce();
    await tested.committed();
    await eventually("the group is stable", async () => (await tested.observer.group(tested.group)).state === "Stable");
  };
  await Promise.all(groups.map((judged) => expectProgress(judged)));
}

/**
 * Creates a group for each client on one coordinator, kills that broker, checks invariant 7, and restarts
 * it.
 */
export async function testFailover(cluster: KafkaCluster, clients: readonly ClientUnderTest[]): Promise<void> {
  const groups: ClientGroup[] = [];
  try {
    const coordinator = await new Observer(cluster).coordinator("failover");
    for (const client of clients)
      groups.push({ client, tested: await coordinatedBy(cluster, coordinator, `failover-${slug(client.name)}`) });
    await startGroups(cluster, groups);
    await expectGroupsSurvive(groups, () => coordinator.kill());
    if (coordinator.kind === "apache") await cluster.waitForDeregistration(coordinator.id);
    await coordinator.start();
    for (const { tested } of groups) await cluster.inSync(tested.topic);
  } finally {
    await Promise.all(groups.map(({ tested }) => tested.close()));
  }
}

/** Finds a group name that this broker coordinates. */
async function coordinatedBy(cluster: KafkaCluster, broker: ClusterBroker, name: string): Promise<GroupUnderTest> {
  for (let attempt = 0; attempt < 100; attempt++) {
    const tested = new GroupUnderTest(cluster, { name: `${name}-${attempt}`, partitions: PARTITIONS });
    if ((await tested.observer.coordinator(tested.group)).id === broker.id) return tested;
  }
  throw new Error(`no group of broker ${broker.id}'s`);
}

/** Creates the topic with the client under test, if that client can. */
export async function createTopic({ cluster, client }: Subject, topic: string, partitions: number): Promise<void> {
  if (client.create === undefined) await cluster.createTopic(topic, partitions);
  else await client.create(topic, partitions, cluster.brokers.length);
  await cluster.inSync(topic);
}

/** Converts a name into a legal topic or group name. */
export function slug(name: string): string {
  return name.toLowerCase().replaceAll(/[^a-z0-9.]+/g, "-");
}
