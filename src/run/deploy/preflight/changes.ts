import { problem, warning, type Finding } from "../../../admin/finding.ts";
import { counted, someOf } from "../../../lib/text/wording.ts";
import { membersOf, type ClusterSpec } from "../cluster-file/spec.ts";
import { hasMoved } from "../identity/addresses.ts";
import { wasContacted } from "../identity/departed.ts";
import { changesEngine } from "../identity/stored-data.ts";
import { ALL_SERVICES } from "../layout.ts";
import { differingIds, ensembleOf, hasEnoughData, isEstablished, keepersOf, sizeOf } from "../plan/ensemble.ts";
import { isAmong } from "../plan/member-change.ts";
import { isRunning, isServing, quorumIn, type SiteFacts, type Visit } from "../survey/facts.ts";
import { checkMoves, checkRenames } from "./addresses.ts";
import { checkMemberOnlyHosts } from "./member-only.ts";
import { checkOutdatedFile } from "./outdated-file.ts";
import { checkReplacedServers } from "./replaced.ts";
import { checkOnlyCopies, checkRoom } from "./replicas.ts";
import { on } from "./servers.ts";
import { checkBrokerCounts } from "./shared-hosts.ts";
import { checkSkipped } from "./skip.ts";

/** The checks of whether the cluster can get from what it is to what the file says. They need every listed server. */

export function checkChanges(spec: ClusterSpec, survey: SiteFacts): Finding[] {
  return [
    ...checkResponse(spec, survey),
    ...checkReplacedServers(survey),
    ...checkOutdatedFile(spec, survey),
    ...checkMoves(spec, survey),
    ...checkRenames(spec, survey),
    ...checkEnsemble(spec, survey),
    ...survey.departed.flatMap((visit) => on(visit.place, checkLeaver(spec, survey, visit))),
    ...checkSkipped(spec, survey),
    ...checkBrokerCounts(spec, survey),
    ...checkMemberOnlyHosts(spec, survey),
    ...checkOnlyCopies(spec, survey),
    ...checkRoom(spec, survey),
  ];
}

/** Brokers that run and can't be asked would be taken for down, and restarted all at once. */
export function checkResponse({ ports, security }: ClusterSpec, { servers, cluster }: SiteFacts): Finding[] {
  const mute = servers.filter(
    ({ facts }) => facts?.units.kafka.state === "active" && facts.listeningPorts.includes(ports.kafka),
  );
  const hasQuorum = quorumIn(cluster) !== undefined || servers.some(({ place }) => isServing(cluster, place));
  if (cluster.brokers.size > 0 || mute.length === 0 || !hasQuorum) return [];
  const responds = security
    ? "accepts the administrator's login"
    : "responds in plain text or to the brokers' own login";
  return [
    problem(
      "no-response",
      `Broker ${someOf(mute.map(({ place }) => place.id))} runs, but none ${responds} on port ${ports.kafka}, ` +
        `so the cluster's health is unknown.`,
      'Wait if the brokers are starting. If they hang, run "systemctl stop kafka" on their servers.',
    ),
  ];
}

function checkEnsemble(spec: ClusterSpec, survey: SiteFacts): Finding[] {
  if (!isEstablished(survey)) return [];
  const ensemble = ensembleOf(spec, survey);
  const { members, changing } = ensemble;
  if (changing.length > 1)
    return [
      problem(
        "members-disagree",
        `The members' zookeeper.properties differ in server.N for N = ${someOf(changing)}, so they may not be one ensemble.`,
        "Make those lines the same on every member, and remove zookeeper.service where no member is to run.",
      ),
    ];
  const findings: Finding[] = [];
  const keepers = keepersOf(survey, ensemble);
  if (!hasEnoughData(survey, ensemble))
    findings.push(
      problem(
        "quorum-lost",
        `Only ${keepers.length} of ${counted(sizeOf(ensemble), "ZooKeeper member")} can be reached and have their data.`,
        `Bring another member back. If their data is lost, run "odradek recover -f ${spec.file}", which keeps the records that are left.`,
      ),
    );
  const [only, ...others] = new Set([...keepers.map(({ place }) => place), ...membersOf(spec)].map(({ id }) => id));
  const isReplaced = keepers.some(({ place }) => !isAmong(membersOf(spec), place));
  if (findings.length === 0 && others.length === 0 && isReplaced && membersOf(spec).length > 0)
    findings.push(
      problem(
        "only-member",
        `Node ${only} is the only ZooKeeper member that is left, so its replacement would have nobody to copy the data from.`,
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

function checkLeaver(spec: ClusterSpec, { servers, cluster }: SiteFacts, visit: Visit): Finding[] {
  const { place, failure } = visit;
  const isAlive = ALL_SERVICES.some((service) => isRunning(cluster, visit, service));
  if (failure?.kind === "unconfirmed" && isAlive)
    return [
      problem(
        "former-node-runs",
        `it is not in ${spec.file} and still runs. The address or ssh of every other host has changed since the last deploy, ` +
          `so ${place.sshHost} may now lead to another server.`,
        "Deploy once with this node in the file, and remove it then. In a file of clones, list only its clone.",
      ),
    ];
  if (failure !== undefined && isAlive)
    return [
      problem(
        "former-node-runs",
        `it is not in ${spec.file} and still runs, but can't be stopped: ${failure.detail || failure.kind}`,
        "Make it reachable with ssh, stop its two services by hand, or put it back in the file.",
      ),
    ];
  const isVacated = servers.some((one) => one.place.id === place.id && hasMoved(one));
  if (failure === undefined || isVacated) return [];
  if (!wasContacted(visit))
    return [
      warning("former-node-lost", "the cluster goes on without it. The server at that address is left as it is.", ""),
    ];
  return [
    warning(
      "former-node-lost",
      `it is taken for lost: ${failure.kind === "reused" ? "that address now has another broker's data" : failure.detail}`,
      "If the server ever comes back, disable " +
        `kafka.service${spec.sharesHosts === true ? ", any kafka-N.service" : ""} and zookeeper.service on it.`,
    ),
  ];
}
