import { LOSS_EPOCH_STEP } from "../../../kafka/protocol/loss-epochs.ts";
import { assert, must } from "../../../lib/assert.ts";
import { counted, lineIf, someOf } from "../../../lib/text/wording.ts";
import { ascending, mostComplete, nameOf, rotated, withSpareBrokers } from "../elections.ts";
import type { Election, Gap, Order, Plan } from "../orders.ts";
import { refusal, type LiveReport, type Report, type StuckPartition } from "../report.ts";
import { compareWithBackup } from "./backup-records.ts";
import { gapEndsFor, gapSteps } from "./gaps.ts";
import { describeTruncations, type TruncatedPartition } from "./truncations.ts";
import { assertSafeElection } from "./invariants.ts";
import { recentRecovery, type Inventory } from "./inventory.ts";
import { refuseRegistered } from "./refusals.ts";
import { joinTexts, listing } from "./text.ts";

/** Plans for a running cluster, whose partitions may wait for replicas that will not return. */

/** Why a partition is not served. */
type Cause =
  /** A replica's broker is down but not given up, or it runs and does not respond. Nothing may be decided without it. */
  | "blocked"
  /** Every in-sync replica is lost. */
  | "needs-leader"
  /** An interrupted run has written the election, which only a new controller notices. */
  | "elected"
  /** An in-sync replica runs, but is under repair, which may wait for a lost one. */
  | "repairing";

export function planWaiting(inventory: Inventory, live: LiveReport): Plan {
  const { reports } = inventory;
  const lost = stillLost(inventory, live);
  const isUp = (id: number): boolean => live.brokers.includes(id);
  const withCause = (cause: Cause): StuckPartition[] => live.stuck.filter((one) => causeOf(one, live, lost) === cause);
  const blocked = withCause("blocked");
  const leaderless = withCause("needs-leader");
  const elected = withCause("elected");
  const repairing = withCause("repairing");
  const due = [...leaderless, ...elected, ...repairing];
  if (due.length === 0 && blocked.length > 0) throw refusal(blockedText(blocked, live, lost));

  const gapEndOf = gapEndsFor(inventory);
  const gapOf = (one: StuckPartition): Gap => {
    const ends = [...one.ends.map(({ offset }) => offset), one.gapEnd ?? 0];
    return { topic: one.topic, partition: one.partition, gapEnd: gapEndOf(one, ends) };
  };
  const elections = leaderless.map((one, turn) => ({ ...electionFor(inventory, live, one, turn), ...gapOf(one) }));
  const truncated = [
    ...leaderless.map((one, index) => newEndOf(one, must(elections[index], "election"))),
    ...elected.map((one) => newEndOf(one, { leader: must(one.isr[0], "elected broker"), replicas: one.replicas })),
  ];
  const hasLostReplica = ({ replicas }: StuckPartition): boolean => !replicas.every(isUp);
  const gaps = repairing
    .filter(hasLostReplica)
    .map(gapOf)
    .filter(({ gapEnd }) => gapEnd !== undefined);
  const accepted = acceptances(reports, new Set(due.filter(hasLostReplica).map(nameOf)));
  const repairers = ascending([...elected, ...repairing].filter(hasLostReplica).flatMap(({ isr }) => isr)).filter(isUp);
  const elsewhere = repairers.filter((id) => !reports.some(({ broker }) => broker?.id === id));
  const needsNewController = truncated.length > 0;
  const server = reports.findIndex(
    (report) => report.live?.clusterId === live.clusterId && report.broker?.clusterId !== undefined,
  );
  const leadersOf = (isWanted: (one: StuckPartition) => boolean): string[] =>
    leaderless.flatMap((one, index) => (isWanted(one) ? `${nameOf(one)} on broker ${elections[index]?.leader}` : []));
  const own = {
    steps: [
      ...listing(
        "Elect the most complete replica that is left",
        "partition",
        leadersOf((one) => one.ends.length > 0),
      ),
      ...listing(
        "Start partitions without any replica again, empty",
        "partition",
        leadersOf((one) => one.ends.length === 0),
      ),
      ...listing("Let repairs go on without the lost replicas", "partition", [
        ...new Set(accepted.flatMap(({ partitions }) => partitions)),
      ]),
      ...gapSteps(inventory, [...elections, ...gaps]),
      ...lineIf(
        needsNewController || gaps.length > 0,
        "Elect a new controller. Replaced znodes are kept in znodes.before-TIME.json in a log directory.",
      ),
    ],
    losses: [
      ...lostByRepairs(accepted),
      ...listing(
        "Those records are STILL ON THE DISKS of brokers that you call lost. Start them instead, if you can",
        "broker",
        needsNewController ? lost.filter((id) => inventory.survivors.some((one) => one.id === id)) : [],
      ),
    ],
    advice: [
      ...lineIf(blocked.length > 0, `${blockedText(blocked, live, lost)}.`),
      ...lineIf(elsewhere.length > 0, `Repairs wait on broker ${elsewhere.join(", ")}: run this command there too.`),
      ...lineIf(
        lost.length > 0,
        `If broker ${lost.join(", ")} has replicas, replace it with an empty one, or drain it.`,
      ),
    ],
  };
  const risks = { hasUnknown: accepted.length > 0, reusesOffsets: inventory.offsetGap === 0 };
  const backup = compareWithBackup(inventory, truncated);
  return {
    kind: due.length === 0 ? "nothing" : "partitions",
    summary:
      due.length === 0
        ? "Nothing to recover: ZooKeeper has a quorum, and every partition has a leader."
        : `Broker ${lost.join(", ")} is lost, and keeps ${counted(due.length, "partition")} from being served.`,
    ...joinTexts([describeTruncations(truncated, risks, backup), own]),
    orders: [
      ...(gaps.length > 0 ? [{ server, kind: "skip-offsets", gaps } as const] : []),
      ...accepted,
      ...(needsNewController ? [{ server, kind: "elect", elections } as const] : []),
    ],
  };
}

/** The command line of a recent recovery may be repeated, although the brokers that it gave up have been replaced. */
function stillLost(inventory: Inventory, live: LiveReport): number[] {
  const registered = inventory.lost.filter((id) => live.brokers.includes(id));
  refuseRegistered(registered.filter((id) => recentRecovery(inventory)?.givenUp[id] === undefined));
  return inventory.lost.filter((id) => !registered.includes(id));
}

function causeOf(partition: StuckPartition, live: LiveReport, lost: readonly number[]): Cause {
  const { replicas, isr, leader, ends } = partition;
  const isUp = (id: number): boolean => live.brokers.includes(id);
  if (lost.length === 0 || awaitedBy(partition, live, lost).length > 0) return "blocked";
  const hasSingleLiveIsr = isr.length === 1 && isr.every(isUp);
  if (leader < 0 && hasSingleLiveIsr) return "elected";
  const haveAllResponded = ends.length >= replicas.filter(isUp).length;
  if (!haveAllResponded) return "blocked";
  return isr.some(isUp) ? "repairing" : "needs-leader";
}

/** The replicas that are down, and that the operator has not given up. */
function awaitedBy({ replicas }: StuckPartition, live: LiveReport, lost: readonly number[]): number[] {
  return replicas.filter((id) => !live.brokers.includes(id) && !lost.includes(id));
}

function blockedText(blocked: readonly StuckPartition[], live: LiveReport, lost: readonly number[]): string {
  const problem = `${counted(blocked.length, "partition")} can't be served: ${someOf(blocked.map(nameOf))}.`;
  const awaited = ascending(blocked.flatMap((one) => awaitedBy(one, live, lost)));
  if (awaited.length === 0) return `${problem} Their brokers run, but do not serve them: run odradek doctor`;
  return (
    `${problem} Start broker ${awaited.join(", ")}. If it will never return with its data, run odradek recover with ` +
    `--lost ${ascending([...lost, ...awaited]).join()}`
  );
}

/** A partition without any replica left moves to running brokers, which `turn` spreads. */
function electionFor({ hostOf }: Inventory, live: LiveReport, stuck: StuckPartition, turn: number): Election {
  const { topic, partition, isr, ends } = stuck;
  assert(!isr.some((id) => live.brokers.includes(id)), "no election overrules a running in-sync replica");
  const best = mostComplete(ends);
  const replicas =
    best === undefined
      ? withSpareBrokers([], rotated(live.brokers, turn), stuck.replicas.length, hostOf)
      : stuck.replicas;
  const leader = best?.broker ?? must(replicas[0], "replica");
  const election = { topic, partition, replicas, leader, leaderEpoch: stuck.leaderEpoch + LOSS_EPOCH_STEP };
  assertSafeElection(election, ends);
  return election;
}

function newEndOf(
  { topic, partition, ends }: StuckPartition,
  { leader, replicas }: Pick<Election, "leader" | "replicas">,
): TruncatedPartition {
  const end = ends.find(({ broker }) => broker === leader);
  return { topic, partition, replicas, offset: end?.offset, transactions: end?.transactions };
}

type Acceptance = Order & { readonly kind: "accept-loss" };

/** For the damaged replicas of these partitions. Elsewhere the file would stay, and decide some later repair. */
export function acceptances(reports: readonly Report[], names: ReadonlySet<string>): Acceptance[] {
  return reports.flatMap(({ broker }, server) => {
    const damaged = broker?.logs.filter((log) => log.isDamaged) ?? [];
    const partitions = damaged.map(nameOf).filter((name) => names.has(name));
    return partitions.length === 0 ? [] : { server, kind: "accept-loss", partitions };
  });
}

export function lostByRepairs(orders: readonly Acceptance[]): string[] {
  const names = new Set(orders.flatMap(({ partitions }) => partitions));
  return listing("Any damaged or missing records that only the lost replicas could supply", "partition", [...names]);
}
