import { formatAddress } from "../../lib/network/address.ts";
import { portFix, problem, warning, type CheckResult, type Finding } from "../finding.ts";
import { isUp, type ClusterFacts, type PortFacts } from "../health/facts.ts";
import { uncheckedOf, unfinishedOf, type SurveyPart } from "../health/gaps.ts";
import { portText } from "../health/wording.ts";
import { servicesOf, type Facts } from "./facts.ts";

/** What could not be checked, and so is not known to be in order. */

export const UNFINISHED = "check-unfinished";

/** The checks that rely on each part of a survey. */
const CHECKS_OF: Readonly<Record<SurveyPart, readonly string[]>> = {
  topics: ["replication", "partitions", "racks", "backups"],
  "topic-configs": ["replication", "partitions", "racks", "backups"],
  leaders: ["partitions"],
  "group-offsets": ["partitions"],
  "broker-configs": ["cluster", "replication", "partitions", "memory"],
  "log-dirs": ["cluster"],
  kraft: ["cluster"],
  znodes: ["cluster"],
  "server-files": [],
};

export const CONFIGS_HIDDEN = "the brokers' configs could not be read, which needs DescribeConfigs on the cluster";

/** Without them, a survey that began at a broker finds no members either. */
export function areConfigsHidden({ brokers, members, gaps = [] }: ClusterFacts): boolean {
  if (gaps.some(({ part, isRefused }) => part === "broker-configs" && !isRefused)) return false;
  const hasSettings = brokers.some(({ settings }) => Object.keys(settings).length > 0);
  return members.length === 0 && brokers.some(isUp) && !hasSettings;
}

/** Members that all serve do reach each other, so a firewall admits only them. */
export function arePeerPortsPrivate({ nodes }: Facts, { members, ensemble }: ClusterFacts): boolean {
  if (nodes.length > 0 || ensemble.length === 0) return false;
  const allServe = members.every(({ state }) => state.kind === "serving");
  return (
    allServe && ensemble.every(({ ports }) => ports?.quorum.error !== undefined && ports.election.error !== undefined)
  );
}

/** A finding for each failed request that this check relies on. Without the partitions, `status` fails too. */
export function checkFinished({ cluster }: Facts, check: string): Finding[] {
  const needed = cluster?.gaps?.filter(({ part }) => CHECKS_OF[part].includes(check)) ?? [];
  return unfinishedOf(needed).map(({ part, reason }) =>
    (part === "topics" ? problem : warning)(
      UNFINISHED,
      `This check did not finish: ${reason}.`,
      "Fix any other problems first. Then run the doctor again, with a longer --timeout or on a server.",
    ),
  );
}

/** For a server that this command cannot get through to. It may well serve others, so nothing advises starting it. */
export function unknownHealth(name: string, port: PortFacts): Finding {
  const message = `${name} could not be asked, so its health is unknown: ${portText(port)}.`;
  return problem("health-unknown", message, portFix(port.address, port.error ?? "", ""));
}

/** What this user cannot check from this machine. */
export function uncheckedParts(facts: Facts): CheckResult[] {
  return [...uncheckedDirectories(facts), ...uncheckedInCluster(facts)];
}

function uncheckedDirectories(facts: Facts): CheckResult[] {
  const directories = servicesOf(facts).flatMap((service) => service.directories);
  return directories.flatMap(({ path, unreadable }) =>
    unreadable === undefined
      ? []
      : skipped(
          "directory",
          "Contents of a data directory",
          `${path} cannot be read (${unreadable}): run this as root`,
        ),
  );
}

function uncheckedInCluster(facts: Facts): CheckResult[] {
  const { cluster } = facts;
  if (cluster === undefined) return [];
  const parts = (cluster.uncheckedMembers ?? []).map(({ address, reason }) =>
    skipped("members", "ZooKeeper", `${formatAddress(address)}: ${reason}`),
  );
  if (areConfigsHidden(cluster)) parts.push(skipped("configs", "ZooKeeper and broker settings", CONFIGS_HIDDEN));
  const refused = cluster.gaps?.filter(({ isRefused }) => isRefused) ?? [];
  for (const { part, reason } of uncheckedOf(refused))
    if (part !== "broker-configs" || !areConfigsHidden(cluster)) parts.push(skipped(part, "No access", reason));
  if (arePeerPortsPrivate(facts, cluster))
    parts.push(
      skipped("peer-ports", "Quorum and election ports", "they are closed to this machine: run this on a server"),
    );
  return parts;
}

function skipped(name: string, title: string, reason: string): CheckResult {
  return { name, title, skipped: reason, findings: [] };
}
