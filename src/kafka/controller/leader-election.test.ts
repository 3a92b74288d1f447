import { describe, expect, test } from "vitest";
import type { LeaderAndIsr, ReplicaAssignment } from "../znodes/topic.ts";
import { ControllerContext } from "./context.ts";
import { elections, type ElectionStrategy } from "./leader-election.ts";
import { registrationOf } from "./testing/cluster-model.ts";

interface Given {
  readonly replicas: readonly number[];
  readonly adding?: readonly number[];
  readonly removing?: readonly number[];
  readonly isr: readonly number[];
  readonly live: readonly number[];
  readonly shuttingDown?: readonly number[];
  readonly brokenDirs?: readonly number[];
  readonly uncleanAllowed?: boolean;
}

function elect(
  strategy: ElectionStrategy,
  given: Given,
): { leader: number | undefined; isr: readonly number[] | undefined; told: readonly number[] } {
  const context = new ControllerContext();
  for (const id of given.live) context.brokers.set(id, { ...registrationOf(id), epoch: id });
  for (const id of given.shuttingDown ?? []) context.shuttingDown.add(id);
  const assignment: ReplicaAssignment = {
    replicas: given.replicas,
    adding: given.adding ?? [],
    removing: given.removing ?? [],
  };
  const partition = context.addPartition("orders", 0, assignment);
  for (const id of given.brokenDirs ?? []) partition.offlineDirs.add(id);
  const current: LeaderAndIsr = {
    leader: given.isr[0] ?? -1,
    leaderEpoch: 4,
    isr: given.isr,
    zkVersion: 6,
    controllerEpoch: 1,
  };
  const { leadership, recipients } = elections[strategy](context, partition, current, given.uncleanAllowed ?? false);
  if (leadership !== undefined) expect(leadership).toMatchObject({ leaderEpoch: 5, zkVersion: 6 });
  return { leader: leadership?.leader, isr: leadership?.isr, told: recipients };
}

const nobody = { leader: undefined, isr: undefined };

describe("electing a leader", () => {
  test.each<
    [
      string,
      ElectionStrategy,
      Given,
      { leader: number | undefined; isr: readonly number[] | undefined; told: readonly number[] },
    ]
  >([
    [
      "the first assigned replica in sync and online",
      "offline",
      { replicas: [3, 1, 2], isr: [2, 1, 3], live: [1, 2] },
      { leader: 1, isr: [2, 1], told: [1, 2] },
    ],
    [
      "an in-sync replica rather than an out-of-sync first one",
      "offline",
      { replicas: [3, 1, 2], isr: [2], live: [1, 2, 3], uncleanAllowed: true },
      { leader: 2, isr: [2], told: [3, 1, 2] },
    ],
    ["no out-of-sync replica", "offline", { replicas: [1, 2], isr: [1], live: [2] }, { ...nobody, told: [2] }],
    [
      "an out-of-sync replica as the sole ISR member, if allowed",
      "offline",
      { replicas: [1, 2, 3], isr: [1], live: [2, 3], uncleanAllowed: true },
      { leader: 2, isr: [2], told: [2, 3] },
    ],
    [
      "no replica whose log directory has failed",
      "offline",
      { replicas: [1, 2], isr: [1, 2], live: [1, 2], brokenDirs: [1] },
      { leader: 2, isr: [2], told: [2] },
    ],
    [
      "no broker that is shutting down",
      "offline",
      { replicas: [1, 2], isr: [1, 2], live: [1, 2], shuttingDown: [1] },
      { leader: 2, isr: [2], told: [2] },
    ],
    [
      "no unclean leader while an unassigned in-sync replica is online",
      "offline",
      { replicas: [2], isr: [1], live: [1, 2], uncleanAllowed: true },
      { ...nobody, told: [2] },
    ],
    [
      "any online replica, on an administrator's request",
      "unclean",
      { replicas: [1, 2], isr: [1], live: [2] },
      { leader: 2, isr: [2], told: [2] },
    ],
    ["no leader if no replica is online", "unclean", { replicas: [1, 2], isr: [1], live: [] }, { ...nobody, told: [] }],
    [
      "the first replica, with the ISR unchanged",
      "preferred",
      { replicas: [1, 2], isr: [2, 1], live: [1, 2] },
      { leader: 1, isr: [2, 1], told: [1, 2] },
    ],
    [
      "not the first replica if it is out of sync",
      "preferred",
      { replicas: [1, 2], isr: [2], live: [1, 2] },
      { ...nobody, told: [1, 2] },
    ],
    [
      "not the first replica if it is offline",
      "preferred",
      { replicas: [1, 2], isr: [1, 2], live: [2] },
      { ...nobody, told: [1, 2] },
    ],
    [
      "a replica on a running broker, with stopping brokers removed from the ISR",
      "controlledShutdown",
      { replicas: [1, 2, 3], isr: [1, 2, 3], live: [1, 2, 3], shuttingDown: [1] },
      { leader: 2, isr: [2, 3], told: [1, 2, 3] },
    ],
    [
      "no leader if all in-sync replicas are shutting down",
      "controlledShutdown",
      { replicas: [1, 2], isr: [1], live: [1, 2], shuttingDown: [1] },
      { ...nobody, told: [1, 2] },
    ],
  ])("%s (%s)", (_title, strategy, given, expected) => {
    expect(elect(strategy, given)).toEqual(expected);
  });
});
