import { formatAddress } from "../../lib/network/address.ts";
import { someOf } from "../../lib/text/wording.ts";
import { problem, type Finding } from "../finding.ts";
import { isUp, type ClusterFacts } from "../health/facts.ts";

/** The checks of a cluster that has gone on to a later Apache Kafka. */

export function checkProtocol({ brokers, kraft }: ClusterFacts): Finding[] {
  const newer = brokers.find(({ protocol = "" }) => /^(?:2\.8|3\.\d)/.test(protocol));
  // One that has never heard from the controller does not know itself, and so can't be asked for its build.
  const behind = brokers.filter((broker) => isUp(broker) && broker.build !== null).map(({ id }) => id);
  if (kraft !== undefined || newer === undefined || behind.length === 0) return [];
  return [
    problem(
      "newer-protocol",
      `Broker ${newer.id} has inter.broker.protocol.version=${newer.protocol}, which Odradek does not speak: its ` +
        `newest is 2.7. Broker ${someOf(behind)} can't take part in the cluster.`,
      `Run the release of Apache Kafka that broker ${newer.id} has on every broker. ` +
        "Or stop all brokers, and start Odradek on each: docs/operate/migration.md has the steps.",
    ),
  ];
}

export function checkQuorum({ kraft }: ClusterFacts): Finding[] {
  if (kraft === undefined) return [];
  const log = "journalctl -u kafka-controller -n 20";
  if (kraft.quorum === undefined) {
    const fix = "More than half of them must run and reach each other. On their servers:";
    return [problem("no-quorum", "The KRaft controllers have no leader that the brokers can reach.", fix, log)];
  }
  return kraft.quorum.voters
    .filter(({ isInSync }) => !isInSync)
    .map(({ id, address }) =>
      problem(
        "controller-down",
        `Controller ${id}${address ? ` at ${formatAddress(address)}` : ""} is down, or behind the leader.`,
        "Start it. If it runs, read its log:",
        log,
      ),
    );
}
