import type { CheckResult, Finding } from "../finding.ts";
import { isRunning } from "../health/facts.ts";
import { checkAddresses } from "./check-addresses.ts";
import { checkApplications } from "./check-applications.ts";
import { checkBackups, expectsBackups } from "./check-backups.ts";
import { checkCluster, checkPartitions } from "./check-cluster.ts";
import { checkDeletions } from "./check-deletions.ts";
import { checkIds } from "./check-ids.ts";
import { checkKerberos, usesKerberos } from "./check-kerberos.ts";
import { checkLostPartitions } from "./check-lost-partitions.ts";
import { checkDisks, checkFiles, checkLimits, checkUnits } from "./check-machine.ts";
import { checkMemory } from "./check-memory.ts";
import { checkMisplacedGroups } from "./check-misplaced-groups.ts";
import { checkRacks, spansRacks, uncheckedQuorum } from "./check-racks.ts";
import { checkOutages } from "./check-outages.ts";
import { checkKeptOut, withoutKeptOut } from "./check-replaced.ts";
import { checkReplication } from "./check-replication.ts";
import { checkRestores } from "./check-restores.ts";
import { checkRetention } from "./check-retention.ts";
import { checkRules } from "./check-rules.ts";
import { checkSecurity } from "./check-security.ts";
import { checkSaturation, checkSharedMachines } from "./check-shared-machines.ts";
import { checkStandby, isStandby } from "./check-standby.ts";
import { checkSyncLimit } from "./check-sync-limit.ts";
import { servicesOf, type Facts } from "./facts.ts";
import { areConfigsHidden, checkFinished, CONFIGS_HIDDEN, uncheckedParts } from "./unchecked.ts";

interface Check {
  readonly name: string;
  readonly title: string;
  readonly skip: (facts: Facts) => string | undefined;
  readonly run: (facts: Facts) => readonly Finding[];
}

function needsFiles({ nodes }: Facts): string | undefined {
  return nodes.length === 0 ? "needs a node's files" : undefined;
}

function needsSettings(facts: Facts): string | undefined {
  const isValid = servicesOf(facts).some(({ settings }) => settings !== undefined);
  return needsFiles(facts) ?? (isValid ? undefined : "needs valid files");
}

function needsBroker({ cluster }: Facts): string | undefined {
  const responds = cluster?.topics !== undefined || cluster?.gaps?.some(({ part }) => part === "topics") === true;
  return responds ? undefined : "no broker responds";
}

function needsUnits(facts: Facts): string | undefined {
  if (servicesOf(facts).some(({ units }) => units !== undefined)) return undefined;
  return needsFiles(facts) ?? (facts.hasSystemctlFailed === true ? "systemctl failed" : "not under systemd");
}

/** An expired certificate may be the reason that no broker responds. */
function needsFilesOrCertificates(facts: Facts): string | undefined {
  const hasExpired = facts.cluster?.security?.certificates.some(({ remainingMs }) => remainingMs < 0) === true;
  return hasExpired || needsSettings(facts) === undefined ? undefined : needsBroker(facts);
}

function needsReports({ cluster }: Facts): string | undefined {
  if (cluster === undefined || !isRunning(cluster)) return "no server responds";
  return areConfigsHidden(cluster) ? CONFIGS_HIDDEN : undefined;
}

const CHECKS: readonly Check[] = [
  {
    name: "files",
    title: "Config files",
    skip: needsFiles,
    run: (facts) => [...checkFiles(facts), ...checkSyncLimit(facts)],
  },
  { name: "ids", title: "Ids", skip: needsSettings, run: checkIds },
  { name: "addresses", title: "Addresses", skip: needsSettings, run: checkAddresses },
  { name: "disks", title: "Data directories", skip: needsSettings, run: checkDisks },
  { name: "limits", title: "Limits", skip: needsFiles, run: checkLimits },
  { name: "units", title: "systemd units", skip: needsUnits, run: checkUnits },
  {
    name: "cluster",
    title: "Members, brokers and ports",
    skip: ({ cluster }) => (cluster === undefined ? "needs valid files" : undefined),
    run: (facts) => [...checkCluster(facts), ...checkSaturation(facts)],
  },
  {
    name: "replication",
    title: "Replication settings",
    skip: (facts) =>
      facts.nodes.some(({ broker }) => broker?.settings !== undefined) ? undefined : needsBroker(facts),
    run: checkReplication,
  },
  {
    name: "partitions",
    title: "Partitions",
    skip: needsBroker,
    run: (facts) => [
      ...checkPartitions(facts),
      ...checkOutages(facts),
      ...checkLostPartitions(facts),
      ...checkMisplacedGroups(facts),
      ...checkSharedMachines(facts),
      ...checkRetention(facts),
      ...checkRestores(facts),
      ...checkDeletions(facts),
    ],
  },
  {
    name: "memory",
    title: "Memory",
    skip: needsReports,
    run: checkMemory,
  },
  {
    name: "security",
    title: "Encryption and certificates",
    skip: needsFilesOrCertificates,
    run: checkSecurity,
  },
];

/** A cluster without scheduled backups does not have this check, not even as a skipped one. */
const BACKUP_CHECK: Check = { name: "backups", title: "Backups", skip: () => undefined, run: checkBackups };
const STANDBY_CHECK: Check = { name: "standby", title: "Standby", skip: () => undefined, run: checkStandby };

/** Nor does a cluster in fewer than two racks have this one. */
const RACK_CHECK: Check = { name: "racks", title: "Loss of a rack", skip: needsBroker, run: checkRacks };
const RACK_QUORUM_CHECK: Check = {
  name: "rack-quorum",
  title: "Racks of the quorum",
  skip: uncheckedQuorum,
  run: () => [],
};
const KERBEROS_CHECK: Check = { name: "kerberos", title: "Kerberos", skip: () => undefined, run: checkKerberos };

/** Judges the facts, without any I/O. */
export function diagnose(given: Facts): CheckResult[] {
  const findings = checkKeptOut(given);
  const replaced = { name: "replaced", title: "Replaced servers", skipped: undefined, findings };
  return [...(findings.length > 0 ? [replaced] : []), ...runChecks(withoutKeptOut(given))];
}

function runChecks(facts: Facts): CheckResult[] {
  const checks = [
    ...CHECKS,
    ...(spansRacks(facts) ? [RACK_CHECK] : []),
    ...(spansRacks(facts) && uncheckedQuorum(facts) !== undefined ? [RACK_QUORUM_CHECK] : []),
    ...(expectsBackups(facts) ? [BACKUP_CHECK] : []),
    ...(isStandby(facts) ? [STANDBY_CHECK] : []),
    ...(usesKerberos(facts) ? [KERBEROS_CHECK] : []),
  ];
  const results = checks.map(({ name, title, skip, run }) => {
    const skipped = skip(facts);
    const found = skipped === undefined ? [...run(facts), ...checkFinished(facts, name)] : [];
    // The nodes of a local cluster share a machine, and so some of their findings.
    const distinct = new Map(found.map((finding) => [finding.message, finding]));
    const findings = [...distinct.values()].toSorted((a, b) => a.severity.localeCompare(b.severity));
    return { name, title, skipped, findings };
  });
  const applications = facts.applications === undefined ? [] : [checkApplications(facts.applications)];
  const idleRules = facts.applications?.idleRules;
  return [
    ...results,
    ...(idleRules === undefined ? [] : [checkRules(idleRules)]),
    ...applications,
    ...uncheckedParts(facts),
  ];
}
