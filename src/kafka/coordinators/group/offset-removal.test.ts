import { expect, test } from "vitest";
import type { GroupRules } from "./group-core.ts";
import { dedent, GroupScript } from "./testing/group-script.ts";

function plays(text: string, rules: Partial<GroupRules> = {}): void {
  expect(new GroupScript(rules).play(dedent(text))).toEqual(dedent(text));
}

test("DeleteGroups removes an empty group and its offsets, including pending commits", () => {
  plays(`
    commit a t-0=5 t-1=6
      append 1: t-0=5/ t-1=6/
    done 1
      a <- NONE NONE
    commit b t-2=7
      append 2: t-2=7/
    delete g x g
      ! Deleted group
      append none: -t-0 -t-1 -t-2
      NONE GROUP_ID_NOT_FOUND GROUP_ID_NOT_FOUND
    done 2
      b <- NONE
    fetch all
      NONE
    reload
      ! Unloaded groups
      ! Loaded groups
    fetch all
      NONE
    list
      NONE
  `);
});

test("DeleteGroups rejects groups with members, and writes a tombstone for one that had members", () => {
  plays(`
    join a
      ! Rebalancing group
    delete g
      NON_EMPTY_GROUP
    +0
      ! Group started a new generation
      a <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:A
    delete g
      NON_EMPTY_GROUP
    sync a2 id=c-a gen=1 assign=c-a:x
      append 1: g gen=1 consumer/range leader=c-a [c-a 10000/60000 A="x"]
    done 1
      a2 <- NONE consumer/range "x"
    delete g
      NON_EMPTY_GROUP
    leave c-a
      ! Member left group
      ! Rebalancing group
      ! Group is empty
      append 2: g gen=2 consumer/null leader=null
      NONE NONE
    done 2
    delete g
      ! Deleted group
      append none: -g
      NONE
    delete g
      GROUP_ID_NOT_FOUND
  `);
});

test("tombstones are appended in batches of at most 500", () => {
  const script = new GroupScript();
  const offsets = Array.from({ length: 1001 }, (_, partition) => `t-${partition}=1`);
  script.play([`commit a ${offsets.join(" ")}`, "done 1"]);
  const appends = script.play(["delete g"]).filter((line) => line.startsWith("  append none"));
  expect(appends.map((line) => line.split(" ").length - 4)).toEqual([500, 500, 1]);
});

test("OffsetDelete accepts any partition of an empty group, and deletes the group with its last offset", () => {
  plays(`
    deleteOffsets t-0
      GROUP_ID_NOT_FOUND
    deleteOffsets t-0 group=
      INVALID_GROUP_ID
    commit a t-0=5 t-1=6
      append 1: t-0=5/ t-1=6/
    done 1
      a <- NONE NONE
    deleteOffsets t-0 t-9
      append none: -t-0
      NONE NONE NONE
    fetch all
      NONE
      t-1=6/
    deleteOffsets t-1
      ! Deleted group
      append none: -t-1
      NONE NONE
    list
      NONE
  `);
});

test("OffsetDelete on an active consumer group deletes only unsubscribed topics", () => {
  plays(`
    join a protocols=range:~t+u
      ! Rebalancing group
    join b protocols=range:~v
    +0
      ! Group started a new generation
      a <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:~t+u c-b:~v
      b <- NONE id=c-b gen=1 consumer/range leader=c-a
    sync a2 id=c-a gen=1 assign=c-a:x
      ! Group leader left members without an assignment
      append 1: g gen=1 consumer/range leader=c-a [c-a 10000/60000 ~t+u="x"] [c-b 10000/60000 ~v=""]
    sync b2 id=c-b gen=1
    done 1
      a2 <- NONE consumer/range "x"
      b2 <- NONE consumer/range ""
    commit a3 id=c-a gen=1 t-0=5 u-0=5 v-0=5 w-0=5
      append 2: t-0=5/ u-0=5/ v-0=5/ w-0=5/
    done 2
      a3 <- NONE NONE NONE NONE
    deleteOffsets t-0 w-0 v-0
      append none: -w-0
      NONE GROUP_SUBSCRIBED_TO_TOPIC NONE GROUP_SUBSCRIBED_TO_TOPIC
    fetch all
      NONE
      t-0=5/
      u-0=5/
      v-0=5/
    # also while it rebalances, when the last subscription counts
    join c protocols=range:~w
      ! Rebalancing group
    deleteOffsets t-0 w-0
      NONE GROUP_SUBSCRIBED_TO_TOPIC NONE
  `);
});

test("OffsetDelete treats an unreadable subscription as all topics; other protocol types have no subscription", () => {
  plays(`
    join a
      ! Rebalancing group
    +0
      ! Group started a new generation
      a <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:A
    deleteOffsets t-0
      NONE GROUP_SUBSCRIBED_TO_TOPIC
    join b group=h type=connect
      ! Rebalancing group
    deleteOffsets t-0 group=h
      NON_EMPTY_GROUP
  `);
});

test("offsets of deleted partitions are removed from every group, and so are groups left empty", () => {
  plays(`
    commit a group=g t-0=5 t-1=6
      append 1: t-0=5/ t-1=6/
    commit b group=h t-0=5
      append 2: t-0=5/
    done 1
      a <- NONE NONE
    done 2
      b <- NONE
    commit c group=h t-0=7
      append 3: t-0=7/
    partitionsDeleted t-0 u-0
      ! Deleted group
      append none: -t-0 -t-0
      ! Removed offsets of deleted partitions
    done 3
      c <- NONE
    list
      NONE
      g  Empty
    fetch all
      NONE
      t-1=6/
    fetch all group=h
      NONE
    partitionsDeleted t-0
  `);
});

test("the deleted partitions are iterated once, not once per group", () => {
  const script = new GroupScript();
  for (let group = 0; group < 50; group++) script.play([`commit a group=g${group} t-0=5 u-0=5`, `done ${group + 1}`]);
  let reads = 0;
  const partitions = Array.from({ length: 100 }, (_, partition) => ({
    get topic() {
      reads++;
      return partition === 0 ? "t" : "other";
    },
    partition,
  }));
  script.core.partitionsDeleted(partitions, script.now);
  expect(reads).toBe(100);
  expect(script.play(["fetch all group=g49"]).slice(-2)).toEqual(["  NONE", "  u-0=5/"]);
});

test("a recreated topic accepts commits while an old commit is still pending", () => {
  plays(`
    commit a t-0=5
      append 1: t-0=5/
    partitionsDeleted t-0
      ! Deleted group
      append none: -t-0
      ! Removed offsets of deleted partitions
    commit b t-0=1
      append 2: t-0=1/
    done 1
      a <- NONE
    fetch t-0
      NONE
      t-0=-1/
    done 2
      b <- NONE
    fetch t-0 stable
      NONE
      t-0=1/
    reload
      ! Unloaded groups
      ! Loaded groups
    fetch t-0
      NONE
      t-0=1/
  `);
});

test("a simple consumer's offsets expire by commit time, but not while a commit is pending", () => {
  plays(`
    commit a t-0=5 t-1=6
      append 1: t-0=5/ t-1=6/
    done 1
      a <- NONE NONE
    +60000
    commit b t-1=7
      append 2: t-1=7/
    done 2
      b <- NONE
    +39999
    expireOffsets
      0 gone
    commit c t-0=6
      append 3: t-0=6/
    +1
    expireOffsets
      0 gone
    done 3
      c <- NONE
    expireOffsets
      0 gone
    +60000
    expireOffsets
      ! Removed expired offsets
      append none: -t-1
      1 gone
    +40000
    expireOffsets
      ! Removed expired offsets
      ! Deleted group
      append none: -t-0
      1 gone
    list
      NONE
  `);
});

test("an empty group's offsets expire by the time it became empty, regardless of commit time", () => {
  plays(`
    join a
      ! Rebalancing group
    +0
      ! Group started a new generation
      a <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:A
    sync a2 id=c-a gen=1 assign=c-a:x
      append 1: g gen=1 consumer/range leader=c-a [c-a 10000/60000 A="x"]
    done 1
      a2 <- NONE consumer/range "x"
    commit a3 id=c-a gen=1 t-0=5
      append 2: t-0=5/
    done 2
      a3 <- NONE
    +5000
    leave c-a
      ! Member left group
      ! Rebalancing group
      ! Group is empty
      append 3: g gen=2 consumer/null leader=null
      NONE NONE
    done 3
    +99999
    expireOffsets
      0 gone
    +1
    expireOffsets
      ! Removed expired offsets
      ! Deleted group
      append none: -t-0 -g
      1 gone
    list
      NONE
  `);
});

test("an empty group's offsets expire by commit time if its record has no state timestamp", () => {
  const script = new GroupScript();
  const committed = { offset: 5, leaderEpoch: -1, metadata: "", commitWallMs: 950_000, expireWallMs: undefined };
  const group = {
    protocolType: "consumer",
    generation: 3,
    protocolName: null,
    leaderId: null,
    stateWallMs: undefined,
    members: [],
  };
  script.load([
    { groupId: "g", group, offsets: [{ topic: "t", partition: 0, committed, appendedOffset: 3 }], transactional: [] },
  ]);
  const text = dedent(`
    +49999
    expireOffsets
      0 gone
    +1
    expireOffsets
      ! Removed expired offsets
      ! Deleted group
      append none: -t-0 -g
      1 gone
  `);
  expect(script.play(text)).toEqual(text);
});

test("a stable consumer group's offsets expire only for unsubscribed topics", () => {
  plays(`
    join a protocols=range:~t session=600000
      ! Rebalancing group
    +0
      ! Group started a new generation
      a <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:~t
    sync a2 id=c-a gen=1 assign=c-a:x
      append 1: g gen=1 consumer/range leader=c-a [c-a 600000/60000 ~t="x"]
    done 1
      a2 <- NONE consumer/range "x"
    commit a3 id=c-a gen=1 t-0=5 u-0=5
      append 2: t-0=5/ u-0=5/
    done 2
      a3 <- NONE NONE
    +100000
    # joining
    join b protocols=range:~v session=600000
      ! Rebalancing group
    expireOffsets
      0 gone
    join a4 id=c-a protocols=range:~t session=600000
      ! Group started a new generation
      a4 <- NONE id=c-a gen=2 consumer/range leader=c-a members c-a:~t c-b:~v
      b <- NONE id=c-b gen=2 consumer/range leader=c-a
    # awaiting assignments
    expireOffsets
      0 gone
    sync a5 id=c-a gen=2 assign=c-a:x
      ! Group leader left members without an assignment
      append 3: g gen=2 consumer/range leader=c-a [c-a 600000/60000 ~t="x"] [c-b 600000/60000 ~v=""]
    done 3
      a5 <- NONE consumer/range "x"
    # stable
    expireOffsets
      ! Removed expired offsets
      append none: -u-0
      1 gone
    fetch all
      NONE
      t-0=5/
  `);
});

test("nothing expires in a stable group with unknown subscriptions or another protocol type", () => {
  plays(`
    join a session=600000
      ! Rebalancing group
    join b type=connect group=h session=600000
      ! Rebalancing group
    +0
      ! Group started a new generation
      a <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:A
      ! Group started a new generation
      b <- NONE id=c-b gen=1 connect/range leader=c-b members c-b:A
    sync a2 id=c-a gen=1 assign=c-a:x
      append 1: g gen=1 consumer/range leader=c-a [c-a 600000/60000 A="x"]
    sync b2 id=c-b gen=1 assign=c-b:x group=h
      append 2: h gen=1 connect/range leader=c-b [c-b 600000/60000 A="x"]
    done 1
      a2 <- NONE consumer/range "x"
    done 2
      b2 <- NONE connect/range "x"
    commit a3 id=c-a gen=1 t-0=5
      append 3: t-0=5/
    commit b3 id=c-b gen=1 t-0=5 group=h
      append 4: t-0=5/
    done 3
      a3 <- NONE
    done 4
      b3 <- NONE
    +200000
    expireOffsets
      0 gone
  `);
});

test("a client's retention time overrides the broker's, but not for subscribed topics", () => {
  plays(`
    commit a t-0=5 retention=500
      append 1: t-0=5/ expires=1000500
    commit b t-1=5 retention=200000
      append 2: t-1=5/ expires=1200000
    done 1
      a <- NONE
    done 2
      b <- NONE
    +499
    expireOffsets
      0 gone
    +1
    expireOffsets
      ! Removed expired offsets
      append none: -t-0
      1 gone
    +199499
    expireOffsets
      0 gone
    +1
    expireOffsets
      ! Removed expired offsets
      ! Deleted group
      append none: -t-1
      1 gone
    join c group=h protocols=range:~t session=600000
      ! Rebalancing group
    +0
      ! Group started a new generation
      c <- NONE id=c-c gen=1 consumer/range leader=c-c members c-c:~t
    sync c2 id=c-c gen=1 group=h
      ! Group leader left members without an assignment
      append 3: h gen=1 consumer/range leader=c-c [c-c 600000/60000 ~t=""]
    done 3
      c2 <- NONE consumer/range ""
    commit c3 id=c-c gen=1 group=h t-0=5 u-0=5 retention=500
      append 4: t-0=5/ expires=1200500 u-0=5/ expires=1200500
    done 4
      c3 <- NONE NONE
    +1000
    expireOffsets
      ! Removed expired offsets
      append none: -u-0
      1 gone
  `);
});

test("a wall clock step backward expires nothing; a step forward expires what is then due", () => {
  plays(`
    commit a t-0=5
      append 1: t-0=5/
    done 1
      a <- NONE
    wall -500000
    expireOffsets
      0 gone
    wall 599999
    expireOffsets
      0 gone
    wall 1
    expireOffsets
      ! Removed expired offsets
      ! Deleted group
      append none: -t-0
      1 gone
  `);
});

test("an empty group with pending members is kept", () => {
  plays(`
    join a known
      a <- MEMBER_ID_REQUIRED id=c-a
    expireOffsets
      0 gone
    join b id=c-a
      ! Rebalancing group
    +0
      ! Group started a new generation
      b <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:A
  `);
});

test("an empty group without offsets is deleted, with a tombstone only if it had a generation", () => {
  plays(`
    join a
      ! Rebalancing group
    +0
      ! Group started a new generation
      a <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:A
    leave c-a
      ! Member left group
      ! Rebalancing group
      ! Group is empty
      append 1: g gen=2 consumer/null leader=null
      NONE NONE
    done 1
    commit b group=h t-0=5
      append 2: t-0=5/
    done 2 NOT_ENOUGH_REPLICAS
      ! Failed to commit offsets
      b <- COORDINATOR_NOT_AVAILABLE
    expireOffsets
      ! Deleted group
      ! Deleted group
      append none: -g
      0 gone
    list
      NONE
  `);
});
