import { counted } from "../../lib/text/wording.ts";
import { ascending, grouped, listing } from "../elections.ts";
import type { Plan, Situation } from "../orders.ts";
import { refusal } from "../report.ts";
import { planMetadata } from "./metadata.ts";
import { isOutvoted } from "./source.ts";
import { planWaiting } from "./waiting.ts";

/** Decides what to do, without I/O. Throws ERR_RECOVER if the operator has to decide or supply something first. */
export function planRecovery(given: Situation): Plan {
  const situation = withLostHosts(given);
  const { reports } = situation;
  for (const role of ["broker", "member"] as const)
    for (const [id, same] of grouped(
      reports.flatMap((report) => report[role] ?? []),
      (one) => String(one.id),
    ))
      if (same.length > 1 && id !== "-1")
        throw refusal(`there are ${same.length} reports of ${role} ${id}. Give one for each server`);
  const clusterId = chooseCluster(situation);
  const live = reports.find((report) => report.live?.clusterId === clusterId)?.live;
  const hasStranger = reports.some(({ broker }) => (broker?.clusterId ?? clusterId) !== clusterId);
  const plan =
    live !== undefined && live.brokers.length > 0 && !hasStranger && !isOutvoted(reports, clusterId)
      ? planWaiting(situation, live)
      : planMetadata(situation, clusterId);
  const setAside = listing(
    'Some logs are set aside, and this command does not use them. Run "odradek set-aside list" on their servers',
    "log",
    reports.flatMap(({ broker }) => broker?.setAside.map((name) => `${name} on broker ${broker.id}`) ?? []),
  );
  return { ...plan, advice: [...plan.advice, ...setAside] };
}

function withLostHosts(situation: Situation): Situation {
  const { reports, lost, roster = [], hostOf } = situation;
  if (hostOf === undefined) return situation;
  const partitions = reports.flatMap(({ member, live }) => [
    ...(live?.stuck ?? []),
    ...(member?.histories.flatMap(({ clusters }) => clusters.flatMap((one) => one.partitions)) ?? []),
  ]);
  // Only the disk of the host's first broker may be lost.
  const isLeft = (id: number): boolean =>
    reports.some(
      ({ live, broker }) =>
        live?.brokers.includes(id) === true || (broker?.id === id && broker.clusterId !== undefined),
    );
  const known = [...roster, ...partitions.flatMap(({ replicas }) => replicas)];
  return {
    ...situation,
    lost: ascending([...lost, ...known.filter((id) => lost.includes(hostOf(id)) && !isLeft(id))]),
  };
}

/** Empty brokers that start with an empty ZooKeeper found a second cluster. */
function chooseCluster({ reports, clusterId: wanted }: Situation): string {
  const brokers = reports.flatMap(({ broker }) => (broker?.clusterId === undefined ? [] : broker));
  const clusters = Array.from(
    grouped(brokers, ({ clusterId = "" }) => clusterId),
    ([id, own]) => ({
      id,
      brokers: own.map((one) => one.id),
      logs: own.flatMap(({ logs }) => logs).filter(({ offset }) => offset > 0).length,
    }),
  );
  if (clusters.length === 0)
    throw refusal(
      "found no broker that has data. Check log.dirs, and that the disks are mounted. Add other servers' reports with " +
        "--with. If all disks are lost, set up a new cluster and run odradek restore",
    );
  const [only, ...others] = clusters.filter(({ id, logs }) =>
    wanted === undefined ? logs > 0 || clusters.length === 1 : id === wanted,
  );
  if (only !== undefined && others.length === 0) return only.id;
  const found = clusters.map(
    (one) => `${one.id} (broker ${one.brokers.join(", ")}; ${counted(one.logs, "log")} with records)`,
  );
  throw refusal(`the disks belong to cluster ${found.join(" and ")}. Name the one to keep with --cluster-id`);
}
