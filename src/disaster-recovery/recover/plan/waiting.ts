import type { LossOrder } from "../../../kafka/znodes/loss-orders.ts";
import { assert, must } from "../../../lib/assert.ts";
import { counted, lineIf, someOf } from "../../../lib/text/wording.ts";
import { mostComplete, nameOf, rotated, withSpareBrokers } from "../elections.ts";
import type { Consents, Election, Plan, Situation } from "../orders.ts";
import { refusal, type LiveReport, type StuckPartition } from "../report.ts";
import { compareWithBackup } from "./backup-records.ts";
import { assertSafeElection } from "./invariants.ts";
import { consentTo, recordOf, skipsFor, skipSteps, type Skip } from "./losses.ts";
import { refuseRegistered } from "./refusals.ts";
import { joinTexts, listing } from "./text.ts";
import { describeTruncations, lostByRepairs, type TruncatedPartition } from "./truncations.ts";
import { causeOf, obstacles, spareBrokers, type Cause } from "./unserved.ts";

/** Plans for a running cluster, whose partitions may wait for replicas or logs that will not return. It needs no server's files. */

/** How long the partitions may take to be served, unless the operator says otherwise. */
const TIMEOUT_MS = 120_000;

export type RunningSituation = Omit<Situation, "reports">;

export interface WaitingPlan extends Omit<Plan, "orders"> {
  /** Undefined if no partition needs one. */
  readonly consents: Consents | undefined;
}

interface Outcome {
  readonly stuck: StuckPartition;
  readonly cause: Cause;
  readonly election: Pick<Election, "leader" | "replicas"> | undefined;
  /** The replica that goes on. Undefined if none has told its end. */
  readonly best: StuckPartition["ends"][number] | undefined;
  readonly skip: Skip | undefined;
}

/** Throws ERR_RECOVER if partitions are not served, and no consent helps any of them. */
export function planWaiting(situation: RunningSituation, live: LiveReport): WaitingPlan {
  const { lost, timeoutMs = TIMEOUT_MS } = situation;
  refuseRegistered(lost.filter((id) => live.brokers.includes(id)));
  const stuck = wantedPartitions(situation, live);
  const withCause = (...causes: Cause[]): StuckPartition[] =>
    stuck.filter((partition) => causes.includes(causeOf(partition, live, lost)));
  const due = withCause("needs-leader", "elected", "needs-consent");
  const remaining = obstacles(stuck, live, lost);
  if (due.length === 0 && remaining.length > 0) throw refusal(remaining.join(". "));

  const skipOf = skipsFor(situation, [live.groupOffsets], live.fastestRate);
  const outcomes = due.map((partition, turn): Outcome => {
    const cause = causeOf(partition, live, lost);
    const election = cause === "needs-consent" ? undefined : electionFor(situation, live, partition, turn);
    const best = election
      ? partition.ends.find(({ broker }) => broker === election.leader)
      : mostComplete(partition.ends);
    return { stuck: partition, cause, election, best, skip: skipOf({ ...partition, logs: partition.ends }) };
  });
  const returning = withCause("returning").map(nameOf);
  const advice = [
    ...listing(
      "Some partitions wait only for a repair or an election. If that lasts, run odradek doctor",
      "partition",
      returning,
    ),
    ...lineIf(lost.length > 0, `If broker ${lost.join(", ")} has replicas, replace it with an empty one, or drain it.`),
  ];
  const losses = outcomes.map((outcome) => orderOf(outcome, situation.wallMs));
  return {
    kind: due.length === 0 ? "nothing" : "partitions",
    summary: summaryOf(situation, due.length, returning.length),
    ...joinTexts([describe(situation, live, outcomes), { advice }]),
    remaining,
    consents: due.length === 0 ? undefined : { losses, timeoutMs },
  };
}

function wantedPartitions({ topics }: RunningSituation, live: LiveReport): readonly StuckPartition[] {
  if (topics === undefined) return live.stuck;
  const existing = new Set(live.topics);
  const unknown = topics.filter((name) => !existing.has(name));
  if (unknown.length > 0) throw refusal(`the cluster has no topic ${someOf(unknown)}. Check --topic`);
  return live.stuck.filter(({ topic }) => topics.includes(topic));
}

/** A partition without any replica left moves to running brokers, which `turn` spreads. */
function electionFor(
  { hostOf, lost }: RunningSituation,
  live: LiveReport,
  stuck: StuckPartition,
  turn: number,
): Pick<Election, "leader" | "replicas"> {
  const { isr, ends } = stuck;
  if (causeOf(stuck, live, lost) === "elected")
    return { leader: must(isr[0], "elected broker"), replicas: stuck.replicas };
  assert(!isr.some((id) => live.brokers.includes(id)), "no election overrules a running in-sync replica");
  const survivor = mostComplete(ends)?.broker ?? stuck.awaitingConsent?.[0];
  const replicas =
    survivor === undefined
      ? withSpareBrokers([], rotated(spareBrokers(live), turn), stuck.replicas.length, hostOf)
      : stuck.replicas;
  const election = { replicas, leader: survivor ?? must(replicas[0], "replica") };
  assertSafeElection({ ...stuck, ...election }, ends);
  return election;
}

function orderOf({ stuck, election, skip }: Outcome, timeMs: number): LossOrder {
  const { topic, partition, leaderEpoch: afterEpoch } = stuck;
  const pending = consentTo(skip, { timeMs, afterEpoch, abortsTransactions: true });
  return { topic, partition, record: { last: recordOf(stuck).last, pending }, election };
}

function summaryOf({ lost, topics }: RunningSituation, due: number, returning: number): string {
  const partitions = counted(due, "partition");
  if (due > 0 && lost.length > 0)
    return `Broker ${lost.join(", ")} is lost, and keeps ${partitions} from being served.`;
  if (due > 0) return `Records are missing, which keeps ${partitions} from being served.`;
  if (returning > 0) return "Nothing to recover: no partition waits for consent to a loss.";
  if (topics !== undefined) return `Nothing to recover: every partition of ${someOf(topics)} has a leader.`;
  return "Nothing to recover: every partition has a leader.";
}

function describe(
  situation: RunningSituation,
  { apacheBrokers = [] }: LiveReport,
  outcomes: readonly Outcome[],
): ReturnType<typeof joinTexts> {
  const hasNoLog = ({ best, election, stuck }: Outcome): boolean =>
    best === undefined ? election !== undefined && !stuck.replicas.includes(election.leader) : best.isBlank === true;
  const truncated = outcomes.flatMap((outcome): TruncatedPartition | [] => {
    const { stuck, election, best } = outcome;
    const at = { topic: stuck.topic, partition: stuck.partition, replicas: (election ?? stuck).replicas };
    if (hasNoLog(outcome)) return { ...at, offset: undefined };
    if (best === undefined) return [];
    return { ...at, offset: best.offset, transactions: election && best.transactions };
  });
  const leadersOf = (chosen: readonly Outcome[]): string[] =>
    chosen.flatMap(({ stuck, election }) => (election ? `${nameOf(stuck)} on broker ${election.leader}` : []));
  const repairs = outcomes.filter(({ election }) => election === undefined);
  const namesOf = (chosen: readonly Outcome[]): string[] => chosen.map(({ stuck }) => nameOf(stuck));
  const withLog = (chosen: readonly Outcome[]): Outcome[] => chosen.filter((outcome) => !hasNoLog(outcome));
  const isApaches = ({ election, best }: Outcome): boolean =>
    apacheBrokers.includes(election?.leader ?? best?.broker ?? -1);
  const steps = [
    ...listing("Elect the most complete replica that is left", "partition", leadersOf(withLog(outcomes))),
    ...listing("Start partitions without any replica again, empty", "partition", [
      ...leadersOf(outcomes.filter(hasNoLog)),
      ...namesOf(repairs.filter(hasNoLog)),
    ]),
    ...listing("Let repairs go on without the missing records", "partition", namesOf(withLog(repairs))),
    ...skipSteps(outcomes.filter((outcome) => !isApaches(outcome)).flatMap(({ skip }) => skip ?? [])),
    ...listing(
      "Use offsets again, because Apache's brokers skip none",
      "partition",
      namesOf(outcomes.filter(isApaches)),
    ),
    ...lineIf(repairs.length < outcomes.length, "Elect a new controller."),
  ];
  const risks = {
    hasUnknown: repairs.length > 0,
    reusesOffsets: situation.offsetGap === 0 || outcomes.some(isApaches),
  };
  return joinTexts([
    describeTruncations(truncated, risks, compareWithBackup(situation, truncated)),
    { steps, losses: lostByRepairs(namesOf(withLog(repairs))) },
  ]);
}
