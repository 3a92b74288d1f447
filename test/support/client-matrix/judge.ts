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
import type { BrokersView } from "../brokers-view.ts";
import type { ClusterBroker, KafkaCluster } from "../kafka-cluster.ts";
import { eventually } from "../processes.ts";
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
export function judgeClient(
  name: string,
  subject: () => Subject,
  options: { readonly staticMembers?: boolean; readonly cooperativeMembers?: boolean } = {},
): void {
  describe(name, () => {
    let story: GroupUnderTest;
    let client: ClientUnderTest;

    beforeAll(() => {
      const { cluster, client: judged } = subject();
      client = judged;
      story = new GroupUnderTest(cluster, { name: slug(name), partitions: PARTITIONS });
    });

    afterAll(() => story?.close());

    test("three members share a topic's partitions", async () => {
      await createTopic(subject(), story.topic, PARTITIONS);
      // Start all members at once, to avoid extra rebalances.
      for (let member = 0; member < 3; member++) story.join(client);
      await story.shared();
    });

    test('records of every codec are consumed once and committed', async () => {
      await Promise.all(client.codecs.map((codec) => story.produce(client, RECORDS, { codec })));
      await story.seenOnce();
      await story.committed();
    });

    test('a killed member is replaced after its session timeout, and its committed records are not redelivered', async () => {
      await story.kill(story.members[0] as Consumer);
      await story.produce(client, 30);
      await story.shared(TAKEOVER_MS_MAX);
      await story.seenOnce();
      await story.committed();
    });

    test('a member that stops cleanly is replaced before its session timeout', async () => {
      const [leaving] = story.members;
      await story.stop(leaving as Consumer);
      await story.shared(LEAVE_MS_MAX);
      await story.produce(client, 30);
      await story.seenOnce();
    });

    test('after the last member leaves, the group is empty and its offsets equal the log end offsets', async () => {
      const stored = await story.committed();
      await story.stop(story.members[0] as Consumer);
      await eventually("the group is empty", async () => (await story.observer.group(story.group)).state === "Empty");
      if (client.committed !== undefined)
        return expect(await client.committed(story.group, story.topic)).toEqual(stored);
      // This client cannot fetch committed offsets, so check that a new member resumes from them.
      const returning = story.join(client);
      await story.produce(client, 30);
      await story.seenOnce();
      await story.committed();
      await story.stop(returning);
    });

    test.runIf(options.staticMembers === true)(
      'a static member that restarts within its session timeout keeps its partitions without a rebalance',
      async () => {
        const stays = story.join(client, { instanceId: "stays" });
        const restarts = story.join(client, { instanceId: "restarts" });
        await story.shared();
        const [before, assignments] = [[...restarts.assigned], stays.assignments];
        await story.stop(restarts);
        const again = story.join(client, { instanceId: "restarts" });
        await story.shared();
        await story.produce(client, 30);
        await story.seenOnce();
        expect([...again.assigned]).toEqual(before);
        expect(stays.assignments).toBe(assignments);
      },
    );

    test.runIf(options.cooperativeMembers === true)(
      'cooperative members keep their partitions while others join and leave',
      async () => {
        const { cluster } = subject();
        const cooperative = new GroupUnderTest(cluster, { name: `${slug(name)}-cooperative`, partitions: 6 });
        try {
          await createTopic(subject(), cooperative.topic, cooperative.partitions);
          const first = cooperative.join(client, { cooperative: true });
          await cooperative.shared();
          await cooperative.produce(client, 60);
          cooperative.join(client, { cooperative: true });
          await cooperative.shared();
          const kept = [...first.assigned];
          const leaving = cooperative.join(client, { cooperative: true });
          await cooperative.shared();
          expect(kept).toEqual(expect.arrayContaining([...first.assigned]));
          await cooperative.produce(client, 60);
          await cooperative.seenOnce();
          await cooperative.committed();
          const stays = [...first.assigned];
          await cooperative.stop(leaving);
          await cooperative.shared(LEAVE_MS_MAX);
          expect([...first.assigned]).toEqual(expect.arrayContaining(stays));
          await cooperative.produce(client, 60);
          await cooperative.seenOnce();
          await cooperative.committed();
        } finally {
          await cooperative.close();
        }
      },
    );
  });
}

/** A group and the client that its members use. */
export interface Judged {
  readonly client: ClientUnderTest;
  readonly story: GroupUnderTest;
}

/** Starts two members in each group, and waits until they have consumed and committed some records. */
export async function gather(cluster: BrokersView, groups: readonly Judged[]): Promise<void> {
  const begin = async ({ client, story }: Judged): Promise<void> => {
    await createTopic({ cluster, client }, story.topic, story.partitions);
    for (let member = 0; member < 2; member++) story.join(client);
    await story.shared();
    await story.produce(client, 30);
    await story.seenOnce();
    await story.committed();
  };
  await Promise.all(groups.map((judged) => begin(judged)));
}

/** Checks invariant 7 after `happens` has disrupted the groups' coordinator. */
export async function outlive(groups: readonly Judged[], happens: () => Promise<unknown>): Promise<void> {
  await happens();
  const goOn = async ({ client, story }: Judged): Promise<void> => {
    await story.produce(client, 30, { repeatable: true });
    await story.seenOnce();
    await story.shared();
    await story.committed();
    // A member whose session expired during the fault may only rejoin now.
    await story.produce(client, 30, { repeatable: true });
    await story.seenOnce();
    await story.committed();
    await eventually("the group is stable", async () => (await story.observer.group(story.group)).state === "Stable");
  };
  await Promise.all(groups.map((judged) => goOn(judged)));
}

/**
 * Creates a group for each client on one coordinator, kills that broker, checks invariant 7, and restarts
 * it.
 */
export async function judgeFailover(cluster: KafkaCluster, clients: readonly ClientUnderTest[]): Promise<void> {
  const groups: Judged[] = [];
  try {
    const coordinator = await new Observer(cluster).coordinator("failover");
    for (const client of clients)
      groups.push({ client, story: await coordinatedBy(cluster, coordinator, `failover-${slug(client.name)}`) });
    await gather(cluster, groups);
    await outlive(groups, () => coordinator.kill());
    if (coordinator.kind === "apache") await cluster.forgotten(coordinator.id);
    await coordinator.start();
    for (const { story } of groups) await cluster.inSync(story.topic);
  } finally {
    await Promise.all(groups.map(({ story }) => story.close()));
  }
}

/** Finds a group name that this broker coordinates. */
async function coordinatedBy(cluster: KafkaCluster, broker: ClusterBroker, name: string): Promise<GroupUnderTest> {
  for (let attempt = 0; attempt < 100; attempt++) {
    const story = new GroupUnderTest(cluster, { name: `${name}-${attempt}`, partitions: PARTITIONS });
    if ((await story.observer.coordinator(story.group)).id === broker.id) return story;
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
