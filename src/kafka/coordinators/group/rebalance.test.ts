import { expect, test } from "vitest";
import type { GroupRules } from "./group-core.ts";
import { dedent, GroupScript } from "./testing/group-script.ts";

function plays(text: string, rules: Partial<GroupRules> = {}): void {
  expect(new GroupScript(rules).play(dedent(text))).toEqual(dedent(text));
}

test("without an initial delay the first generation starts at the next timer, not within the request", () => {
  plays(`
    join a
      ! Rebalancing group
    deadline
      in 0
    +0
      ! Group started a new generation
      a <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:A
    deadline
      in 10000
  `);
});

test("the initial delay is extended while new members arrive, up to the rebalance timeout", () => {
  plays(
    `
    join a rebalance=10000
      ! Rebalancing group
    deadline
      in 3000
    +2000
    join b rebalance=10000
    +1000
    deadline
      in 3000
    join c rebalance=10000
    +3000
    deadline
      in 3000
    # nobody came in the last round
    +3000
      ! Group started a new generation
      a <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:A c-b:A c-c:A
      b <- NONE id=c-b gen=1 consumer/range leader=c-a
      c <- NONE id=c-c gen=1 consumer/range leader=c-a
  `,
    { initialRebalanceDelayMs: 3000 },
  );
});

test("the initial delay ends at the rebalance timeout even if members keep arriving", () => {
  plays(
    `
    join a rebalance=7000
      ! Rebalancing group
    join b rebalance=7000
    +3000
    join c rebalance=7000
    deadline
      in 3000
    +3000
    deadline
      in 1000
    join d rebalance=7000
    +1000
      ! Group started a new generation
      a <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:A c-b:A c-c:A c-d:A
      b <- NONE id=c-b gen=1 consumer/range leader=c-a
      c <- NONE id=c-c gen=1 consumer/range leader=c-a
      d <- NONE id=c-d gen=1 consumer/range leader=c-a
  `,
    { initialRebalanceDelayMs: 3000 },
  );
});

test("an initial delay longer than the rebalance timeout is not extended", () => {
  plays(
    `
    join a rebalance=1000
      ! Rebalancing group
    join b rebalance=1000
    +3000
      ! Group started a new generation
      a <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:A c-b:A
      b <- NONE id=c-b gen=1 consumer/range leader=c-a
  `,
    { initialRebalanceDelayMs: 3000 },
  );
});

test("new members extend the initial delay only before the first generation", () => {
  plays(
    `
    join a
      ! Rebalancing group
    +3000
      ! Group started a new generation
      a <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:A
    leave c-a
      ! Member left group
      ! Rebalancing group
      ! Group is empty
      append 1: g gen=2 consumer/null leader=null
      NONE NONE
    done 1
    join b
      ! Rebalancing group
    join c
    # generation 1: only newcomers to a group of generation 0 count
    +3000
      ! Group started a new generation
      b <- NONE id=c-b gen=3 consumer/range leader=c-b members c-b:A c-c:A
      c <- NONE id=c-c gen=3 consumer/range leader=c-b
  `,
    { initialRebalanceDelayMs: 3000 },
  );
});

test("the join phase ends within the last member's request", () => {
  plays(`
    join a
      ! Rebalancing group
    +0
      ! Group started a new generation
      a <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:A
    join b
      ! Rebalancing group
    join a2 id=c-a protocols=range:A2
      ! Group started a new generation
      a2 <- NONE id=c-a gen=2 consumer/range leader=c-a members c-a:A2 c-b:A
      b <- NONE id=c-b gen=2 consumer/range leader=c-a
  `);
});

test("a member that misses the largest rebalance timeout is removed, and the next one that joined leads", () => {
  plays(`
    join a rebalance=20000 session=50000
      ! Rebalancing group
    join b rebalance=30000 session=50000
    +0
      ! Group started a new generation
      a <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:A c-b:A
      b <- NONE id=c-b gen=1 consumer/range leader=c-a
    join c rebalance=10000 session=50000
      ! Rebalancing group
    deadline
      in 30000
    +29999
    +1
      ! Removed failed group member
      ! Removed failed group member
      ! Group started a new generation
      c <- NONE id=c-c gen=2 consumer/range leader=c-c members c-c:A
  `);
});

test("if the leader does not rejoin, the first member that did leads", () => {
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
    join b2 id=c-b protocols=range:B2
      ! Rebalancing group
    join c2 id=c-c protocols=range:C2
    leave c-a
      ! Member left group
      ! Group started a new generation
      b2 <- NONE id=c-b gen=2 consumer/range leader=c-b members c-b:B2 c-c:C2
      c2 <- NONE id=c-c gen=2 consumer/range leader=c-b
      NONE NONE
  `);
});

test("a pending member delays the end of the join phase until it joins or times out", () => {
  plays(`
    join a
      ! Rebalancing group
    +0
      ! Group started a new generation
      a <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:A
    join b known
      b <- MEMBER_ID_REQUIRED id=c-b
    join a2 id=c-a protocols=range:A2
      ! Rebalancing group
    join b2 id=c-b
      ! Group started a new generation
      a2 <- NONE id=c-a gen=2 consumer/range leader=c-a members c-a:A2 c-b:A
      b2 <- NONE id=c-b gen=2 consumer/range leader=c-a
    join c known
      c <- MEMBER_ID_REQUIRED id=c-c
    join a3 id=c-a
      ! Rebalancing group
    join b3 id=c-b session=10000
    +9999
    +1
      ! Removed failed group member
      ! Group started a new generation
      a3 <- NONE id=c-a gen=3 consumer/range leader=c-a members c-a:A c-b:A
      b3 <- NONE id=c-b gen=3 consumer/range leader=c-a
  `);
});

test("a pending member that leaves is no longer waited for", () => {
  plays(`
    join a
      ! Rebalancing group
    +0
      ! Group started a new generation
      a <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:A
    join b known
      b <- MEMBER_ID_REQUIRED id=c-b
    join a2 id=c-a protocols=range:A2
      ! Rebalancing group
    leave c-b
      ! Group started a new generation
      a2 <- NONE id=c-a gen=2 consumer/range leader=c-a members c-a:A2
      NONE NONE
  `);
});

test("when the last member leaves, the group becomes Empty without waiting for its record", () => {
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
    describe
      NONE Empty consumer/
    done 1
    fetch all
      NONE
    list
      NONE
      g consumer Empty
  `);
});

test("a failure to store an empty group's record changes nothing", () => {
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
    done 1 NOT_ENOUGH_REPLICAS
      ! Failed to store group metadata
    describe
      NONE Empty consumer/
  `);
});

test("if all members leave during the initial delay, the generation is empty", () => {
  plays(`
    join a
      ! Rebalancing group
    leave c-a
      ! Member left group
      a <- UNKNOWN_MEMBER_ID id=
      NONE NONE
    +0
      ! Group is empty
      append 1: g gen=1 consumer/null leader=null
    describe
      NONE Empty consumer/
  `);
});

test("static members that do not rejoin are kept, and the join phase lasts until one rejoins or they time out", () => {
  plays(`
    join a instance=i session=100000 rebalance=20000
      ! Rebalancing group
    +0
      ! Group started a new generation
      a <- NONE id=i-a gen=1 consumer/range leader=i-a members i-a@i:A
    sync a2 id=i-a gen=1 assign=i-a:x
      append 1: g gen=1 consumer/range leader=i-a [i-a 100000/20000 A="x"]
    done 1
      a2 <- NONE consumer/range "x"
    join b session=100000 rebalance=20000
      ! Rebalancing group
    leave c-b
      ! Member left group
      b <- UNKNOWN_MEMBER_ID id=
      NONE NONE
    +20000
      ! No member rejoined the group; waiting for its static members
    deadline
      in 20000
    +20000
      ! No member rejoined the group; waiting for its static members
    +40000
      ! No member rejoined the group; waiting for its static members
    +20000
      ! Removed failed group member
      ! Group is empty
      append 2: g gen=2 consumer/null leader=null
  `);
});

test("a static member that did not rejoin is still in the next generation", () => {
  plays(`
    join a instance=i session=100000 rebalance=20000
      ! Rebalancing group
    +0
      ! Group started a new generation
      a <- NONE id=i-a gen=1 consumer/range leader=i-a members i-a@i:A
    sync a2 id=i-a gen=1 assign=i-a:x
      append 1: g gen=1 consumer/range leader=i-a [i-a 100000/20000 A="x"]
    done 1
      a2 <- NONE consumer/range "x"
    join b session=100000 rebalance=20000
      ! Rebalancing group
    +20000
      ! Group started a new generation
      b <- NONE id=c-b gen=2 consumer/range leader=c-b members i-a@i:A c-b:A
  `);
});

test("in CompletingRebalance, a member that sends no SyncGroup within the rebalance timeout is removed", () => {
  plays(`
    join a rebalance=20000 session=15000
      ! Rebalancing group
    join b rebalance=20000 session=15000
    +0
      ! Group started a new generation
      a <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:A c-b:A
      b <- NONE id=c-b gen=1 consumer/range leader=c-a
    sync b2 id=c-b gen=1
    +10000
    beat id=c-a gen=1
      NONE
    +9999
    +1
      ! Removing group members that did not send SyncGroup in time
      b2 <- REBALANCE_IN_PROGRESS
      ! Rebalancing group
    join b3 id=c-b
      ! Group started a new generation
      b3 <- NONE id=c-b gen=2 consumer/range leader=c-b members c-b:A
  `);
});

test("in Stable, a member that sends no SyncGroup within the rebalance timeout is removed too", () => {
  plays(`
    join a rebalance=20000 session=15000
      ! Rebalancing group
    join b rebalance=20000 session=15000
    +0
      ! Group started a new generation
      a <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:A c-b:A
      b <- NONE id=c-b gen=1 consumer/range leader=c-a
    sync a2 id=c-a gen=1 assign=c-a:x,c-b:y
      append 1: g gen=1 consumer/range leader=c-a [c-a 15000/20000 A="x"] [c-b 15000/20000 A="y"]
    done 1
      a2 <- NONE consumer/range "x"
    +10000
    beat id=c-a gen=1
      NONE
    beat id=c-b gen=1
      NONE
    +10000
      ! Removing group members that did not send SyncGroup in time
      ! Rebalancing group
  `);
});

test.each([0, -1, 100])("with a rebalance timeout of %i, a member has its session timeout to send SyncGroup", (ms) => {
  plays(`
    join a rebalance=${ms} session=30000
      ! Rebalancing group
    +0
      ! Group started a new generation
      a <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:A
    +29999
    sync a2 id=c-a gen=1 assign=c-a:x
      append 1: g gen=1 consumer/range leader=c-a [c-a 30000/${ms} A="x"]
    done 1
      a2 <- NONE consumer/range "x"
  `);
});

test("the sync deadline is cancelled once all members have sent SyncGroup", () => {
  plays(`
    join a rebalance=20000 session=100000
      ! Rebalancing group
    +0
      ! Group started a new generation
      a <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:A
    sync a2 id=c-a gen=1 assign=c-a:x
      append 1: g gen=1 consumer/range leader=c-a [c-a 100000/20000 A="x"]
    done 1
      a2 <- NONE consumer/range "x"
    deadline
      in 100000
    +20000
  `);
});

test("a rebalance timeout of 0 does not loop forever", () => {
  plays(`
    join a instance=i session=10000
      ! Rebalancing group
    +0
      ! Group started a new generation
      a <- NONE id=i-a gen=1 consumer/range leader=i-a members i-a@i:A
    sync a2 id=i-a gen=1 assign=i-a:x
      append 1: g gen=1 consumer/range leader=i-a [i-a 10000/60000 A="x"]
    done 1
      a2 <- NONE consumer/range "x"
    join a3 id=i-a instance=i session=10000 rebalance=0
      ! Rebalancing group
      ! Group started a new generation
      a3 <- NONE id=i-a gen=2 consumer/range leader=i-a members i-a@i:A
    sync a4 id=i-a gen=2 assign=i-a:x
      append 2: g gen=2 consumer/range leader=i-a [i-a 10000/0 A="x"]
    done 2
      a4 <- NONE consumer/range "x"
    join b rebalance=0
      ! Rebalancing group
    leave c-b
      ! Member left group
      b <- UNKNOWN_MEMBER_ID id=
      NONE NONE
    +0
      ! No member rejoined the group; waiting for its static members
    deadline
      in 1
    +1
      ! No member rejoined the group; waiting for its static members
    deadline
      in 1
    +10000
      ! No member rejoined the group; waiting for its static members
      ! Removed failed group member
      ! Group is empty
      append 3: g gen=3 consumer/null leader=null
  `);
});

test("a new member's JoinGroup waits five minutes at most", () => {
  plays(`
    join a rebalance=400000 session=1000000
      ! Rebalancing group
    +0
      ! Group started a new generation
      a <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:A
    join b session=6000 rebalance=400000
      ! Rebalancing group
    +299999
    +1
      ! Removed failed group member
      b <- UNKNOWN_MEMBER_ID id=
  `);
});

test("a waiting member needs no heartbeats, and its session restarts with the response", () => {
  plays(`
    join a session=6000 rebalance=20000
      ! Rebalancing group
    join b session=6000 rebalance=20000
    +0
      ! Group started a new generation
      a <- NONE id=c-a gen=1 consumer/range leader=c-a members c-a:A c-b:A
      b <- NONE id=c-b gen=1 consumer/range leader=c-a
    # b joins again and waits; a is busy but alive
    join b2 id=c-b protocols=range:B2 session=6000 rebalance=20000
      ! Rebalancing group
    beat id=c-a gen=1
      REBALANCE_IN_PROGRESS
    +6000
      ! Removed failed group member
      ! Group started a new generation
      b2 <- NONE id=c-b gen=2 consumer/range leader=c-b members c-b:B2
    +6000
      ! Removed failed group member
      ! Rebalancing group
      ! Group is empty
      append 1: g gen=3 consumer/null leader=null
    join c session=6000 rebalance=20000
      ! Rebalancing group
    +5999
      ! Group started a new generation
      c <- NONE id=c-c gen=4 consumer/range leader=c-c members c-c:A
    +1
  `);
});
