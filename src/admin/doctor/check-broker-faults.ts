import { describeFaults, findFaults, type Faults } from "../../kafka/znodes/demotion-policy.ts";
import { formatAddress } from "../../lib/network/address.ts";
import { problem, type Finding } from "../finding.ts";
import type { BrokerFacts, ClusterFacts } from "../health/facts.ts";
import { portErrorText } from "../health/wording.ts";

const DISK_FIX =
  'On its server, check the disk of log.dirs with "dmesg" and "iostat -x 1", and whether a snapshot has left it frozen.';
const LINK_FIX =
  "Check the network and the firewalls between these servers, for the port of the inter-broker listener, and the " +
  "brokers' advertised.listeners.";

/** What the brokers report about their disks and each other. */
export function checkHealthReports({ reports = [] }: ClusterFacts): Finding[] {
  const faults = findFaults(reports);
  const { cutOff, links, demoted } = faults;
  return reports.flatMap(({ id, disk }) => {
    const isCut = cutOff.includes(id) || links.some(({ from, to }) => to === id && !cutOff.includes(from));
    if (disk !== "stalled" && !isCut) return [];
    const message = `Broker ${id} ${demoted.includes(id) ? "is demoted" : "has a fault"}: ${describeFaults(faults, id)}.`;
    const outlook = outlookOf(faults, id);
    return disk === "stalled"
      ? problem("disk-stalled", message, `${DISK_FIX} ${outlook}`)
      : problem("broker-link-cut", message, `${LINK_FIX} ${outlook}`);
  });
}

function outlookOf({ cutOff, stalled, demoted }: Faults, id: number): string {
  if (cutOff.includes(id))
    return (
      "It rejoins by itself. Stop it only as a last resort: it may have the only copy of " +
      "recent records in the partitions that it still leads."
    );
  if (stalled.includes(id)) return "The other brokers take over what it cannot serve, and it rejoins by itself.";
  if (demoted.includes(id)) return "It keeps its partitions, and leaders go on without the followers behind the cut.";
  return "It keeps its roles, because too few brokers are healthy.";
}

/** Such a broker runs, although it disconnects clients until the controller has reached it. */
export function isDemoted(cluster: ClusterFacts | undefined, id: number | undefined): boolean {
  return findFaults(cluster?.reports ?? []).demoted.some((demoted) => demoted === id);
}

/** Why a broker is not registered, if its address shows more than that its process is not running. */
export function checkUnregistered({ id, registered, advertised, presumed }: BrokerFacts): Finding | undefined {
  const port = advertised ?? presumed;
  if (registered || port === undefined) return undefined;
  const at = formatAddress(port.address);
  if (port.error === undefined)
    return problem(
      "broker-unregistered",
      `Broker ${id} runs at ${at}, but is not registered in ZooKeeper.`,
      "It probably cannot reach a ZooKeeper quorum. Check the network and the firewalls between its server and the " +
        "members, and run the doctor there.",
    );
  if (port.error === "ERR_NOT_A_BROKER")
    return problem(
      "broker-down",
      `Broker ${id} is down: ${at} accepts connections, but does not answer. Its process is blocked by a hung disk, ` +
        "suspended, or still starting.",
      DISK_FIX,
    );
  if (!["ETIMEDOUT", "EHOSTUNREACH"].includes(port.error)) return undefined;
  return problem(
    "broker-down",
    `Broker ${id} is down: its server is off, or cut from the network (${at}: ${portErrorText(port.error)}).`,
    "Start the server, or repair its network. If it is lost, set up a new one with the same id and empty data directories. " +
      "But first deal with any partitions without a leader, because an empty broker would hide their loss.",
  );
}
