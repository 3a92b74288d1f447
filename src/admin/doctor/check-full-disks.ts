import { someOf } from "../../lib/text/wording.ts";
import { problem, type Finding } from "../finding.ts";
import { isFull, type ClusterFacts } from "../health/facts.ts";

export function checkFullDisks({ brokers }: ClusterFacts): Finding[] {
  return brokers
    .filter(isFull)
    .map(({ id, fullDirectories = [] }) =>
      problem(
        "disk-full",
        `The disk of broker ${id} is full, so it refuses produce requests for the partitions in ${someOf(fullDirectories)}.`,
        'Free or add space, delete a topic with "odradek topics delete TOPIC", or delete its older records with ' +
          '"odradek topics alter TOPIC --set retention.ms=MS". Writes resume within seconds, without a restart. ' +
          "Do not delete log files by hand.",
      ),
    );
}
