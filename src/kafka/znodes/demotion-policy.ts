import type { HealthReport } from "./health.ts";

/** Broker `from` gets no answer from broker `to`. */
export interface CutLink {
  readonly from: number;
  readonly to: number;
}

/** A report about an earlier registration of a broker says nothing about its present one. */
export function cutLinks(reports: readonly HealthReport[]): CutLink[] {
  return reports.flatMap(({ id: from, unreachable }) =>
    unreachable
      .filter((peer) => reports.some(({ id, epoch }) => id === peer.id && epoch === peer.epoch))
      .map(({ id: to }) => ({ from, to })),
  );
}

/**
 * The brokers that should give up their roles, by ascending id. Every broker, and the doctor, derives them from the same
 * reports. A fault that most brokers have demotes nobody.
 */
export function brokersToDemote(reports: readonly HealthReport[]): number[] {
  const troubled = reports.filter(({ disk }) => disk !== "ok");
  const failing = troubled.filter(({ disk }) => disk !== "slow");
  // One slow operation elsewhere must not bring a hung disk back into the ISRs.
  const forDisks = failing
    .filter(({ isDemoted }) => 2 * (isDemoted ? failing : troubled).length <= reports.length)
    .map(({ id }) => id);
  const demoted = [...forDisks];
  for (let links = cutLinks(reports); ;) {
    links = links.filter(({ from, to }) => !demoted.includes(from) && !demoted.includes(to));
    const suspect = chiefSuspect(reports, links);
    if (suspect === undefined) break;
    demoted.push(suspect);
  }
  // Only a majority that can reach each other shows at which end of a link the fault is.
  return (2 * demoted.length < reports.length ? demoted : forDisks).toSorted((a, b) => a - b);
}

/**
 * The broker that is cut from the most others. Between the two ends of one link, it is the one that was demoted before,
 * so that a link that flaps or heals in parts does not demote each in turn.
 */
function chiefSuspect(reports: readonly HealthReport[], links: readonly CutLink[]): number | undefined {
  const suspects = reports.map(({ id, wasDemoted }) => {
    const accusers = links.filter(({ to }) => to === id).map(({ from }) => from);
    const accused = links.filter(({ from }) => from === id).map(({ to }) => to);
    return { id, wasDemoted, accusers: accusers.length, peers: new Set([...accusers, ...accused]).size };
  });
  return suspects
    .filter(({ peers }) => peers > 0)
    .toSorted(
      (a, b) =>
        b.peers - a.peers || Number(b.wasDemoted) - Number(a.wasDemoted) || b.accusers - a.accusers || b.id - a.id,
    )[0]?.id;
}

/** What is wrong with a broker, as clauses for a log line or a finding. */
export function faultsOf(reports: readonly HealthReport[], broker: number): string[] {
  const links = cutLinks(reports);
  const named = (ids: number[]): string =>
    `${ids.length === 1 ? "broker" : "brokers"} ${ids.toSorted((a, b) => a - b).join(", ")}`;
  const accusers = links.filter(({ to }) => to === broker).map(({ from }) => from);
  const accused = links.filter(({ from }) => from === broker).map(({ to }) => to);
  const disk = reports.find(({ id }) => id === broker)?.disk;
  return [
    ...(disk === "stalled" ? ["its disk hangs or is very slow"] : []),
    ...(disk === "full" ? ["its disk is full"] : []),
    ...(accusers.length > 0 ? [`${named(accusers)} cannot reach it`] : []),
    ...(accused.length > 0 ? [`it cannot reach ${named(accused)}`] : []),
  ];
}
