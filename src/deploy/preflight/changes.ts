import { problem, warning, type Finding } from "../../admin/finding.ts";
import { partitionsWhere } from "../../admin/health/predicates.ts";
import { counted, someOf } from "../../lib/wording.ts";
import { membersOf, type ClusterSpec } from "../cluster-file/spec.ts";
import { SERVICES } from "../layout.ts";
import { differingIds, ensembleOf, isEstablished, leavers } from "../plan/ensemble.ts";
import { isAmong } from "../plan/member-change.ts";
import { updatesOf, type Step } from "../plan/steps.ts";
import {
  changesEngine,
  commonView,
  hasZnodes,
  isRunning,
  isServing,
  quorumIn,
  type Survey,
  type Visit,
} from "../survey/facts.ts";
import { on } from "./servers.ts";

/** The checks of whether the cluster can get from what it is to what the file says. They need every listed server. */

export function checkChanges(spec: ClusterSpec, survey: Survey): Finding[] {
  return [
    ...checkResponse(spec, survey),
    ...checkEnsemble(spec, survey),
    ...leavers(survey).flatMap((visit) => on(visit.place, checkLeaver(spec, survey, visit))),
    ...checkRoom(spec, survey),
  ];
}

/** Brokers that run and can't be asked would be taken for down, and restarted all at once. */
export function checkResponse({ ports, security }: ClusterSpec, { servers, cluster }: Survey): Finding[] {
  const mute = servers.filter(
    ({ facts }) => facts?.units.kafka.state === "active" && facts.listeningPorts.includes(ports.kafka),
  );
  const hasQuorum = quorumIn(cluster) !== undefined || servers.some(({ place }) => isServing(cluster, place));
  if (cluster.brokers.size > 0 || mute.length === 0 || !hasQuorum) return [];
  return [
    problem(
      "no-response",
      `Broker ${someOf(mute.map(({ place }) => place.id))} runs, but none ${security ? "accepts the administrator's login" : "responds in plain text"} on port ${ports.kafka}, so the cluster's health is unknown.`,
      'Wait if the brokers are starting. If they hang, run "systemctl stop kafka" on their servers.',
    ),
  ];
}

function checkEnsemble(spec: ClusterSpec, survey: Survey): Finding[] {
  if (!isEstablished(survey)) return [];
  const { members, changing } = ensembleOf(spec, survey);
  if (changing.length > 1)
    return [
      problem(
        "members-disagree",
        `The members' zookeeper.properties differ in server.N for N = ${someOf(changing)}, so they may not be one ensemble.`,
        "Make those lines the same on every member, and remove zookeeper.service where no member is to run.",
      ),
    ];
  const findings: Finding[] = [];
  const keepers = [...survey.servers, ...survey.departed].filter(
    ({ place, facts }) => hasZnodes(facts) && isAmong(members, place),
  );
  // Fewer may have missed a write, and empty members could outvote them.
  if (2 * keepers.length < members.length)
    findings.push(
      problem(
        "quorum-lost",
        `Only ${keepers.length} of ${counted(members.length, "ZooKeeper member")} can be reached and have their data.`,
        'Bring another member back, or restore a backup. To begin a new cluster instead, run "odradek destroy --data".',
      ),
    );
  const [only, ...others] = new Set([...members, ...membersOf(spec)].map(({ id }) => id));
  if (keepers.length > 0 && others.length === 0 && differingIds(members, membersOf(spec)).length > 0)
    findings.push(
      problem(
        "only-member",
        `Node ${only} is the only ZooKeeper member, so its replacement would have nobody to copy the data from.`,
        `Give the new server an id of its own, or set "zookeeper: true" for another host as well in ${spec.file}.`,
      ),
    );
  const isChanging = differingIds(members, membersOf(spec)).length > 0;
  const running = survey.servers.filter((visit) => isRunning(survey.cluster, visit, "zookeeper"));
  const isSwapping = changesEngine(spec.engine, running);
  if (isChanging && isSwapping)
    findings.push(
      problem(
        "engine-and-hosts",
        "The engine and the ZooKeeper members would both change.",
        `Deploy the new hosts with the present engine first, and then change engine in ${spec.file}.`,
      ),
    );
  return findings;
}

function checkLeaver(spec: ClusterSpec, { cluster }: Survey, visit: Visit): Finding[] {
  const { place, failure } = visit;
  const isReplaced = spec.nodes.some(({ id }) => id === place.id);
  const isAlive = SERVICES.some((service) => isRunning(cluster, visit, service));
  const topics = commonView(cluster)?.topics ?? [];
  const onlyHere = partitionsWhere(topics, ({ isr }) => isr.length === 1 && isr[0] === place.id);
  const only = `${counted(onlyHere.length, "partition")} (${someOf(onlyHere)})`;
  if (failure !== undefined && isAlive)
    return [
      problem(
        "former-node-runs",
        `it is not in ${spec.file} and still runs, but can't be stopped: ${failure.detail || failure.kind}`,
        "Make it reachable with ssh, stop its two services by hand, or put it back in the file.",
      ),
    ];
  if (failure === undefined)
    return isReplaced && onlyHere.length > 0 && visit.facts?.units.kafka.isLoaded === true
      ? [
          problem(
            "only-replica",
            `it has the only in-sync replica of ${only}, which its replacement could not copy.`,
            'Give the new server an id of its own, so that this one is drained. Or add replicas first, with "odradek topics alter TOPIC --replication-factor 3".',
          ),
        ]
      : [];
  const lost = warning(
    "former-node-lost",
    `it is taken for lost: ${failure.kind === "reused" ? "that address now has another broker's data" : failure.detail}`,
    "If the server ever comes back, disable kafka.service and zookeeper.service on it.",
  );
  if (onlyHere.length === 0) return [lost];
  return [
    lost,
    (isReplaced ? warning : problem)(
      "only-replica",
      `it had the only in-sync replica of ${only}. Records that no other replica has are lost with it.`,
      "Bring the server back to keep them. Otherwise delete those topics.",
    ),
  ];
}

function checkRoom({ nodes, file }: ClusterSpec, { cluster }: Survey): Finding[] {
  const isGone = (id: number): boolean => !nodes.some((node) => node.id === id);
  const view = commonView(cluster);
  // A partition that is being drained lists its old and its new replicas.
  const tooWide = (view?.topics ?? []).filter(
    ({ partitions }) =>
      partitions.length > 0 &&
      partitions.every(
        ({ replicas, isr }) =>
          isr.length + replicas.filter((id) => isGone(id) && !isr.includes(id)).length > nodes.length,
      ),
  );
  if (tooWide.length === 0) return [];
  return [
    problem(
      "too-few-brokers",
      `${counted(nodes.length, "broker")} would remain, too few for the replicas of ${someOf(tooWide.map(({ name }) => name))}.`,
      `Add a host to ${file}, or run "odradek topics alter TOPIC --replication-factor ${nodes.length}" first.`,
    ),
  ];
}

/** What clients will notice of these steps. */
export function checkAvailability({ cluster }: Survey, steps: readonly Step[]): Finding[] {
  const restarted = updatesOf(steps)
    .filter(({ gate, stop }) => gate !== undefined && stop.includes("kafka"))
    .map(({ place }) => place.id);
  const single = (commonView(cluster)?.topics ?? []).filter(({ partitions }) =>
    partitions.some(({ replicas }) => replicas.length === 1 && replicas.some((id) => restarted.includes(id))),
  );
  if (single.length === 0) return [];
  return [
    warning(
      "single-replica",
      `A partition with one replica is unavailable while its broker restarts: ${someOf(single.map(({ name }) => name))}.`,
      'To avoid that, run "odradek topics alter TOPIC --replication-factor 3" first.',
    ),
  ];
}
