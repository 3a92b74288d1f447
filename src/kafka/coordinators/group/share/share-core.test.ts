import { expect, test } from "vitest";
import { ErrorCode } from "../../../protocol/error-codes.ts";
import { dedent, foldLog, GroupScript } from "../testing/group-script.ts";
import { shareGroupRecords } from "./records.ts";

/** Sets the scene, and returns a function that plays a script. Log lines are left out. */
function after(...setup: string[]): (text: string) => void {
  const script = new GroupScript();
  script.settle(...setup);
  return (text) => {
    const lines = dedent(text);
    expect(script.play(lines).filter((line) => !line.startsWith("  !"))).toEqual(lines);
  };
}

test("a partition is assigned once its first state is replicated, and a later partition starts at 0", () => {
  const play = after("topic t");
  play(`
    share a topics=t
      append 1: g epoch=2 [a] t-0=-1#100
    read t-0
      UNKNOWN_TOPIC_OR_PARTITION
    done 1
      a <- epoch=2 [t-0] in 5000
    read t-0
      start=-1 epoch=100
    share a epoch=2
      a <- epoch=2 unchanged in 5000
    topic t partitions=2
    share a epoch=2
      append 2: g epoch=2 [a] t-1=0#101
    done 2
      a <- epoch=3 [t-0,1] in 5000
      append 3: g epoch=3 [a]
  `);
});

test("members that join during a save share the next one, and a failed save is repeated", () => {
  const play = after("topic t");
  play(`
    share a topics=t
      append 1: g epoch=2 [a] t-0=-1#100
    share b topics=t
    done 1 REQUEST_TIMED_OUT
      a <- COORDINATOR_NOT_AVAILABLE
      b <- COORDINATOR_NOT_AVAILABLE
    share a topics=t
      append 2: g epoch=3 [a b] t-0=-1#101
    share b topics=t
    share c topics=t
    share d topics=t
      d <- GROUP_MAX_SIZE_REACHED
    done 2
      a <- epoch=4 [t-0] in 5000
      append 3: g epoch=4 [a b c]
    done 3
      b <- epoch=4 [t-0] in 5000
      c <- epoch=4 [t-0] in 5000
  `);
});

test("the previous epoch is accepted and gets the assignment again, and other epochs are fenced", () => {
  const play = after("topic t partitions=2", "share a topics=t", "share b topics=t");
  play(`
    share a epoch=2
      a <- epoch=3 [t-0] in 5000
    share a epoch=2
      a <- epoch=3 [t-0] in 5000
    share a epoch=3
      a <- epoch=3 unchanged in 5000
    share a epoch=1
      a <- FENCED_MEMBER_EPOCH
    share a epoch=4
      a <- FENCED_MEMBER_EPOCH
    share c epoch=3
      c <- UNKNOWN_MEMBER_ID
    share c
      c <- INVALID_REQUEST
    share c epoch=-2
      c <- INVALID_REQUEST
    share c epoch=3 group=other
      c <- GROUP_ID_NOT_FOUND
  `);
});

test("a member that waits for the assignor comes back soon, and loses a topic that it gave up at once", () => {
  const play = after("topic t", "topic u", "assignmentInterval 1000", "share a topics=t", "share b topics=u");
  play(`
    share b epoch=3 topics=t
      append 3: g epoch=4 [a b]
    done 3
      b <- epoch=3 [] in 500
    +1000
    share b epoch=3
      b <- epoch=4 [t-0] in 5000
  `);
});

test("a silent member is removed, but the group and its states never expire", () => {
  const play = after("topic t", "share a topics=t");
  play(`
    +44000
    share a epoch=2
      a <- epoch=2 unchanged in 5000
    +44000
    +1000
      append 2: g epoch=3 []
    done 2
    wall 1000000000000
    expireOffsets
      0 gone
    list
      NONE
      g share Empty
    read t-0
      start=-1 epoch=100
  `);
});

test("after a failover, the group has its members until their sessions end", () => {
  const play = after("topic t", "share a topics=t", "reload");
  play(`
    delete g
      NON_EMPTY_GROUP
    reset t-0=1
      reset <- NON_EMPTY_GROUP
    forget t-0
      forget <- NON_EMPTY_GROUP
    +45000
      append 2: g epoch=3 []
    done 2
    delete g
      append none: -t-0 -g
      NONE
  `);
});

test("after a failover, a member keeps its partitions while their topic's id is looked up", () => {
  const play = after("topic t", "share a topics=t", "reload");
  play(`
    topic t pending
    share a epoch=7
      append 2: g epoch=2 [a]
    done 2
      a <- epoch=2 unchanged in 500
    topic t
    share a epoch=2
      a <- epoch=3 [t-0] in 5000
      append 3: g epoch=3 [a]
  `);
});

test("waiting requests get NOT_COORDINATOR when the partition moves", () => {
  const play = after("topic t", "share a topics=t");
  play(`
    share b topics=t
      append 2: g epoch=3 [a b]
    share c topics=t
    write t-0 start=1 epoch=100 next=1
      append 3: t-0=1#1
    unload
    done 2
      b <- NOT_COORDINATOR
      c <- NOT_COORDINATOR
    done 3
      write <- NOT_COORDINATOR
    deadline
      none
  `);
});

test("partitions wait until there is memory for them", () => {
  const play = after("topic t");
  play(`
    share a topics=t noMemory
      append 1: g epoch=2 [a]
    done 1
      a <- epoch=2 [] in 500
    share a epoch=2
      append 2: g epoch=2 [a] t-0=-1#100
    done 2
      a <- epoch=3 [t-0] in 5000
      append 3: g epoch=3 [a]
  `);
});

test("a write replaces the state that it names, and can be repeated", () => {
  const play = after("topic t", "share a topics=t");
  play(`
    write t-0 start=5 epoch=100 next=1 leader=3
      append 2: t-0=5#1
    read t-0
      start=-1 epoch=100
    write t-0 start=6 epoch=100 next=2 leader=4
      write <- COORDINATOR_LOAD_IN_PROGRESS
    done 2 REQUEST_TIMED_OUT
      write <- COORDINATOR_NOT_AVAILABLE
    read t-0
      start=-1 epoch=100
    write t-0 start=5 epoch=100 next=1 leader=3
      append 3: t-0=5#1
    done 3
      write <- NONE
    write t-0 start=5 epoch=100 next=1 leader=3
      append 4: t-0=5#1
    done 4
      write <- NONE
    write t-0 start=6 epoch=100 next=2 leader=4
      write <- FENCED_STATE_EPOCH
    write t-0 start=6 epoch=1 next=2 leader=2
      write <- FENCED_LEADER_EPOCH
    write t-0 start=6 epoch=1 next=-1 leader=3
      write <- INVALID_REQUEST
    read t-0
      start=5 epoch=1
  `);
});

test("a reset overrides a pending write, and fences its leader", () => {
  const play = after("topic t", "reset t-0=1");
  play(`
    write t-0 start=5 epoch=100 next=1
      append 2: t-0=5#1
    reset t-0=2
      append 3: g epoch=1 [] t-0=2#101
    forget t-0
      forget <- COORDINATOR_LOAD_IN_PROGRESS
    done 3
      reset <- NONE
    done 2
      write <- NONE
    read t-0
      start=2 epoch=101
    write t-0 start=6 epoch=1 next=2
      write <- FENCED_STATE_EPOCH
  `);
});

test("a member that joins during a reset does not overwrite it", () => {
  const play = after("topic t");
  play(`
    reset t-0=2
      append 1: g epoch=1 [] t-0=2#100
    share a topics=t
      append 2: g epoch=2 [a]
    done 1
      reset <- NONE
    done 2
      a <- epoch=2 [t-0] in 5000
    read t-0
      start=2 epoch=100
  `);
});

test("a reset creates no group without a partition, or before its topic is identified", () => {
  const play = after("topic t pending");
  play(`
    reset
      reset <- NONE
    reset t-0=2
      reset <- COORDINATOR_NOT_AVAILABLE
    list
      NONE
  `);
});

test("a write revives neither a deleted state nor a deleted group", () => {
  const play = after("topic t partitions=3", "reset t-0=1 t-1=1 t-2=1");
  play(`
    forget t-0
      append 2: g epoch=1 [] -t-0
    write t-0 start=5 epoch=100 next=1
      write <- COORDINATOR_LOAD_IN_PROGRESS
    done 2
      forget <- NONE
    write t-0 start=5 epoch=100 next=1
      write <- UNKNOWN_TOPIC_OR_PARTITION
    write t-1 start=5 epoch=101 next=1
      append 3: t-1=5#1
    partitionsDeleted t-1
      append none: -t-1
    done 3
      write <- UNKNOWN_TOPIC_OR_PARTITION
    write t-2 start=5 epoch=102 next=1
      append 4: t-2=5#1
    delete g
      append none: -t-2 -g
      NONE
    done 4
      write <- UNKNOWN_TOPIC_OR_PARTITION
    write t-2 start=5 epoch=102 next=1
      write <- GROUP_ID_NOT_FOUND
    reload
    list
      NONE
  `);
});

test("a state whose append failed gets a tombstone too", () => {
  const play = after("topic t");
  play(`
    reset t-0=1
      append 1: g epoch=1 [] t-0=1#100
    done 1 REQUEST_TIMED_OUT
      reset <- COORDINATOR_NOT_AVAILABLE
    delete g
      append none: -t-0 -g
      NONE
  `);
});

test("a state survives a new topic id and a copy of ZooKeeper's data, but not a new topic", () => {
  const play = after("topic t", "reset t-0=7");
  play(`
    topic t id=new
    read t-0
      start=7 epoch=100
    topic t id=copied created=later cluster=other
    read t-0
      start=7 epoch=100
    topic t id=recreated created=later
    read t-0
      UNKNOWN_TOPIC_OR_PARTITION
    share a topics=t
      append 2: g epoch=2 [a] t-0=0#101
  `);
});

test("the APIs of other groups refuse a share group, and the reverse", () => {
  const play = after("topic t", "reset t-0=7", "commit x group=classic t-0=1");
  play(`
    join x
      x <- INCONSISTENT_GROUP_PROTOCOL id=
    sync x id=a gen=1
      x <- UNKNOWN_MEMBER_ID
    beat id=a gen=1
      UNKNOWN_MEMBER_ID
    leave a
      NONE UNKNOWN_MEMBER_ID
    commit x t-0=1
      x <- GROUP_ID_NOT_FOUND
    fetch t-0
      NONE
      t-0=-1/
    fetch all
      NONE
    deleteOffsets t-0
      GROUP_ID_NOT_FOUND
    describe
      NONE Dead /
    share a group=classic topics=t
      a <- GROUP_ID_NOT_FOUND
    reset group=classic t-0=1
      reset <- GROUP_ID_NOT_FOUND
    forget group=classic t-0
      forget <- GROUP_ID_NOT_FOUND
    list types=share
      NONE
      g share Empty
  `);
});

test("members whose subscription is too large to store still count after a failover, and rejoin", () => {
  const names = Array.from({ length: 1500 }, (_, at) => `${at}`.padEnd(200, "x"));
  const play = after("topic t", `share a topics=t,${names.join(",")}`, "reload");
  play(`
    delete g
      NON_EMPTY_GROUP
    share a epoch=2
      a <- FENCED_MEMBER_EPOCH
    share a topics=t
      append 2: g epoch=3 [a]
    done 2
      a <- epoch=3 [t-0] in 5000
  `);
});

const [BARE] = foldLog([
  { records: shareGroupRecords("g", [{ topic: "t", partition: 0, startOffset: 7 }], 1000), baseOffset: 0 },
]);

test("a group that has lost its suffixes keeps its start offsets, and still knows their topics", () => {
  const script = new GroupScript();
  script.load([{ ...BARE, group: { ...BARE.group, shareMembers: undefined } }]);
  const lines = dedent(`
    topic t partitions=2
    read t-0
      start=7 epoch=1007
    write t-0 start=8 epoch=1007 next=1
      append 1: t-0=8#1
    share a topics=t
      ! Member joined group
      append 2: g epoch=2 [a] t-1=0#100
  `);
  expect(script.play(lines)).toEqual(lines);
});

const MEMBER_TOMBSTONES = ["subscription", "assignment"].map((kind) => ({
  kind,
  groupId: "g",
  memberId: "m",
  value: null,
}));
const CONSUMER = {
  groupId: "g",
  memberId: "m",
  memberEpoch: 0,
  instanceId: null,
  rackId: null,
  clientId: "c",
  clientHost: "/h",
  rebalanceTimeoutMs: 1,
  topicNames: [],
  pattern: null,
  assignor: null,
  owned: [],
  match: undefined,
};

test("a load deletes the member records that a consumer group of the same name left, and such members can't join", () => {
  const { core, now } = new GroupScript();
  core.unloaded(0, now);
  core.loading(0, 2);
  core.loaded(0, 2, [{ ...BARE, members: new Map([["m", {}]]) }], now);
  const append = core.effects.find(({ kind }) => kind === "append");
  expect(append.records).toEqual([...MEMBER_TOMBSTONES, { kind: "group", groupId: "g", value: BARE.group }]);
  core.consumerHeartbeat(CONSUMER, 1, now);
  expect(core.effects.at(-1)).toMatchObject({ result: { error: ErrorCode.GROUP_ID_NOT_FOUND } });
});

test("a deleted consumer group leaves no member record, even if a member's departure was not stored", () => {
  const { core, now } = new GroupScript();
  core.consumerHeartbeat(CONSUMER, 1, now);
  core.appended(1, ErrorCode.NONE, 0, now);
  core.consumerHeartbeat({ ...CONSUMER, memberEpoch: -1 }, 2, now);
  core.appended(2, ErrorCode.NOT_ENOUGH_REPLICAS, -1, now);
  core.deleteGroups(["g"], now);
  expect(core.effects.at(-1).records).toEqual([...MEMBER_TOMBSTONES, { kind: "group", groupId: "g", value: null }]);
});
