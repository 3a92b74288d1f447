import { expect, test } from "vitest";
import type { HandledBrokers } from "../znodes/handled-brokers.ts";
import type { LeaderAndIsr } from "../znodes/topic.ts";
import { ControllerContext, type LiveBroker } from "./context.ts";
import { afterRestarts } from "./restarts.ts";

/** Takes each broker's registration zxid. The partition state was written at zxid 100. */
function after(
  registered: Readonly<Record<number, number>>,
  leadership: Pick<LeaderAndIsr, "leader" | "isr">,
  self = 9,
  handled?: HandledBrokers,
): Partial<LeaderAndIsr> | undefined {
  const context = new ControllerContext();
  for (const [id, epoch] of Object.entries(registered))
    context.brokers.set(Number(id), { id: Number(id), epoch } as LiveBroker);
  const partition = context.addPartition("t", 0, { replicas: [1, 2, 3], adding: [], removing: [] });
  const found = afterRestarts(
    context,
    partition,
    { leadership: { ...leadership, leaderEpoch: 7, zkVersion: 4, controllerEpoch: 2 }, mzxid: 100 },
    self,
    { late: new Set(), handled },
  );
  return found && { leader: found.leader, leaderEpoch: found.leaderEpoch, isr: found.isr, zkVersion: found.zkVersion };
}

test("keeps the state if the leader registered before it, is gone or is -1", () => {
  expect(after({ 1: 10, 2: 20, 3: 30 }, { leader: 1, isr: [1, 2, 3] })).toBeUndefined();
  expect(after({ 1: 10, 2: 200, 3: 30 }, { leader: 1, isr: [1, 2, 3] })).toBeUndefined();
  expect(after({ 2: 200 }, { leader: 1, isr: [1, 2] })).toBeUndefined();
  expect(after({ 2: 200 }, { leader: -1, isr: [2] })).toBeUndefined();
});

test("replaces a restarted leader with an in-sync replica that stayed, preferably the controller", () => {
  expect(after({ 1: 200, 2: 20, 3: 30 }, { leader: 1, isr: [1, 3, 2] })).toEqual({
    leader: 2,
    leaderEpoch: 8,
    isr: [1, 3, 2],
    zkVersion: 4,
  });
  expect(after({ 1: 200, 2: 20, 3: 30 }, { leader: 1, isr: [1, 3, 2] }, 3)).toMatchObject({
    leader: 3,
    leaderEpoch: 8,
  });
  expect(after({ 1: 200, 2: 20, 3: 30 }, { leader: 1, isr: [1, 3] }, 2)).toMatchObject({ leader: 3, leaderEpoch: 8 });
});

test("restarted replicas leave the ISR if the controller's own replica is in it and stayed", () => {
  const state = { leader: 1, isr: [1, 3, 2] };
  expect(after({ 1: 200, 2: 20, 3: 30 }, state, 3)).toMatchObject({ leader: 3, isr: [3, 2] });
  expect(after({ 1: 10, 2: 200, 3: 30 }, state, 3)).toMatchObject({ leader: 1, leaderEpoch: 8, isr: [1, 3] });
  expect(after({ 1: 200, 2: 20, 3: 300 }, state, 3)).toMatchObject({ leader: 2, isr: [1, 3, 2] });
});

test("keeps a restarted leader in a new epoch if no in-sync replica stayed", () => {
  expect(after({ 1: 200, 2: 300 }, { leader: 1, isr: [1, 2] })).toEqual({
    leader: 1,
    leaderEpoch: 8,
    isr: [1, 2],
    zkVersion: 4,
  });
});

test("a registration that the state's controller never handled is a restart, although the state is newer", () => {
  const registered = { 1: 90, 2: 20, 3: 30 };
  const state = { leader: 1, isr: [1, 2] };
  const handled = (controllerEpoch: number, first: number): HandledBrokers => ({
    controllerEpoch,
    epochs: new Map([
      [1, first],
      [2, 20],
    ]),
  });
  expect(after(registered, state, 9, handled(2, 10))).toMatchObject({ leader: 2, leaderEpoch: 8 });
  expect(after(registered, state, 9, handled(3, 10))).toMatchObject({ leader: 2, leaderEpoch: 8 });
  expect(after(registered, state, 9, handled(2, 90))).toBeUndefined();
  // The state is from a later controller that keeps no record, such as Apache's.
  expect(after(registered, state, 9, handled(1, 10))).toBeUndefined();
});
