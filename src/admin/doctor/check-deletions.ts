import { counted, someOf } from "../../lib/text/wording.ts";
import { warning, type Finding } from "../finding.ts";
import type { Facts } from "./facts.ts";

/** With all its brokers registered, a deletion has ended by then. */
const DELETION_MS_MAX = 60_000;

/** Clients no longer see a topic whose deletion waits, but cannot create it again. */
export function checkDeletions({ cluster }: Facts): Finding[] {
  if (cluster?.deletions === undefined) return [];
  const { waiting, ordered } = cluster.deletions;
  const isDown = (broker: number): boolean =>
    !cluster.brokers.some(({ id, registered }) => id === broker && registered);
  const findings: Finding[] = [];
  const stuck = waiting.filter(({ ageMs, replicas }) => replicas.some(isDown) || ageMs > DELETION_MS_MAX);
  const down = [...new Set(stuck.flatMap(({ replicas }) => replicas.filter(isDown)))].toSorted((a, b) => a - b);
  if (stuck.length > 0)
    findings.push(
      warning(
        "deletion-waiting",
        `The deletion of ${counted(stuck.length, "topic")} is waiting, and the name stays taken: ` +
          `${someOf(stuck.map(({ topic }) => topic))}.`,
        down.length > 0
          ? `Start broker ${someOf(down)}. If it is lost, start an empty one with its broker.id.`
          : "A broker has failed to delete its replica. The controller's log names it. Repair its disk, and restart it.",
      ),
    );
  // A broker that has no replica left is no longer part of the cluster.
  for (const { broker, topics } of ordered.filter((one) => cluster.brokers.some(({ id }) => id === one.broker)))
    findings.push(
      warning(
        "deletion-missed",
        `Broker ${broker} has yet to remove what it has of ${counted(topics.length, "deleted topic")}: ${someOf(topics)}.`,
        isDown(broker)
          ? "It does so when it starts. Do not swap it for Apache Kafka before that."
          : "Restart it with this release of Odradek, and with all its log directories. Apache Kafka would give the old " +
              "records to a new topic of the same name.",
      ),
    );
  return findings;
}
