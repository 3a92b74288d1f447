import { apis } from "../../../src/kafka/protocol/apis.ts";
import { encodeSubscription } from "../../../src/kafka/protocol/consumer-protocol.ts";
import { must } from "../../../src/lib/assert.ts";
import { outcome, sortedList, type Conversation, type Sequence } from "./conversation.ts";
import { Group, type Heartbeat } from "./group.ts";
import { openQueue } from "./session.ts";
import { Topic } from "./topic.ts";

const CONFIG_VALUES = {
  "share.auto.offset.reset": [
    "earliest",
    "none",
    "EARLIEST",
    "by_duration",
    "by_duration:PT1H",
    "by_duration:-PT1H",
    "by_duration:P2DT0.5S",
    "by_duration:1h",
    "",
  ],
  "share.isolation.level": ["read_committed", "READ_COMMITTED", "x"],
  "share.record.lock.duration.ms": [999, 1000, 600_001, "x"],
  "share.delivery.count.limit": [1, 2, 10, 11],
  "share.partition.max.record.locks": [99, 100, 4000, 4001],
  "share.session.timeout.ms": [44_999, 45_000, 600_001],
  "share.heartbeat.interval.ms": [4999, 15_000, 15_001],
  "share.assignment.interval.ms": [-2, 15_000, 15_001],
  "share.renew.acknowledge.enable": ["false", "x"],
  "share.unknown": [1],
};

/** The requests of classic and consumer groups, by name. */
function olderRequests(talk: Conversation, groupId: string, topic: Topic) {
  const member = { groupId, memberId: "a", generationId: 1 };
  const topics = [
    {
      name: topic.name,
      topicId: topic.id,
      partitions: [{ partitionIndex: 0, committedOffset: 1, committedMetadata: "" }],
    },
  ];
  const commit = async (version: number, memberId: string, generationIdOrMemberEpoch: number) => {
    const response = await talk.send(apis.offsetCommit, version, {
      groupId,
      memberId,
      generationIdOrMemberEpoch,
      topics,
    });
    return outcome(response.topics[0]?.partitions[0]);
  };
  const fetch = async (partitionIndexes?: number[]) => {
    const wanted = partitionIndexes === undefined ? null : [{ name: topic.name, partitionIndexes }];
    const response = await talk.send(apis.offsetFetch, 7, { groupId, topics: wanted, groups: [] });
    const rows = response.topics.flatMap(({ partitions }) =>
      partitions.map((row) => outcome(row, String(row.committedOffset))),
    );
    return outcome(response, sortedList(rows));
  };
  const describe = async (version: number) => {
    const [group] = (
      await talk.send(apis.describeGroups, version, { groups: [groupId], includeAuthorizedOperations: false })
    ).groups;
    return outcome(group, `${group?.groupState} "${group?.protocolType}"`);
  };
  const timeouts = { sessionTimeoutMs: 300_000, rebalanceTimeoutMs: 300_000 };
  const protocols = [{ name: "p", metadata: encodeSubscription({ topics: [topic.name], ownedPartitions: [] }, 1) }];
  const join = async (protocolType: string) =>
    outcome(await talk.send(apis.joinGroup, 3, { groupId, memberId: "", ...timeouts, protocolType, protocols }));
  const joining = { ...member, ...timeouts, memberEpoch: 0, subscribedTopicNames: [topic.name], topicPartitions: [] };
  return {
    JoinGroup: () => join("consumer"),
    "JoinGroup of type share": () => join("share"),
    SyncGroup: async () => outcome(await talk.send(apis.syncGroup, 3, { ...member, assignments: [] })),
    Heartbeat: async () => outcome(await talk.send(apis.heartbeat, 3, member)),
    LeaveGroup: async () => outcome(await talk.send(apis.leaveGroup, 2, { ...member, members: [] })),
    OffsetCommit: () => commit(9, "", -1),
    "OffsetCommit 8": () => commit(8, "", -1),
    "OffsetCommit of a member": () => commit(9, "a", 1),
    OffsetFetch: () => fetch([0]),
    "OffsetFetch of everything": () => fetch(),
    OffsetDelete: async () => outcome(await talk.send(apis.offsetDelete, 0, { groupId, topics })),
    "DescribeGroups 5": () => describe(5),
    "DescribeGroups 6": () => describe(6),
    ConsumerGroupHeartbeat: async () => outcome(await talk.send(apis.consumerGroupHeartbeat, 1, joining)),
    ConsumerGroupDescribe: async () =>
      outcome(
        (await talk.send(apis.consumerGroupDescribe, 1, { groupIds: [groupId], includeAuthorizedOperations: false }))
          .groups[0],
      ),
  };
}

async function noteShareRequests(talk: Conversation, what: string, group: Group, topic: Topic): Promise<void> {
  talk.note(`${what}: heartbeat`, await group.heartbeat("a"));
  talk.note(`${what}: leave`, await group.leave("a"));
  talk.note(`${what}: describe`, await group.describe());
  talk.note(`${what}: all offsets`, await group.offsets());
  talk.note(`${what}: one offset`, await group.offsets(topic.name));
  talk.note(`${what}: delete offsets`, await group.deleteOffsets([topic.name]));
  talk.note(`${what}: alter offsets`, await group.alterOffsets(topic.name, { 0: 0 }));
  talk.note(`${what}: join`, await group.join("a", [topic.name]));
}

/** The corners of the coordinator's APIs that generated sequences would rarely reach. */
export const SCRIPTED_GROUPS: Readonly<Record<string, Sequence>> = {
  async memberEpochs(talk) {
    const { group, topic } = await openQueue(talk);
    const joining = { memberEpoch: 0, subscribedTopicNames: [topic.name] };
    const odd: Heartbeat[] = [
      { memberId: "" },
      { memberId: " " },
      { groupId: " " },
      { rackId: "" },
      { memberEpoch: -2 },
      { subscribedTopicNames: null },
      { subscribedTopicNames: [] },
    ];
    for (const fields of odd)
      talk.note(`join with ${JSON.stringify(fields)}`, await group.heartbeat("c", { ...joining, ...fields }));
    const earlier: number[] = [];
    for (const memberId of ["c", "d"]) {
      earlier.unshift(must(group.epochs.get("a"), "epoch"));
      await group.join(memberId, [topic.name]);
      await group.untilAssigned([topic]);
    }
    for (const [at, memberEpoch] of earlier.entries())
      talk.note(`heartbeat ${at + 1} epochs behind`, await group.heartbeat("a", { memberEpoch }));
    talk.note("join a full group", await group.join("e", [topic.name]));
    talk.note("rejoin a full group", await group.join("a", [topic.name]));
    for (const subscribedTopicNames of [null, [topic.name]]) {
      const request = {
        groupId: group.id,
        memberId: "a",
        memberEpoch: must(group.epochs.get("a"), "epoch"),
        subscribedTopicNames,
      };
      const response = await talk.send(apis.shareGroupHeartbeat, 1, request);
      const assignment = response.assignment === null ? "no assignment" : "an assignment";
      talk.note(
        `heartbeat with ${JSON.stringify(subscribedTopicNames)}`,
        `epoch +${response.memberEpoch - request.memberEpoch}, ${assignment}`,
      );
    }
    talk.note("unsubscribe", await group.heartbeat("a", { subscribedTopicNames: [] }));
    talk.note("describe", await group.describe());
  },

  async equalSubscriptions(talk) {
    await Group.prepare(talk);
    for (const partitions of [1, 2, 3, 7]) {
      const topic = await Topic.create(talk, partitions, `${talk.name}-${partitions}`);
      const group = new Group(talk, topic.name);
      for (const memberId of ["a", "b", "c", "d"]) {
        await group.join(memberId, [topic.name]);
        await group.untilAssigned([topic]);
        talk.note(`the loads of ${group.epochs.size} members on ${partitions} partitions`, group.loads());
      }
    }
  },

  async offsetAdministration(talk) {
    const group = await Group.prepare(talk);
    const topic = await Topic.create(talk, 3);
    await topic.produce(5);
    talk.note("alter an unknown topic", await group.alterOffsets("absent", { 0: 1 }));
    talk.note("describe", await group.describe());
    talk.note("alter a known and an unknown partition", await group.alterOffsets(topic.name, { 0: 2, 9: 1 }));
    talk.note("all offsets", await group.offsets());
    talk.note("offsets in version 0", await group.offsets(topic.name, [0], 0));
    talk.note("offsets of an omitted partition", await group.offsets(topic.name, [1]));
    talk.note("offsets of an unknown partition", await group.offsets(topic.name, [9]));
    talk.note("offsets of an unknown topic", await group.offsets("absent"));
    await group.join("a", [topic.name]);
    await group.untilAssigned([topic]);
    await group.leave("a");
    talk.note("offsets after a member came", await group.offsets());
    for (const offset of [50, -1, -2]) {
      talk.note(`alter to ${offset}`, await group.alterOffsets(topic.name, { 0: offset }));
      talk.note(`offsets after altering to ${offset}`, await group.offsets(topic.name));
    }
    talk.note("delete no offsets", await group.deleteOffsets([]));
    talk.note("delete offsets", await group.deleteOffsets([topic.name, "absent"]));
    talk.note("delete them again", await group.deleteOffsets([topic.name]));
    talk.note("alter again", await group.alterOffsets(topic.name, { 0: 1 }));
    await topic.remove();
    await talk.until(
      "the offsets are gone with their topic",
      () => group.offsets(),
      (text) => text === "[]",
    );
  },

  async groupConfigs(talk) {
    const group = await Group.prepare(talk);
    for (const [name, values] of Object.entries(CONFIG_VALUES)) {
      talk.note(`the default of ${name}`, await group.config(name));
      for (const value of values) talk.note(`set ${name}=${value}`, await group.set(name, value));
    }
    talk.note("join", await group.join("a", ["absent"]));
  },

  async olderApisOnShareGroups(talk) {
    const group = await Group.prepare(talk);
    const topic = await Topic.create(talk);
    await group.alterOffsets(topic.name, { 0: 0 });
    const requests = olderRequests(talk, group.id, topic);
    for (const state of ["Empty", "Stable"]) {
      for (const [name, send] of Object.entries(requests)) talk.note(`${state}: ${name}`, await send());
      for (const type of ["share", "Share", "classic", "consumer"])
        talk.note(`${state}: list ${type}`, await group.list([type]));
      talk.note(`${state}: list the stable`, await group.list([], ["stable"]));
      talk.note(`${state}: ListGroups 2`, await group.list([], [], 2));
      await group.join("a", [topic.name]);
    }
    await group.leave("a");
    talk.note("delete", await group.remove());
    talk.note("OffsetCommit after the deletion", await requests.OffsetCommit());
  },

  async shareApisOnOtherGroups(talk) {
    const absent = await Group.prepare(talk);
    const topic = await Topic.create(talk);
    await noteShareRequests(talk, "no group", absent, topic);
    await noteShareRequests(talk, "an empty id", new Group(talk, ""), topic);
    for (const creator of ["OffsetCommit", "JoinGroup", "ConsumerGroupHeartbeat"] as const) {
      const group = new Group(talk, `${talk.name}-${creator}`);
      talk.note(creator, await olderRequests(talk, group.id, topic)[creator]());
      await noteShareRequests(talk, `after ${creator}`, group, topic);
    }
  },
};
