import type { DiskState, HealthReport } from "../../../src/kafka/znodes/health.ts";
import { NO_PARTITIONS } from "../../../src/kafka/znodes/partition-set.ts";

/** `disks` has a word for each broker. In `links`, "1>2" means that broker 1 cannot reach broker 2. */
export function healthReports(disks: string, links: string, demoted = 0): HealthReport[] {
  return disks.split(" ").map((disk, index) => ({
    id: index + 1,
    epoch: 7,
    disk: disk as DiskState,
    isDemoted: demoted === index + 1,
    full: disk === "full" ? "all" : NO_PARTITIONS,
    keeps: NO_PARTITIONS,
    unreachable: Array.from(links.matchAll(new RegExp(`${index + 1}>(\\d)`, "g")), ([, id]) => ({
      id: Number(id),
      epoch: 7,
    })),
  }));
}

/** The same reports from brokers that say whom they reach. In `unsure`, "1?2" means that broker 1 cannot tell for broker 2. */
export function withReachedPeers(reports: readonly HealthReport[], unsure: string): HealthReport[] {
  return reports.map((report) => {
    const isReached = ({ id }: HealthReport): boolean =>
      id !== report.id && !unsure.includes(`${report.id}?${id}`) && !report.unreachable.some((peer) => peer.id === id);
    return { ...report, reaches: reports.filter(isReached).map(({ id, epoch }) => ({ id, epoch })) };
  });
}
