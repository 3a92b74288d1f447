import { expect, test } from "vitest";
import { costOfStopping } from "./stop-safety.ts";

/** Node 3 of four asks. The first three are members. */
function cost({
  down = [0],
  unreachable = [0],
  stopping = [3],
  apartMs = 100,
  replicas = [1, 2, 3],
  isr = [1, 2, 3],
  minIsr = 2,
  members = [1, 2, 3],
}) {
  const facts = {
    members: members.map((id) => ({
      id,
      state: { kind: [...down, ...unreachable].includes(id) ? "down" : "serving" },
    })),
    brokers: [1, 2, 3, 4].map((id) => ({
      id,
      registered: !down.includes(id),
      advertised: [...down, ...unreachable].includes(id) ? undefined : {},
    })),
    topics: [
      { name: "t", minInsyncReplicas: minIsr, partitions: [{ index: 0, leader: 3, replicas, isr, adding: [] }] },
    ],
  };
  return costOfStopping(
    facts as never,
    3,
    stopping.map((id, at) => ({ id, atMs: at * apartMs })),
  );
}

test.for([
  ["another member is down", { down: [1] }, "quorum"],
  ["another member was asked first", { stopping: [1, 3] }, "quorum"],
  [
    "all that run are stopping, but for separate requests",
    { down: [1, 4], stopping: [2, 3], apartMs: 60_000 },
    "quorum",
  ],
  ["it cannot reach the others, which still run", { unreachable: [1, 2, 4] }, "quorum"],
  ["another member is down, and its own was slow to respond", { down: [1], unreachable: [3] }, "quorum"],
  ["a replica has not caught up", { isr: [2, 3] }, "t-0 would have fewer"],
  ["a dead broker is still in the ISR", { down: [4], replicas: [2, 3, 4], isr: [2, 3, 4] }, "t-0"],
  ["it is the last in-sync replica", { minIsr: 1, isr: [3] }, "t-0"],
] as const)("a node waits if %s", ([, state, reason]) => {
  expect(cost(state as never)).toContain(reason);
});

test.for([
  ["all is well", {}],
  ["another member was asked later", { stopping: [3, 1] }],
  ["all that run are stopping", { down: [1], stopping: [2, 4, 3] }],
  ["it is not in sync itself", { isr: [1] }],
  ["a partition has no other replica", { replicas: [3], isr: [3] }],
  ["a partition needs all its replicas", { minIsr: 3 }],
  ["it is the only member", { members: [3] }],
] as const)("a node stops if %s", ([, state]) => {
  expect(cost(state as never)).toBeUndefined();
});
