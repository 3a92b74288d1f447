import { problem, type Finding } from "../finding.ts";
import type { Facts } from "./facts.ts";

export function checkLostPartitions({ cluster }: Facts): Finding[] {
  return (cluster?.brokers ?? []).flatMap(({ id, lostPartitions }) => {
    if (lostPartitions === undefined) return [];
    return problem(
      "only-replica-lost",
      `Broker ${id} has lost the only replica of these partitions, and serves them without their earlier records: ${lostPartitions}.`,
      "If its disk is not mounted, stop the broker, mount the disk and start the broker. Otherwise restore the topics from a " +
        "backup, or accept the loss. Then end this report on its server, for each directory in log.dirs:",
      "rm LOG_DIR/*/records-lost",
    );
  });
}
