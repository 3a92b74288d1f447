import { formatAddress } from "../../lib/network/address.ts";
import type { CheckResult } from "../finding.ts";
import { isUp, type ClusterFacts } from "../health/facts.ts";
import type { Facts } from "./facts.ts";

/** What this user could not check from this machine. It is neither a problem nor in order. */

export const CONFIGS_HIDDEN = "the brokers' configs could not be read, which needs DescribeConfigs on the cluster";

/** Without them, a survey that began at a broker finds no members either. */
export function areConfigsHidden({ brokers, members }: ClusterFacts): boolean {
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

export function uncheckedParts(facts: Facts): CheckResult[] {
  const { cluster } = facts;
  if (cluster === undefined) return [];
  const parts = (cluster.uncheckedMembers ?? []).map(({ address, reason }) =>
    skipped("members", "ZooKeeper", `${formatAddress(address)}: ${reason}`),
  );
  if (areConfigsHidden(cluster)) parts.push(skipped("configs", "ZooKeeper and broker settings", CONFIGS_HIDDEN));
  if (arePeerPortsPrivate(facts, cluster))
    parts.push(
      skipped("peer-ports", "Quorum and election ports", "they are closed to this machine: run this on a server"),
    );
  return parts;
}

function skipped(name: string, title: string, reason: string): CheckResult {
  return { name, title, skipped: reason, findings: [] };
}
