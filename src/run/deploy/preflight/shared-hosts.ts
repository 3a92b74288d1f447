import { problem, warning, type Finding } from "../../../admin/finding.ts";
import { partitionsWhere } from "../../../admin/health/predicates.ts";
import { memorySetting } from "../../../host/memory.ts";
import { shellWord } from "../../../lib/text/shell-word.ts";
import { counted, someOf } from "../../../lib/text/wording.ts";
import { furtherBrokers, hostOfBroker, isFurther, isMemberOnly, numberOf } from "../cluster-file/brokers.ts";
import { membersOf, type ClusterSpec } from "../cluster-file/spec.ts";
import { changesEngine, hasPartitions } from "../identity/stored-data.ts";
import { progressOf } from "../kraft/progress.ts";
import { dataDirectories } from "../layout.ts";
import { differingIds, ensembleOf } from "../plan/ensemble.ts";
import { hasFurtherBrokers, surplusBrokers } from "../plan/shared-hosts.ts";
import { updatesOf, type Step } from "../plan/steps.ts";
import { commonView, servicesOn, skippedIds, type SiteFacts } from "../survey/facts.ts";
import { on, type Server } from "./servers.ts";

/** The checks of hosts that have several brokers, or have had them. */

const MIB = 2 ** 20;

/** A log directory may be a mount point or a link, and the path beside it is then on another disk. */
export function checkFurtherDisks(spec: ClusterSpec, { node, facts }: Server): Finding[] {
  const at = (path: string | undefined) => facts.directories.find((one) => one.path === path);
  return furtherBrokers(node.brokers).flatMap((service) =>
    dataDirectories(spec, service).flatMap((path, index) => {
      const [first, own] = [at(spec.paths.logDirs[index]), at(path)];
      if (own?.exists !== false || first?.space === undefined || first.space.device === own.space?.device) return [];
      return problem(
        "other-disk",
        `${path}, for its broker ${numberOf(service)}, would not be on the disk of ${first.path}.`,
        "Mount a disk there, or make it a link to an empty directory. To use it where it is, create it:",
        `mkdir ${shellWord(path)}`,
      );
    }),
  );
}

export function checkMemory({ engine, environment, file }: ClusterSpec, { node, facts }: Server): Finding[] {
  if (node.brokers === 1 || engine !== "odradek" || facts.memoryBytes === undefined) return [];
  const bytes = memorySetting(Object.fromEntries(environment.kafka)) ?? 0;
  if (bytes * node.brokers <= facts.memoryBytes) return [];
  return [
    warning(
      "memory-overcommitted",
      `its ${node.brokers} brokers have an ODRADEK_MEMORY of ${bytes / MIB} MiB each, ` +
        `and the server has ${Math.floor(facts.memoryBytes / MIB)} MiB.`,
      `Lower it in ${file}, or remove it, so that the brokers share half of the server's memory.`,
    ),
  ];
}

/** Whether the hosts can get from the brokers that they have to those of the file. */
export function checkBrokerCounts(spec: ClusterSpec, survey: SiteFacts): Finding[] {
  const { file } = spec;
  const skipped = skippedIds(survey);
  const findings = spec.nodes.flatMap((node, index) => {
    const facts = survey.servers[index]?.facts;
    if (facts === undefined || (facts.units.kafka.isLoaded && survey.cluster.brokers.size > 0)) return [];
    // A drained broker has no partitions left.
    const last = servicesOn(facts)
      .filter(isFurther)
      .findLast((service) => hasPartitions(facts, service));
    if (last === undefined || numberOf(last) <= node.brokers) return [];
    return on(node, [
      problem(
        "brokers-stopped",
        `it has the data of ${numberOf(last)} brokers, and only a running cluster can be drained to ${node.brokers}.`,
        `Deploy with "brokers: ${numberOf(last)}" for it in ${file}, and lower that afterwards. ` +
          `If the data in ${someOf(dataDirectories(spec, last))} is left over, delete it.`,
      ),
    ]);
  });
  if (skipped.length > 0 && spec.sharesHosts === true && !hasFurtherBrokers(survey))
    findings.push(
      problem(
        "skip-brokers",
        `No host can get a second broker while node ${someOf(skipped)} is skipped: all brokers need a rack first.`,
        "Bring that node back first.",
      ),
    );
  const surplus = surplusBrokers(spec, survey);
  const other = surplus.length === 0 ? undefined : otherChange(spec, survey);
  if (other !== undefined)
    findings.push(
      problem(
        "brokers-and-more",
        `Broker ${someOf(surplus.map(({ id }) => id))} can't be removed in a run that also ${other}.`,
        `Lower "brokers" in ${file} in a deploy of its own, with every node up.` +
          (surplus.some(({ id }) => isMemberOnly(spec, id))
            ? ' Give a host "zookeeper: true" in one deploy, and "brokers: 0" in the next.'
            : ""),
      ),
    );
  return findings;
}

/** A broker that is to be removed keeps its files and its programs until then. */
function otherChange(spec: ClusterSpec, survey: SiteFacts): string | undefined {
  if (skippedIds(survey).length > 0) return "skips a node";
  if (spec.kraft !== undefined && progressOf(spec, survey).migration !== undefined) return "moves to KRaft";
  if (changesEngine(spec.engine, survey.servers)) return "changes the engine";
  const changesMembers = differingIds(ensembleOf(spec, survey).members, membersOf(spec)).length > 0;
  return changesMembers || survey.departed.length > 0
    ? "removes or replaces a host, or changes the members"
    : undefined;
}

/** A host's brokers restart together. */
export function checkSharedReplicas(survey: SiteFacts, steps: readonly Step[]): Finding[] {
  if (!hasFurtherBrokers(survey) || !updatesOf(steps).some(({ gate }) => gate !== undefined)) return [];
  const shared = partitionsWhere(
    commonView(survey.cluster)?.topics ?? [],
    ({ replicas, adding }) => adding.length === 0 && new Set(replicas.map(hostOfBroker)).size < replicas.length,
  );
  if (shared.length === 0) return [];
  return [
    warning(
      "replicas-share-machine",
      `${counted(shared.length, "partition")} with two replicas on one host may take no writes while it restarts: ${someOf(shared)}.`,
      'To avoid that, first run "odradek rebalance --execute".',
    ),
  ];
}
