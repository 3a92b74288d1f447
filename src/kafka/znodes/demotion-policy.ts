import { isInternalTopic } from "../protocol/internal-topics.ts";
import type { TopicPartition } from "../protocol/topic-partition.ts";
import type { HealthReport } from "./health.ts";
import { LinkGraph, type CutLink } from "./link-graph.ts";
import { hasPartition, isEmpty } from "./partition-set.ts";

/**
 * What the health reports show. Every broker, and the doctor, derives this from the same reports.
 *
 * Invariants:
 * - A broker that is cut off or stalled is also demoted, and a suspect.
 * - At most half of the brokers are stalled, and the best-connected of the others is not demoted. So one can be the controller.
 */
export interface Faults {
  readonly reports: readonly HealthReport[];
  readonly links: readonly CutLink[];
  /** The brokers that must not be the controller: they are stalled, or are known to have more cut links than another. */
  readonly demoted: readonly number[];
  /** The brokers that are demoted for being cut from several others. One link does not show which end is at fault. */
  readonly cutOff: readonly number[];
  /** The brokers whose disk hangs, unless most brokers' disks are slow. */
  readonly stalled: readonly number[];
  /** The brokers that have a full log directory. */
  readonly full: readonly number[];
  /** The brokers that report a hung disk or are cut off, for however short a time. Nothing is handed over to them. */
  readonly suspects: readonly number[];
}

export const NO_FAULTS: Faults = findFaults([]);

export function findFaults(reports: readonly HealthReport[]): Faults {
  const brokers = (test: (report: HealthReport) => boolean): number[] =>
    reports.flatMap((report) => (test(report) ? [report.id] : [])).toSorted((a, b) => a - b);
  const graph = new LinkGraph(reports);
  const stalled = brokers((report) => stallsAlone(report, reports));
  const candidates = brokers(({ id }) => !stalled.includes(id));
  const badlyConnected = brokers(({ id, isDemoted }) => {
    // A demotion that has begun outlasts a pause or a restart of the better broker.
    const needsProof = !isDemoted && !graph.isCutFromAll(id);
    return candidates.some((other) => (needsProof ? graph.surelyHasMoreCuts(id, other) : graph.hasMoreCuts(id, other)));
  });
  const cutOff = badlyConnected.filter((id) => graph.cutCount(id) > 1);
  return {
    reports,
    links: graph.cuts,
    demoted: brokers(({ id }) => stalled.includes(id) || badlyConnected.includes(id)),
    cutOff,
    stalled,
    full: brokers(({ full }) => !isEmpty(full)),
    suspects: brokers(({ id, disk }) => disk === "stalled" || cutOff.includes(id)),
  };
}

/** The number of brokers from which this one is cut, in either direction. */
export function cutCount(links: readonly CutLink[], broker: number): number {
  const own = links.filter(({ from, to }) => from === broker || to === broker);
  return new Set(own.map(({ from, to }) => (from === broker ? to : from))).size;
}

/** Whether the broker's disk hangs while at least half of the disks work. */
function stallsAlone({ disk, isDemoted }: HealthReport, reports: readonly HealthReport[]): boolean {
  if (disk !== "stalled") return false;
  // One slow operation elsewhere must not bring a hung disk back into the ISRs.
  const troubled = isDemoted ? ["stalled"] : ["stalled", "slow"];
  return 2 * reports.filter((other) => troubled.includes(other.disk)).length <= reports.length;
}

export function hasFaults({ links, demoted, full }: Faults): boolean {
  return links.length + demoted.length + full.length > 0;
}

export function cannotReach({ links }: Faults, from: number, to: number): boolean {
  return links.some((link) => link.from === from && link.to === to);
}

export function isCutBetween(faults: Faults, one: number, other: number): boolean {
  return cannotReach(faults, one, other) || cannotReach(faults, other, one);
}

/** Whether the broker might not hear from the controller that its partitions have other leaders. */
export function mayMissElections({ links, demoted, cutOff, stalled }: Faults, broker: number): boolean {
  if (cutOff.includes(broker) || stalled.includes(broker)) return true;
  // Any broker that is not demoted may be the controller.
  return links.some(({ from, to }) => to === broker && !demoted.includes(from));
}

/** Whether the broker's ISR changes must go to ZooKeeper. A demoted controller is about to be replaced, so they wait. */
export function mustBypassController(faults: Faults, broker: number, controller: number): boolean {
  const controllerStays = !faults.demoted.includes(controller);
  return controllerStays && cannotReach(faults, broker, controller);
}

/** Whether the replica's log directory takes no records. Internal topics go on in the reserve. */
export function isFullFor({ reports }: Faults, broker: number, partition: TopicPartition): boolean {
  if (isInternalTopic(partition.topic)) return false;
  return reports.some(({ id, full }) => id === broker && hasPartition(full, partition));
}

/** Whether the broker has a fault for which it may have to hand over partitions. */
export function mayHandOver({ cutOff, stalled, full }: Faults, broker: number): boolean {
  return [cutOff, stalled, full].some((brokers) => brokers.includes(broker));
}

/** The brokers that give up any role. */
export function brokersWithFaults({ demoted, full }: Faults): number[] {
  return [...new Set([...demoted, ...full])].toSorted((a, b) => a - b);
}

export type ReplicaFault = "full" | "stalled" | "cutOff";

export function faultOf(faults: Faults, broker: number, partition: TopicPartition): ReplicaFault | undefined {
  if (faults.full.includes(broker) && isFullFor(faults, broker, partition)) return "full";
  if (faults.stalled.includes(broker)) return "stalled";
  return faults.cutOff.includes(broker) ? "cutOff" : undefined;
}

export function isFitToLead(faults: Faults, broker: number, partition: TopicPartition): boolean {
  return !faults.suspects.includes(broker) && !isFullFor(faults, broker, partition);
}

/**
 * The replica that would take over, of the in-sync followers in the order of the assignment. The leader judges this one,
 * and the controller elects it.
 */
export function successorOf(
  faults: Faults,
  partition: TopicPartition,
  leader: number,
  followers: readonly number[],
): number | undefined {
  const fit = followers.filter((id) => isFitToLead(faults, id, partition));
  return fit.find((id) => !cannotReach(faults, id, leader)) ?? fit[0];
}

/** What is wrong with a broker, for a log line or a finding. */
export function describeFaults({ reports, links, full }: Faults, broker: number): string {
  const named = (ids: number[]): string =>
    `${ids.length === 1 ? "broker" : "brokers"} ${ids.toSorted((a, b) => a - b).join(", ")}`;
  const accusers = links.filter(({ to }) => to === broker).map(({ from }) => from);
  const accused = links.filter(({ from }) => from === broker).map(({ to }) => to);
  const disk = reports.find(({ id }) => id === broker)?.disk;
  return [
    ...(disk === "stalled" ? ["its disk hangs or is very slow"] : []),
    ...(full.includes(broker) ? ["its disk is full"] : []),
    ...(accusers.length > 0 ? [`${named(accusers)} cannot reach it`] : []),
    ...(accused.length > 0 ? [`it cannot reach ${named(accused)}`] : []),
  ].join(", and ");
}
