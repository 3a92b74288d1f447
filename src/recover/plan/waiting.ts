import { must } from "../../lib/assert.ts";
import { counted, someOf } from "../../lib/text/wording.ts";
import { ascending, filled, listing, mostComplete, nameOf, rotated } from "../elections.ts";
import type { Election, Order, Plan, Situation } from "../orders.ts";
import { refusal, type LiveReport, type Report, type StuckPartition } from "../report.ts";
import { describeCuts, type Cut } from "./cuts.ts";

/** Plans for a running cluster, whose partitions may wait for replicas that will not return. */
export function planWaiting({ reports, lost, hostOf }: Situation, live: LiveReport): Plan {
  const isUp = (id: number): boolean => live.brokers.includes(id);
  if (lost.some(isUp))
    throw refusal(
      `broker ${someOf(lost.filter(isUp))} is registered in ZooKeeper, so it is not lost. If it has only just failed, try again in a moment`,
    );
  const awaited = ({ replicas }: StuckPartition): number[] => replicas.filter((id) => !isUp(id) && !lost.includes(id));
  const isMute = ({ replicas, ends }: StuckPartition): boolean => ends.length < replicas.filter(isUp).length;
  // An interrupted run leaves this state, which only a new controller notices.
  const isPending = ({ leader, isr }: StuckPartition): boolean => leader < 0 && isr.length === 1 && isr.every(isUp);
  const isDue = (one: StuckPartition): boolean =>
    lost.length > 0 && awaited(one).length === 0 && (isPending(one) || !isMute(one));
  const due = live.stuck.filter(isDue);
  const left = live.stuck.filter((one) => !isDue(one));
  const missing = ascending(left.flatMap(awaited));
  const remedy =
    missing.length > 0
      ? `Start broker ${missing.join(", ")}. If it will never return with its data, run odradek recover with --lost ${ascending([...lost, ...missing]).join()}`
      : "Their brokers run, but do not serve them: run odradek doctor";
  const unavailable = `${counted(left.length, "partition")} can't be served: ${someOf(left.map(nameOf))}. ${remedy}`;
  if (due.length === 0 && left.length > 0) throw refusal(unavailable);

  const cuts: Cut[] = [];
  const elections = due
    .filter(({ isr }) => !isr.some(isUp))
    .map((one, index): Election => {
      const { topic, partition } = one;
      const best = mostComplete(one.ends);
      const replicas =
        best === undefined ? filled([], rotated(live.brokers, index), one.replicas.length, hostOf) : one.replicas;
      cuts.push({ topic, partition, offset: best?.offset, transactions: best?.transactions });
      return {
        topic,
        partition,
        replicas,
        leader: best?.broker ?? must(replicas[0], "replica"),
        leaderEpoch: one.leaderEpoch + 1,
      };
    });
  const repairs = due.filter(({ isr, replicas }) => isr.some(isUp) && !replicas.every(isUp));
  const accepted = acceptances(reports, new Set(due.filter(({ replicas }) => !replicas.every(isUp)).map(nameOf)));
  const acceptedNames = [...new Set(accepted.flatMap(({ partitions }) => partitions))];
  const elsewhere = ascending(repairs.flatMap(({ isr }) => isr)).filter(
    (id) => isUp(id) && !reports.some(({ broker }) => broker?.id === id),
  );
  const server = reports.findIndex(
    (report) => report.live?.clusterId === live.clusterId && report.broker?.clusterId !== undefined,
  );
  for (const { topic, partition, isr, ends } of due.filter(isPending))
    for (const end of ends) if (isr.includes(end.broker)) cuts.push({ topic, partition, ...end });
  const cut = describeCuts(cuts, accepted.length > 0);
  const elects = elections.length > 0 || due.some(isPending);
  return {
    kind: due.length === 0 ? "nothing" : "partitions",
    summary:
      due.length === 0
        ? "Nothing to recover: ZooKeeper has a quorum, and every partition has a leader."
        : `Broker ${lost.join(", ")} is lost, and keeps ${counted(due.length, "partition")} from being served.`,
    steps: [
      ...listing(
        "Elect the most complete replica that is left",
        "partition",
        elections.map((one) => `${nameOf(one)} on broker ${one.leader}`),
      ),
      ...listing("Let repairs go on without the lost replicas", "partition", acceptedNames),
      ...(elects
        ? ["Elect a new controller. Replaced znodes are kept in znodes.before-TIME.json in a log directory."]
        : []),
    ],
    losses: [...cut.losses, ...lostByRepairs(accepted)],
    advice: [
      ...cut.advice,
      ...(left.length > 0 ? [`${unavailable}.`] : []),
      ...(elsewhere.length > 0 ? [`Repairs wait on broker ${elsewhere.join(", ")}: run this command there too.`] : []),
      ...(lost.length > 0
        ? [`If broker ${lost.join(", ")} has replicas, replace it with an empty one, or drain it.`]
        : []),
    ],
    orders: [...accepted, ...(elects ? [{ server, kind: "elect", elections } as const] : [])],
  };
}

type Acceptance = Order & { readonly kind: "accept-loss" };

/** For the damaged replicas of these partitions. Elsewhere the file would stay, and decide some later repair. */
export function acceptances(reports: readonly Report[], names: ReadonlySet<string>): Acceptance[] {
  return reports.flatMap(({ broker }, server) => {
    const partitions = broker?.logs.filter((log) => log.isDamaged && names.has(nameOf(log))).map(nameOf) ?? [];
    return partitions.length === 0 ? [] : { server, kind: "accept-loss", partitions };
  });
}

export function lostByRepairs(orders: readonly Acceptance[]): string[] {
  const names = new Set(orders.flatMap(({ partitions }) => partitions));
  return listing("Any damaged or missing records that only the lost replicas could supply", "partition", [...names]);
}
