import { expect, test } from "vitest";
import { runSteps } from "../../../lib/async/steps.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { GroupCore, groupPartition, type GroupRules } from "./group-core.ts";
import { dedent, GroupScript } from "./testing/group-script.ts";
import type { LoadedGroup, StoredMember } from "./types.ts";
import { testEnvironment } from "./testing/consumer-environment.ts";

function plays(text: string, rules: Partial<GroupRules> = {}): void {
  expect(new GroupScript(rules).play(dedent(text))).toEqual(dedent(text));
}

test("maps a group to a partition by its Java hash code, and Integer.MIN_VALUE to partition 0", () => {
  expect(groupPartition("", 50)).toBe(0);
  // "hello".hashCode() is 99162322.
  expect(groupPartition("hello", 50)).toBe(22);
  // "polygenelubricants".hashCode() is -2147483648.
  expect(groupPartition("polygenelubricants", 7)).toBe(0);
});

test("returns COORDINATOR_LOAD_IN_PROGRESS while loading, except to SyncGroup and Heartbeat", () => {
  plays(`
    unload
      ! Unloaded groups
    loading
    join a
      a <- COORDINATOR_LOAD_IN_PROGRESS id=
    sync b id=c-a gen=1
      b <- REBALANCE_IN_PROGRESS
    beat id=c-a gen=1
      NONE
    leave c-a
      COORDINATOR_LOAD_IN_PROGRESS
    commit c t-0=1 t-1=1
      c <- COORDINATOR_LOAD_IN_PROGRESS COORDINATOR_LOAD_IN_PROGRESS
    fetch t-0
      COORDINATOR_LOAD_IN_PROGRESS
    describe
      COORDINATOR_LOAD_IN_PROGRESS  /
    delete g
      COORDINATOR_LOAD_IN_PROGRESS
    deleteOffsets t-0
      COORDINATOR_LOAD_IN_PROGRESS
    list
      COORDINATOR_LOAD_IN_PROGRESS
    expireOffsets
      0 gone
  `);
});

test("returns NOT_COORDINATOR to every request for a partition that it does not lead", () => {
  plays(`
    unload
      ! Unloaded groups
    join a
      a <- NOT_COORDINATOR id=
    sync b id=c-a gen=1
      b <- NOT_COORDINATOR
    beat id=c-a gen=1
      NOT_COORDINATOR
    leave c-a
      NOT_COORDINATOR
    commit c t-0=1 t-1=1
      c <- NOT_COORDINATOR NOT_COORDINATOR
    fetch t-0
      NOT_COORDINATOR
    describe
      NOT_COORDINATOR  /
    delete g
      NOT_COORDINATOR
    deleteOffsets t-0
      NOT_COORDINATOR
    list
      NONE
    expireOffsets
      0 gone
  `);
});

test("the empty group id is valid for offsets only, which is checked before ownership", () => {
  plays(`
    commit a group= t-0=5
      append 1: t-0=5/
    done 1
      a <- NONE
    fetch all group=
      NONE
      t-0=5/
    describe group=
      NONE Empty /
    unload
      ! Unloaded groups
    join b group=
      b <- INVALID_GROUP_ID id=
    sync c group= gen=1
      c <- INVALID_GROUP_ID
    beat group= gen=1
      INVALID_GROUP_ID
    leave c-a group=
      INVALID_GROUP_ID
    deleteOffsets t-0 group=
      INVALID_GROUP_ID
    commit d group= t-0=5
      d <- NOT_COORDINATOR
    fetch all group=
      NOT_COORDINATOR
    describe group=
      NOT_COORDINATOR  /
  `);
});

test("an unknown group is described as Dead and has no offsets", () => {
  plays(`
    describe
      NONE Dead /
    fetch t-0 t-1 stable
      NONE
      t-0=-1/
      t-1=-1/
    fetch all
      NONE
  `);
});

test("lists groups by state, case-insensitively, and by type", () => {
  plays(`
    commit a group=e t-0=1
      append 1: t-0=1/
    done 1
      a <- NONE
    join b group=p
      ! Rebalancing group
    join c group=s
      ! Rebalancing group
    +0
      ! Group started a new generation
      b <- NONE id=c-b gen=1 consumer/range leader=c-b members c-b:A
      ! Group started a new generation
      c <- NONE id=c-c gen=1 consumer/range leader=c-c members c-c:A
    sync c2 group=s id=c-c gen=1 assign=c-c:x
      append 2: s gen=1 consumer/range leader=c-c [c-c 10000/60000 A="x"]
    done 2
      c2 <- NONE consumer/range "x"
    join d group=q
      ! Rebalancing group
    list
      NONE
      e  Empty
      p consumer CompletingRebalance
      s consumer Stable
      q consumer PreparingRebalance
    list states=empty,STABLE
      NONE
      e  Empty
      s consumer Stable
    list states=PreparingRebalance types=Classic
      NONE
      q consumer PreparingRebalance
    list types=consumer
      NONE
    list states=Dead
      NONE
    list types=consumer,classic states=completingrebalance
      NONE
      p consumer CompletingRebalance
  `);
});

test("a load restores groups and offsets: Stable with members, Empty without", () => {
  plays(`
    join a instance=i session=6000 protocols=range:~t
      ! Rebalancing group
    join b protocols=range:~u
    +0
      ! Group started a new generation
      a <- NONE id=i-a gen=1 consumer/range leader=i-a members i-a@i:~t c-b:~u
      b <- NONE id=c-b gen=1 consumer/range leader=i-a
    sync a2 id=i-a gen=1 assign=i-a:x,c-b:y
      append 1: g gen=1 consumer/range leader=i-a [i-a 6000/60000 ~t="x"] [c-b 10000/60000 ~u="y"]
    sync b2 id=c-b gen=1
    done 1
      a2 <- NONE consumer/range "x"
      b2 <- NONE consumer/range "y"
    commit a3 id=i-a gen=1 t-0=5/m
      append 2: t-0=5/m
    done 2
      a3 <- NONE
    commit c group=h t-0=7
      append 3: t-0=7/
    done 3
      c <- NONE
    +3000
    reload
      ! Unloaded groups
      ! Loaded groups
    describe
      NONE Stable consumer/range
      i-a@i c /h 6000/60000 ~t="x"
      c-b c /h 10000/60000 ~u="y"
    fetch all stable
      NONE
      t-0=5/m
    describe group=h
      NONE Empty /
    fetch all group=h
      NONE
      t-0=7/
    beat id=c-b gen=1
      NONE
    sync b4 id=c-b gen=1
      b4 <- NONE consumer/range "y"
    # subscriptions are known again
    deleteOffsets t-0 v-0
      NONE GROUP_SUBSCRIBED_TO_TOPIC NONE
    # sessions begin anew
    +5999
    +1
      ! Removed failed group member
      ! Rebalancing group
  `);
});

test("the next coordinator loads assignments that were stored although their append reported a failure", () => {
  plays(`
    join a
      ! Rebalancing group
    join b
    +0
      ! Group started a new generation
      a <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:A c-b:A
      b <- NONE id=c-b gen=1 consumer/range leader=c-a
    sync a2 id=c-a gen=1 assign=c-a:x,c-b:y
      append 1: g gen=1 consumer/range leader=c-a [c-a 10000/60000 A="x"] [c-b 10000/60000 A="y"]
    unload
      a2 <- NOT_COORDINATOR
      ! Unloaded groups
    done 1
    loading
    loaded
      ! Loaded groups
    describe
      NONE Stable consumer/range
      c-a c /h 10000/60000 A="x"
      c-b c /h 10000/60000 A="y"
    list
      NONE
      g consumer Stable
  `);
});

test("unloading responds to waiting JoinGroups", () => {
  plays(`
    join a
      ! Rebalancing group
    join b known
      b <- MEMBER_ID_REQUIRED id=c-b
    unload
      a <- NOT_COORDINATOR id=c-a
      ! Unloaded groups
    deadline
      none
    +600000
  `);
});

test("unloading responds to waiting SyncGroups and ignores their append's outcome", () => {
  plays(`
    join a
      ! Rebalancing group
    join b
    +0
      ! Group started a new generation
      a <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:A c-b:A
      b <- NONE id=c-b gen=1 consumer/range leader=c-a
    sync b2 id=c-b gen=1
    sync a2 id=c-a gen=1 assign=c-a:x,c-b:y
      append 1: g gen=1 consumer/range leader=c-a [c-a 10000/60000 A="x"] [c-b 10000/60000 A="y"]
    unload
      a2 <- NOT_COORDINATOR
      b2 <- NOT_COORDINATOR
      ! Unloaded groups
    done 1 NOT_LEADER_OR_FOLLOWER
      ! Failed to store group metadata
    deadline
      none
    +600000
  `);
});

test("unloading responds to a static member whose new id is being stored", () => {
  plays(`
    join a instance=i
      ! Rebalancing group
    +0
      ! Group started a new generation
      a <- NONE id=i-a gen=1 consumer/range leader=i-a members i-a@i:A
    sync a2 id=i-a gen=1 assign=i-a:x
      append 1: g gen=1 consumer/range leader=i-a [i-a 10000/60000 A="x"]
    done 1
      a2 <- NONE consumer/range "x"
    join b instance=i
      ! Replaced static member
      append 2: g gen=1 consumer/range leader=i-b [i-b 10000/60000 A="x"]
    unload
      b <- NOT_COORDINATOR id=i-b
      ! Unloaded groups
    done 2
    deadline
      none
    +600000
  `);
});

test("ignores a load for another epoch, and an unload of a partition that it does not lead", () => {
  const core = new GroupCore({
    consumers: testEnvironment(),
    partitionCount: 1,
    rules: {
      minSessionTimeoutMs: 6000,
      maxSessionTimeoutMs: 1_800_000,
      initialRebalanceDelayMs: 0,
      maxSize: 10,
      offsetMetadataCharsMax: 4096,
      offsetsRetentionMs: 1000,
    },
  });
  const now = { ms: 0, wallMs: 0 };
  core.unloaded(0, now);
  core.newEpoch(0, 9);
  core.loaded(0, 9, [], now);
  expect(core.ownedPartitions).toEqual([]);
  core.loading(0, 1);
  core.newEpoch(0, 2);
  core.loaded(0, 1, [], now);
  expect(core.ownedPartitions).toEqual([]);
  core.loaded(0, 2, [], now);
  expect(core.ownedPartitions).toEqual([0]);
  core.loaded(0, 2, [{ groupId: "g", group: undefined, offsets: [], transactional: [] }], now);
  expect(runSteps(core.list([], [])).groups).toEqual([]);
  core.unloaded(0, now);
  expect(core.ownedPartitions).toEqual([]);
});

test("the outcome of an unknown append fails an assertion", () => {
  const script = new GroupScript();
  script.play(["commit a t-0=1", "done 1"]);
  expect(() => script.core.appended(1, ErrorCode.NONE, 0, script.now)).toThrow("append 1 is not pending");
});

const member: StoredMember = {
  memberId: "m",
  instanceId: null,
  clientId: "c",
  clientHost: "/h",
  rebalanceTimeoutMs: 60_000,
  sessionTimeoutMs: 10_000,
  subscription: Buffer.from("S"),
  assignment: Buffer.from("A"),
};

function stored(members: readonly StoredMember[], leaderId: string | null = "m"): LoadedGroup {
  return {
    groupId: "g",
    group: { protocolType: "consumer", generation: 7, protocolName: "range", leaderId, stateWallMs: 5, members },
    offsets: [],
    transactional: [],
  };
}

test("a group that is larger than group.max.size rebalances when it is loaded", () => {
  const script = new GroupScript({ maxSize: 1 });
  script.load([stored([member, { ...member, memberId: "n" }])]);
  expect(script.play(["describe"])[1]).toBe("  NONE PreparingRebalance consumer/");
});

test("loads a consistent group from a record with an unknown leader or a duplicate member or instance", () => {
  const script = new GroupScript();
  script.load([
    stored(
      [
        { ...member, instanceId: "i" },
        { ...member, memberId: "n", instanceId: "i" },
        { ...member, memberId: "n" },
      ],
      "gone",
    ),
  ]);
  const text = dedent(`
    describe
      NONE Stable consumer/range
      n c /h 10000/60000 S="A"
    join a id=n protocols=range:S
      ! Rebalancing group
      ! Group started a new generation
      a <- NONE id=n gen=8 consumer/range leader=n members n:S
  `);
  expect(script.play(text)).toEqual(text);
});
