import { brokersToDemote, cutLinks, faultsOf } from "../../kafka/znodes/demotion-policy.ts";
import { formatAddress } from "../../lib/address.ts";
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
  const demoted = brokersToDemote(reports);
  const links = cutLinks(reports);
  return reports.flatMap(({ id, disk }) => {
    const isOut = demoted.includes(id);
    const isCut = links.some(({ from, to }) =>
      isOut ? from === id || to === id : to === id && !demoted.includes(from),
    );
    if (disk !== "stalled" && !isCut) return [];
    const message = `Broker ${id} ${isOut ? "is demoted" : "has a fault"}: ${faultsOf(reports, id).join(", and ")}.`;
    const outlook = isOut
      ? "The other brokers take over what they can, and it rejoins by itself."
      : "It keeps its roles, because too few brokers are healthy.";
    return disk === "stalled"
      ? problem("disk-stalled", message, `${DISK_FIX} ${outlook}`)
      : problem("broker-link-cut", message, `${LINK_FIX} ${outlook}`);
  });
}

/** Such a broker runs, although it disconnects clients until the controller has reached it. */
export function isDemoted(cluster: ClusterFacts | undefined, id: number | undefined): boolean {
  return brokersToDemote(cluster?.reports ?? []).some((demoted) => demoted === id);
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
    "Start the server, or repair its network. If it is lost, set up a new one with the same id and empty data directories.",
  );
}
