import { expect, test } from "vitest";
import type { GroupRules } from "./group-core.ts";
import { dedent, GroupScript } from "./testing/group-script.ts";

function plays(text: string, rules: Partial<GroupRules> = {}): void {
  expect(new GroupScript(rules).play(dedent(text))).toEqual(dedent(text));
}

test("validates SyncGroup in this order", () => {
  plays(`
    sync z id=c-a gen=1
      z <- UNKNOWN_MEMBER_ID
    join a protocols=range:A
      ! Rebalancing group
    join b instance=i
    sync z2 id= gen=1
      z2 <- UNKNOWN_MEMBER_ID
    +0
      ! Group started a new generation
      a <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:A i-b@i:A
      b <- NONE id=i-b gen=1 consumer/range leader=c-a
    sync z3 id=c-a gen=1 instance=j
      z3 <- UNKNOWN_MEMBER_ID
    sync z4 id=c-a gen=1 instance=i
      ! Fenced static member
      z4 <- FENCED_INSTANCE_ID
    sync z5 id=c-x gen=1
      z5 <- UNKNOWN_MEMBER_ID
    sync z6 id=c-a gen=0 type=connect
      z6 <- ILLEGAL_GENERATION
    sync z7 id=c-a gen=2
      z7 <- ILLEGAL_GENERATION
    sync z8 id=c-a gen=1 type=connect protocol=range
      z8 <- INCONSISTENT_GROUP_PROTOCOL
    sync z9 id=c-a gen=1 type=consumer protocol=sticky
      z9 <- INCONSISTENT_GROUP_PROTOCOL
    sync a2 id=c-a gen=1 type=consumer protocol=range
      ! Group leader left members without an assignment
      append 1: g gen=1 consumer/range leader=c-a [c-a 10000/60000 A=""] [i-b 10000/60000 A=""]
  `);
});

test("rejects SyncGroup during the join phase", () => {
  plays(`
    join a
      ! Rebalancing group
    +0
      ! Group started a new generation
      a <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:A
    join b
      ! Rebalancing group
    sync a2 id=c-a gen=1
      a2 <- REBALANCE_IN_PROGRESS
  `);
});

test("rejects SyncGroup for an empty group", () => {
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
    sync a2 id=c-a gen=2
      a2 <- UNKNOWN_MEMBER_ID
  `);
});

test("assignments are sent once stored, both to waiting members and to later ones", () => {
  plays(`
    join a
      ! Rebalancing group
    join b
    join c
    +0
      ! Group started a new generation
      a <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:A c-b:A c-c:A
      b <- NONE id=c-b gen=1 consumer/range leader=c-a
      c <- NONE id=c-c gen=1 consumer/range leader=c-a
    sync b2 id=c-b gen=1
    sync a2 id=c-a gen=1 assign=c-a:x,c-b:y,c-c:z,c-x:nobody
      append 1: g gen=1 consumer/range leader=c-a [c-a 10000/60000 A="x"] [c-b 10000/60000 A="y"] [c-c 10000/60000 A="z"]
    describe
      NONE CompletingRebalance consumer/
      c-a c /h 10000/60000 =""
      c-b c /h 10000/60000 =""
      c-c c /h 10000/60000 =""
    beat id=c-b gen=1
      NONE
    done 1
      a2 <- NONE consumer/range "x"
      b2 <- NONE consumer/range "y"
    sync c2 id=c-c gen=1
      c2 <- NONE consumer/range "z"
    describe
      NONE Stable consumer/range
      c-a c /h 10000/60000 A="x"
      c-b c /h 10000/60000 A="y"
      c-c c /h 10000/60000 A="z"
  `);
});

test("a member that the leader omits gets an empty assignment, not null", () => {
  plays(`
    join a
      ! Rebalancing group
    join b
    +0
      ! Group started a new generation
      a <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:A c-b:A
      b <- NONE id=c-b gen=1 consumer/range leader=c-a
    sync a2 id=c-a gen=1 assign=c-a:x
      ! Group leader left members without an assignment
      append 1: g gen=1 consumer/range leader=c-a [c-a 10000/60000 A="x"] [c-b 10000/60000 A=""]
    sync b2 id=c-b gen=1
    done 1
      a2 <- NONE consumer/range "x"
      b2 <- NONE consumer/range ""
  `);
});

test("if storing the assignments fails, all members get an error, none keeps one and the group rebalances", () => {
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
    sync b2 id=c-b gen=1
    done 1 NOT_LEADER_OR_FOLLOWER
      ! Failed to store group metadata
      a2 <- NOT_COORDINATOR
      b2 <- NOT_COORDINATOR
      ! Rebalancing group
    beat id=c-a gen=1
      REBALANCE_IN_PROGRESS
  `);
});

const failures = {
  UNKNOWN_TOPIC_OR_PARTITION: "COORDINATOR_NOT_AVAILABLE",
  NOT_ENOUGH_REPLICAS: "COORDINATOR_NOT_AVAILABLE",
  NOT_ENOUGH_REPLICAS_AFTER_APPEND: "COORDINATOR_NOT_AVAILABLE",
  NOT_LEADER_OR_FOLLOWER: "NOT_COORDINATOR",
  KAFKA_STORAGE_ERROR: "NOT_COORDINATOR",
  REQUEST_TIMED_OUT: "REBALANCE_IN_PROGRESS",
  MESSAGE_TOO_LARGE: "UNKNOWN_SERVER_ERROR",
  RECORD_LIST_TOO_LARGE: "UNKNOWN_SERVER_ERROR",
  INVALID_FETCH_SIZE: "UNKNOWN_SERVER_ERROR",
  CORRUPT_MESSAGE: "CORRUPT_MESSAGE",
};

test.each(Object.entries(failures))(
  "an append of assignments that fails with %s is reported as %s",
  (error, clientError) => {
    const script = new GroupScript();
    script.play(["join a", "+0", "sync a2 id=c-a gen=1"]);
    expect(script.play([`done 1 ${error}`])).toContain(`  a2 <- ${clientError}`);
  },
);

test("ignores an earlier generation's append, even when the next one is waiting for assignments", () => {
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
    leave c-b
      ! Member left group
      a2 <- REBALANCE_IN_PROGRESS
      ! Rebalancing group
      NONE NONE
    join a3 id=c-a
      ! Group started a new generation
      a3 <- NONE id=c-a gen=2 consumer/range leader=c-a members c-a:A
    sync a4 id=c-a gen=2 assign=c-a:z
      append 2: g gen=2 consumer/range leader=c-a [c-a 10000/60000 A="z"]
    done 1
    describe
      NONE CompletingRebalance consumer/
      c-a c /h 10000/60000 =""
    done 2
      a4 <- NONE consumer/range "z"
  `);
});

test("ignores an earlier generation's failed append too", () => {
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
    leave c-b
      ! Member left group
      a2 <- REBALANCE_IN_PROGRESS
      ! Rebalancing group
      NONE NONE
    join a3 id=c-a
      ! Group started a new generation
      a3 <- NONE id=c-a gen=2 consumer/range leader=c-a members c-a:A
    done 1 NOT_ENOUGH_REPLICAS
      ! Failed to store group metadata
    describe
      NONE CompletingRebalance consumer/
      c-a c /h 10000/60000 =""
  `);
});

test("a resent SyncGroup supersedes the waiting one, and the leader's assignments are stored once", () => {
  plays(`
    join a
      ! Rebalancing group
    +0
      ! Group started a new generation
      a <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:A
    sync a2 id=c-a gen=1 assign=c-a:x
      append 1: g gen=1 consumer/range leader=c-a [c-a 10000/60000 A="x"]
    sync a3 id=c-a gen=1 assign=c-a:y
      a2 <- superseded
    done 1
      a3 <- NONE consumer/range "x"
    describe
      NONE Stable consumer/range
      c-a c /h 10000/60000 A="x"
  `);
});

test("a member waiting for its assignment does not time out, and then gets a full session", () => {
  plays(`
    join a session=6000
      ! Rebalancing group
    join b session=6000
    +0
      ! Group started a new generation
      a <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:A c-b:A
      b <- NONE id=c-b gen=1 consumer/range leader=c-a
    sync b2 id=c-b gen=1
    +5000
    sync a2 id=c-a gen=1 assign=c-a:x,c-b:y
      append 1: g gen=1 consumer/range leader=c-a [c-a 6000/60000 A="x"] [c-b 6000/60000 A="y"]
    +6000
    done 1
      a2 <- NONE consumer/range "x"
      b2 <- NONE consumer/range "y"
    +5999
    +1
      ! Removed failed group member
      ! Rebalancing group
      ! Removed failed group member
      ! Group is empty
      append 2: g gen=2 consumer/null leader=null
  `);
});

test("a waiting member gets a full session after the assignments fail to be stored", () => {
  plays(`
    join a session=6000
      ! Rebalancing group
    +0
      ! Group started a new generation
      a <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:A
    sync a2 id=c-a gen=1 assign=c-a:x
      append 1: g gen=1 consumer/range leader=c-a [c-a 6000/60000 A="x"]
    +6000
    done 1 NOT_ENOUGH_REPLICAS
      ! Failed to store group metadata
      a2 <- COORDINATOR_NOT_AVAILABLE
      ! Rebalancing group
    deadline
      in 6000
    +5999
    +1
      ! Removed failed group member
      ! Group is empty
      append 2: g gen=2 consumer/null leader=null
  `);
});

test("a SyncGroup in a stable group restarts the session", () => {
  plays(`
    join a session=6000
      ! Rebalancing group
    +0
      ! Group started a new generation
      a <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:A
    sync a2 id=c-a gen=1 assign=c-a:x
      append 1: g gen=1 consumer/range leader=c-a [c-a 6000/60000 A="x"]
    done 1
      a2 <- NONE consumer/range "x"
    +5000
    sync a3 id=c-a gen=1
      a3 <- NONE consumer/range "x"
    +5000
    +1000
      ! Removed failed group member
      ! Rebalancing group
      ! Group is empty
      append 2: g gen=2 consumer/null leader=null
  `);
});

test("an assignment is copied out of the request", () => {
  const script = new GroupScript();
  script.play(["join a", "+0"]);
  const assignment = Buffer.from("x");
  script.core.sync(
    {
      groupId: "g",
      memberId: "c-a",
      instanceId: null,
      generation: 1,
      protocolType: null,
      protocolName: null,
      assignments: [{ memberId: "c-a", assignment }],
    },
    2,
    script.now,
  );
  assignment.write("y");
  script.core.effects.length = 0;
  script.core.appended(1, 0, 0, script.now);
  const synced = script.core.effects.find((effect) => effect.kind === "synced");
  expect(synced?.result.assignment.toString()).toBe("x");
});
