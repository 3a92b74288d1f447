import { problem, warning, type Finding } from "../../../admin/finding.ts";
import { counted, someOf } from "../../../lib/text/wording.ts";
import { brokerHosts, hostOfBroker } from "../cluster-file/brokers.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import type { SiteFacts } from "../survey/facts.ts";

const HARM = "Apache Kafka would keep their logs, and give the records to new topics of the same names";

/** Only Odradek's brokers read the deletions that they have missed. One that has left the cluster file does not count. */
export function checkMissedDeletions(spec: ClusterSpec, { missedDeletions = [] }: SiteFacts): Finding[] {
  const fix = "Deploy with engine: odradek until all brokers are up, and then swap.";
  if (missedDeletions === "unknown")
    return [
      warning(
        "deletion-missed",
        `ZooKeeper does not say whether a broker has missed the deletion of topics. ${HARM}.`,
        fix,
      ),
    ];
  return missedDeletions
    .filter(({ broker }) => brokerHosts(spec).some(({ id }) => id === hostOfBroker(broker)))
    .map(({ broker, topics }) =>
      problem(
        "deletion-missed",
        `Broker ${broker} has missed the deletion of ${counted(topics.length, "topic")}: ${someOf(topics)}. ${HARM}.`,
        fix,
      ),
    );
}
