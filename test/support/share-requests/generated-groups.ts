import { Prng } from "../../../src/lib/prng.ts";
import { inclusiveRange, type Conversation } from "./conversation.ts";
import { Group } from "./group.ts";
import { Topic } from "./topic.ts";

const STEPS = 60;

/** Members come and go and change their subscriptions, while topics grow and an operator changes the group. */
export async function generatedGroup(talk: Conversation, seed: number): Promise<void> {
  const random = new Prng(seed);
  const group = await Group.prepare(talk);
  const topics: Topic[] = [];
  for (const suffix of ["p", "q"]) topics.push(await Topic.create(talk, 1 + random.below(3), `${talk.name}-${suffix}`));
  for (const topic of topics) await topic.produce(9);
  const names = [...topics.map(({ name }) => name), "absent"];
  const subscriptions = new Map<string, string[]>();

  const subscribe = async (memberId: string, isJoining: boolean) => {
    const subscribedTopicNames = [...new Set([random.pick(names), random.pick(names)])];
    const fields = {
      subscribedTopicNames,
      rackId: random.pick([null, "r1", "r2"]),
      ...(isJoining && { memberEpoch: 0 }),
    };
    talk.note(`${memberId} sends ${JSON.stringify(fields)}`, await group.heartbeat(memberId, fields));
    if (group.epochs.has(memberId)) subscriptions.set(memberId, subscribedTopicNames);
  };
  const leave = async (memberId: string) => {
    talk.note(`${memberId} leaves`, await group.leave(memberId));
    subscriptions.delete(memberId);
  };
  const steps: ((memberId: string, topic: Topic) => Promise<void>)[] = [
    (memberId) => subscribe(memberId, true),
    (memberId) => subscribe(memberId, true),
    (memberId) => subscribe(memberId, false),
    leave,
    async () => {
      for (const memberId of subscriptions.keys()) await leave(memberId);
    },
    async (memberId) =>
      talk.note(`${memberId} sends a future epoch`, await group.heartbeat(memberId, { memberEpoch: 9999 })),
    async (_, topic) => {
      await topic.grow(topic.partitions + 1);
      talk.note(`${topic.name} grows`, `${topic.partitions} partitions`);
    },
    async (_, topic) => {
      const partitions = inclusiveRange(0, random.below(topic.partitions));
      const offsets = partitions.map((partition) => (partition === 0 ? random.below(10) : 0));
      talk.note(`alter ${topic.name} to ${offsets.join()}`, await group.alterOffsets(topic.name, offsets));
    },
    async (_, topic) => talk.note(`delete the offsets of ${topic.name}`, await group.deleteOffsets([topic.name])),
    async () => talk.note("delete the group", await group.remove()),
  ];
  for (let step = 0; step < STEPS; step++) {
    await random.pick(steps)(random.pick(["a", "b", "c"]), random.pick(topics));
    const subscribed = [...subscriptions.values()].flat();
    await group.untilAssigned(topics.filter(({ name }) => subscribed.includes(name)));
    talk.note("describe and list", `${await group.describe()} ${await group.list()}`);
    // Only we list the empty partitions that have no state yet; see the sequence offsetAdministration.
    const offsets = await group.offsets();
    talk.note("offsets", offsets.replaceAll(/, \S+:[1-9]\d* with id at 0 lag 0/g, ""));
  }
}
