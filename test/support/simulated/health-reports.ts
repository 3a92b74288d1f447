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
