import { expect, test } from "vitest";
import type { GroupRules } from "./group-core.ts";
import { dedent, GroupScript } from "./testing/group-script.ts";

function plays(text: string, rules: Partial<GroupRules> = {}): void {
  expect(new GroupScript(rules).play(dedent(text))).toEqual(dedent(text));
}

test("a static member that restarts in a stable group keeps its position and assignment without a rebalance", () => {
  plays(`
    join a
      ! Rebalancing group
    join b instance=i
    join c
    +0
      ! Group started a new generation
      a <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:A i-b@i:A c-c:A
      b <- NONE id=i-b gen=1 consumer/range leader=c-a
      c <- NONE id=c-c gen=1 consumer/range leader=c-a
    sync a2 id=c-a gen=1 assign=c-a:x,i-b:y,c-c:z
      append 1: g gen=1 consumer/range leader=c-a [c-a 10000/60000 A="x"] [i-b 10000/60000 A="y"] [c-c 10000/60000 A="z"]
    sync b2 id=i-b gen=1
    sync c2 id=c-c gen=1
    done 1
      a2 <- NONE consumer/range "x"
      b2 <- NONE consumer/range "y"
      c2 <- NONE consumer/range "z"
    join d instance=i
      ! Replaced static member
      append 2: g gen=1 consumer/range leader=c-a [c-a 10000/60000 A="x"] [i-d 10000/60000 A="y"] [c-c 10000/60000 A="z"]
    describe
      NONE Stable consumer/range
      c-a c /h 10000/60000 A="x"
      i-d@i c /h 10000/60000 A="y"
      c-c c /h 10000/60000 A="z"
    # nothing is said before the log has it
    done 2
      d <- NONE id=i-d gen=1 consumer/range leader=c-a
    sync d2 id=i-d gen=1 instance=i
      d2 <- NONE consumer/range "y"
    beat id=c-a gen=1
      NONE
  `);
});

test("up to version 8 a restarted leader gets its old id as the leader id, so that it does not assign", () => {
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
    done 2
      b <- NONE id=i-b gen=1 consumer/range leader=i-a
    sync b2 id=i-b gen=1
      b2 <- NONE consumer/range "x"
    join b3 id=i-b instance=i
      ! Rebalancing group
      ! Group started a new generation
      b3 <- NONE id=i-b gen=2 consumer/range leader=i-b members i-b@i:A
  `);
});

test("from version 9 a restarted leader gets all members, to watch their topics, and skips the assignment", () => {
  plays(`
    join a instance=i
      ! Rebalancing group
    join b
    +0
      ! Group started a new generation
      a <- NONE id=i-a gen=1 consumer/range leader=i-a members i-a@i:A c-b:A
      b <- NONE id=c-b gen=1 consumer/range leader=i-a
    sync a2 id=i-a gen=1 assign=i-a:x,c-b:y
      append 1: g gen=1 consumer/range leader=i-a [i-a 10000/60000 A="x"] [c-b 10000/60000 A="y"]
    sync b2 id=c-b gen=1
    done 1
      a2 <- NONE consumer/range "x"
      b2 <- NONE consumer/range "y"
    join c instance=i skips
      ! Replaced static member
      append 2: g gen=1 consumer/range leader=i-c [i-c 10000/60000 A="x"] [c-b 10000/60000 A="y"]
    done 2
      c <- NONE id=i-c gen=1 consumer/range leader=i-c skips members i-c@i:A c-b:A
  `);
});

test("from version 9 a restarted follower gets the leader id and no skipAssignment", () => {
  plays(`
    join a
      ! Rebalancing group
    join b instance=i
    +0
      ! Group started a new generation
      a <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:A i-b@i:A
      b <- NONE id=i-b gen=1 consumer/range leader=c-a
    sync a2 id=c-a gen=1 assign=c-a:x,i-b:y
      append 1: g gen=1 consumer/range leader=c-a [c-a 10000/60000 A="x"] [i-b 10000/60000 A="y"]
    sync b2 id=i-b gen=1
    done 1
      a2 <- NONE consumer/range "x"
      b2 <- NONE consumer/range "y"
    join c instance=i skips
      ! Replaced static member
      append 2: g gen=1 consumer/range leader=c-a [c-a 10000/60000 A="x"] [i-c 10000/60000 A="y"]
    done 2
      c <- NONE id=i-c gen=1 consumer/range leader=c-a
  `);
});

test("the old id of a static member is fenced on every API", () => {
  plays(`
    join a
      ! Rebalancing group
    join b instance=i
    +0
      ! Group started a new generation
      a <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:A i-b@i:A
      b <- NONE id=i-b gen=1 consumer/range leader=c-a
    sync a2 id=c-a gen=1 assign=c-a:x,i-b:y
      append 1: g gen=1 consumer/range leader=c-a [c-a 10000/60000 A="x"] [i-b 10000/60000 A="y"]
    sync b2 id=i-b gen=1
    done 1
      a2 <- NONE consumer/range "x"
      b2 <- NONE consumer/range "y"
    join c instance=i
      ! Replaced static member
      append 2: g gen=1 consumer/range leader=c-a [c-a 10000/60000 A="x"] [i-c 10000/60000 A="y"]
    done 2
      c <- NONE id=i-c gen=1 consumer/range leader=c-a
    join b3 id=i-b instance=i
      ! Fenced static member
      b3 <- FENCED_INSTANCE_ID id=i-b
    sync b4 id=i-b gen=1 instance=i
      ! Fenced static member
      b4 <- FENCED_INSTANCE_ID
    beat id=i-b gen=1 instance=i
      ! Fenced static member
      FENCED_INSTANCE_ID
    commit b5 id=i-b gen=1 instance=i t-0=1
      ! Fenced static member
      b5 <- FENCED_INSTANCE_ID
    leave i-b@i
      ! Fenced static member
      NONE FENCED_INSTANCE_ID
    # without its instance the old id is nobody's
    beat id=i-b gen=1
      UNKNOWN_MEMBER_ID
  `);
});

test("if storing the new id fails, the protocols, timeouts, ids and leader are restored", () => {
  plays(`
    join a instance=i protocols=x:A,y:A session=10000 rebalance=20000
      ! Rebalancing group
    join b protocols=x:B,y:B
    +0
      ! Group started a new generation
      a <- NONE id=i-a gen=1 consumer/x leader=i-a members i-a@i:A c-b:B
      b <- NONE id=c-b gen=1 consumer/x leader=i-a
    sync a2 id=i-a gen=1 assign=i-a:x,c-b:y
      append 1: g gen=1 consumer/x leader=i-a [i-a 10000/20000 A="x"] [c-b 10000/60000 B="y"]
    sync b2 id=c-b gen=1
    done 1
      a2 <- NONE consumer/x "x"
      b2 <- NONE consumer/x "y"
    join c instance=i protocols=x:C session=50000 rebalance=90000
      ! Replaced static member
      append 2: g gen=1 consumer/x leader=i-c [i-c 50000/90000 C="x"] [c-b 10000/60000 B="y"]
    done 2 REQUEST_TIMED_OUT
      ! Failed to store group metadata
      c <- REBALANCE_IN_PROGRESS id= gen=1 leader=i-a
    describe
      NONE Stable consumer/x
      i-a@i c /h 10000/20000 A="x"
      c-b c /h 10000/60000 B="y"
    beat id=i-a gen=1 instance=i
      NONE
    # y is still what both have
    join d protocols=y:D
      ! Rebalancing group
  `);
});

test("a static member's restart starts a rebalance if it changes the selected protocol", () => {
  plays(`
    join a instance=i protocols=x:A,y:A
      ! Rebalancing group
    +0
      ! Group started a new generation
      a <- NONE id=i-a gen=1 consumer/x leader=i-a members i-a@i:A
    sync a2 id=i-a gen=1 assign=i-a:x
      append 1: g gen=1 consumer/x leader=i-a [i-a 10000/60000 A="x"]
    done 1
      a2 <- NONE consumer/x "x"
    join b instance=i protocols=y:B,x:B
      ! Replaced static member
      ! Rebalancing group
      ! Group started a new generation
      b <- NONE id=i-b gen=2 consumer/y leader=i-b members i-b@i:B
  `);
});

test("a static member's restart in CompletingRebalance starts a rebalance and fences the old SyncGroup", () => {
  plays(`
    join a
      ! Rebalancing group
    join b instance=i
    +0
      ! Group started a new generation
      a <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:A i-b@i:A
      b <- NONE id=i-b gen=1 consumer/range leader=c-a
    sync b2 id=i-b gen=1
    join c instance=i
      ! Replaced static member
      b2 <- FENCED_INSTANCE_ID
      ! Rebalancing group
    join a2 id=c-a
      ! Group started a new generation
      a2 <- NONE id=c-a gen=2 consumer/range leader=c-a members c-a:A i-c@i:A
      c <- NONE id=i-c gen=2 consumer/range leader=c-a
  `);
});

test("a static member that restarts in the join phase waits with the others, and the old JoinGroup is fenced", () => {
  plays(`
    join a instance=i
      ! Rebalancing group
    join b instance=i
      ! Replaced static member
      a <- FENCED_INSTANCE_ID id=i-a
    join c
    +0
      ! Group started a new generation
      b <- NONE id=i-b gen=1 consumer/range leader=i-b members i-b@i:A c-c:A
      c <- NONE id=c-c gen=1 consumer/range leader=i-b
    join a2 id=i-a instance=i
      ! Fenced static member
      a2 <- FENCED_INSTANCE_ID id=i-a
  `);
});

test("a static member with a new instance id joins as a new member", () => {
  plays(`
    join a instance=i
      ! Rebalancing group
    join b instance=j
    +0
      ! Group started a new generation
      a <- NONE id=i-a gen=1 consumer/range leader=i-a members i-a@i:A j-b@j:A
      b <- NONE id=j-b gen=1 consumer/range leader=i-a
    describe
      NONE CompletingRebalance consumer/
      i-a@i c /h 10000/60000 =""
      j-b@j c /h 10000/60000 =""
  `);
});

test("rejects an unknown instance id, and an instance id with another member's id", () => {
  plays(`
    join a instance=i
      ! Rebalancing group
    join b
    +0
      ! Group started a new generation
      a <- NONE id=i-a gen=1 consumer/range leader=i-a members i-a@i:A c-b:A
      b <- NONE id=c-b gen=1 consumer/range leader=i-a
    join c id=c-b instance=j
      c <- UNKNOWN_MEMBER_ID id=c-b
    join d id=c-b instance=i
      ! Fenced static member
      d <- FENCED_INSTANCE_ID id=c-b
    join e id=c-x
      e <- UNKNOWN_MEMBER_ID id=c-x
  `);
});

test("a rebalance that starts while the new id is being stored takes over the waiting JoinGroup", () => {
  plays(`
    join a
      ! Rebalancing group
    join b instance=i
    +0
      ! Group started a new generation
      a <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:A i-b@i:A
      b <- NONE id=i-b gen=1 consumer/range leader=c-a
    sync a2 id=c-a gen=1 assign=c-a:x,i-b:y
      append 1: g gen=1 consumer/range leader=c-a [c-a 10000/60000 A="x"] [i-b 10000/60000 A="y"]
    sync b2 id=i-b gen=1
    done 1
      a2 <- NONE consumer/range "x"
      b2 <- NONE consumer/range "y"
    join c instance=i
      ! Replaced static member
      append 2: g gen=1 consumer/range leader=c-a [c-a 10000/60000 A="x"] [i-c 10000/60000 A="y"]
    join a3 id=c-a
      ! Rebalancing group
      ! Group started a new generation
      a3 <- NONE id=c-a gen=2 consumer/range leader=c-a members c-a:A i-c@i:A
      c <- NONE id=i-c gen=2 consumer/range leader=c-a
    done 2 NOT_ENOUGH_REPLICAS
      ! Failed to store group metadata
    describe
      NONE CompletingRebalance consumer/
      c-a c /h 10000/60000 =""
      i-c@i c /h 10000/60000 =""
  `);
});

test("a rebalance that outlasts the new id's append responds to the JoinGroup, whatever the append's outcome", () => {
  plays(`
    join a
      ! Rebalancing group
    join b instance=i
    +0
      ! Group started a new generation
      a <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:A i-b@i:A
      b <- NONE id=i-b gen=1 consumer/range leader=c-a
    sync a2 id=c-a gen=1 assign=c-a:x,i-b:y
      append 1: g gen=1 consumer/range leader=c-a [c-a 10000/60000 A="x"] [i-b 10000/60000 A="y"]
    sync b2 id=i-b gen=1
    done 1
      a2 <- NONE consumer/range "x"
      b2 <- NONE consumer/range "y"
    join c instance=i
      ! Replaced static member
      append 2: g gen=1 consumer/range leader=c-a [c-a 10000/60000 A="x"] [i-c 10000/60000 A="y"]
    join d
      ! Rebalancing group
    done 2 NOT_ENOUGH_REPLICAS
      ! Failed to store group metadata
    join a3 id=c-a
      ! Group started a new generation
      a3 <- NONE id=c-a gen=2 consumer/range leader=c-a members c-a:A i-c@i:A c-d:A
      c <- NONE id=i-c gen=2 consumer/range leader=c-a
      d <- NONE id=c-d gen=2 consumer/range leader=c-a
    beat id=i-c gen=2 instance=i
      NONE
  `);
});

test("a second restart before the first is stored fences the first and waits for its own append", () => {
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
    join c instance=i
      ! Replaced static member
      b <- FENCED_INSTANCE_ID id=i-b
      append 3: g gen=1 consumer/range leader=i-c [i-c 10000/60000 A="x"]
    done 2
    done 3
      c <- NONE id=i-c gen=1 consumer/range leader=i-b
    beat id=i-c gen=1 instance=i
      NONE
  `);
});

test("a static member removed while its new id is being stored gets one response", () => {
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
    leave @i
      ! Member left group
      b <- UNKNOWN_MEMBER_ID id=
      ! Rebalancing group
      ! Group is empty
      append 3: g gen=2 consumer/null leader=null
      NONE NONE
    done 2
  `);
});

test("a restarted member does not time out while waiting, and gets a full session after the response", () => {
  plays(`
    join a instance=i session=6000
      ! Rebalancing group
    +0
      ! Group started a new generation
      a <- NONE id=i-a gen=1 consumer/range leader=i-a members i-a@i:A
    sync a2 id=i-a gen=1 assign=i-a:x
      append 1: g gen=1 consumer/range leader=i-a [i-a 6000/60000 A="x"]
    done 1
      a2 <- NONE consumer/range "x"
    join b instance=i session=6000
      ! Replaced static member
      append 2: g gen=1 consumer/range leader=i-b [i-b 6000/60000 A="x"]
    +6000
    done 2
      b <- NONE id=i-b gen=1 consumer/range leader=i-a
    +5999
    +1
      ! Removed failed group member
      ! Rebalancing group
      ! Group is empty
      append 3: g gen=2 consumer/null leader=null
  `);
});
