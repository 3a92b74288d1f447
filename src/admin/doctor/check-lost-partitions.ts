import { problem, type Finding } from "../finding.ts";
import type { Facts } from "./facts.ts";

export function checkLostPartitions({ cluster }: Facts): Finding[] {
  return (cluster?.brokers ?? []).flatMap(({ id, lostPartitions }) => {
    if (lostPartitions === undefined) return [];
    return problem(
      "only-replica-lost",
      `Broker ${id} has lost the only replica of these partitions, ` +
        `and keeps them offline unless that loss was accepted: ${lostPartitions}.`,
      "If its disk is not mounted, stop the broker, mount the disk and start the broker. If the records are gone, stop the " +
        "partitions' producers and accept the loss. They then start empty, behind a gap in their offsets: refill them from a " +
        "backup. To accept the loss and end this report, run this on its server for each directory in log.dirs:",
      "rm LOG_DIR/*/records-lost",
    );
  });
}
