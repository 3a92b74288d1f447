import { problem, warning, type Finding } from "../../../admin/finding.ts";
import { isLaterApiVersion } from "../../../kafka/config/api-version.ts";
import { someOf } from "../../../lib/text/wording.ts";
import { isBroker, isMemberOnly } from "../cluster-file/brokers.ts";
import { membersOf, type ClusterSpec, type Service } from "../cluster-file/spec.ts";
import { progressOf, protocolIn, settingOf } from "../kraft/progress.ts";
import { PROTOCOL } from "../kraft/settings.ts";
import { SHARED_PROTOCOL } from "../kraft/versions.ts";
import { ALL_SERVICES } from "../layout.ts";
import type { Draft } from "../plan/draft.ts";
import { releaseText } from "../plan/describe.ts";
import { differingIds, ensembleOf } from "../plan/ensemble.ts";
import { isSameRelease } from "../plan/planned-server.ts";
import type { FullStopCause } from "../plan/steps.ts";
import { placeText, type Place } from "../remote/fleet.ts";
import { isServing, isStarted, skippedIds, unitOf, type Release, type SiteFacts, type Visit } from "../survey/facts.ts";
import { FLOOR, isBelowFloor } from "./floor.ts";

/**
 * Odradek can't share a cluster with Apache's brokers that speak a protocol above 2.7, but each reads the other's data.
 * Nor can it share one with its own releases below the floor. So such a change stops all servers first. They then start
 * as after a power failure.
 */

const UNCLEAN = "unclean.leader.election.enable";

export function fullStopCause(spec: ClusterSpec, survey: SiteFacts): FullStopCause | undefined {
  const { brokers, protocol, usesQuorum } = progressOf(spec, survey);
  if (spec.kraft !== undefined || usesQuorum) return undefined;
  const hasOdradek = brokers.some(({ facts }) => facts.release?.engine === "odradek");
  const swapsProtocol =
    spec.engine === "odradek" ? isLaterApiVersion(protocol) : isLaterApiVersion(protocolIn(spec)) && hasOdradek;
  if (swapsProtocol) return "protocol";
  return runningBelowFloor(survey).length > 0 ? "floor" : undefined;
}

/** A stopped server is no obstacle, because it gets the new release before it starts. */
function runningBelowFloor({ servers, departed }: SiteFacts): Visit[] {
  return [...servers, ...departed].filter(
    ({ facts }) => isBelowFloor(facts?.release) && ALL_SERVICES.some((service) => isStarted(unitOf(facts, service))),
  );
}

function floorText(visits: readonly Visit[]): string {
  const versions = new Set(visits.flatMap(({ facts }) => facts?.release?.version ?? []));
  return `Odradek ${someOf([...versions])} is on ${someOf(visits.map(({ place }) => placeText(place)))}`;
}

/** Where the service must stop. A server that an earlier run has swapped goes on. */
function toStop(spec: ClusterSpec, survey: SiteFacts, release: Release, service: Service): Place[] {
  const unswapped = progressOf(spec, survey)
    .brokers.filter(({ protocol }) => isLaterApiVersion(protocol) !== isLaterApiVersion(protocolIn(spec)))
    .map(({ place }) => place.id);
  return survey.servers
    .filter(({ facts }) => isStarted(unitOf(facts, service)))
    .filter(({ place, facts }) => unswapped.includes(place.id) || !isSameRelease(facts?.release, release))
    .map(({ place: { id, address, sshHost } }) => ({ id, address, sshHost }));
}

/** The first phase of a plan. The members stop last, because a broker needs them to shut down cleanly. */
export function stopAllServers(draft: Draft): void {
  const { spec, survey, listed } = draft;
  const cause = fullStopCause(spec, survey);
  if (cause === undefined) return;
  const stop = (service: Service): void => {
    const ids = toStop(spec, survey, draft.target.release, service).map(({ id }) => id);
    draft.stop(service, ids, cause);
  };
  // The way back to Apache Kafka has no such gate, since it may be the cure.
  const isFormer = (release: Release | undefined): boolean =>
    cause === "floor" ? isBelowFloor(release) : release?.engine === "apache";
  const isUntouched = listed.every(
    ({ place, release, running }) =>
      isFormer(release) && running.has(isMemberOnly(spec, place.id) ? "zookeeper" : "kafka"),
  );
  if (isUntouched) draft.push({ kind: "check", gate: draft.whole() });
  for (const service of ALL_SERVICES.filter(isBroker).toReversed()) stop(service);
  if (cause === "protocol" && spec.engine === "apache" && hasQuorum(survey)) draft.push({ kind: "store-topic-ids" });
  stop("zookeeper");
}

function hasQuorum({ servers, cluster }: SiteFacts): boolean {
  return servers.some(({ place }) => isServing(cluster, place));
}

interface Wording {
  /** Why the servers can't be rolled. */
  readonly reason: string;
  readonly change: "swap" | "upgrade";
  /** A sentence on the way that needs no full stop, if there is one. */
  readonly otherWay: string;
}

function wordingOf(cause: FullStopCause, spec: ClusterSpec, survey: SiteFacts): Wording {
  if (cause === "floor")
    return {
      reason: `${floorText(runningBelowFloor(survey))}, and a rolling upgrade starts from ${FLOOR}`,
      change: "upgrade",
      otherWay: ` To avoid an outage, first upgrade to ${FLOOR} with the odradek deploy of that release.`,
    };
  const isAdoption = spec.engine === "odradek";
  const protocol = isAdoption ? progressOf(spec, survey).protocol : protocolIn(spec);
  const rolling = ` For a swap without an outage, first deploy with ${PROTOCOL} ${SHARED_PROTOCOL}, and then raise it.`;
  return {
    reason: `Odradek can't share a cluster with Apache's brokers at ${PROTOCOL} ${protocol}`,
    change: "swap",
    otherWay: isAdoption ? "" : rolling,
  };
}

export function checkFullStop(
  cause: FullStopCause,
  spec: ClusterSpec,
  survey: SiteFacts,
  release: Release,
  changesSecurity: boolean,
): Finding[] {
  const { reason, change, otherWay } = wordingOf(cause, spec, survey);
  const skipped = skippedIds(survey);
  if (skipped.length > 0)
    return [
      problem(
        "skip-stages",
        `${reason}, so the ${change} takes a full stop, which needs every node.`,
        `Bring node ${someOf(skipped)} back first.${otherWay}`,
      ),
    ];
  const others = Object.entries({
    hosts: survey.departed.length > 0 || differingIds(ensembleOf(spec, survey).members, membersOf(spec)).length > 0,
    "security or secrets": changesSecurity,
  }).flatMap(([what, differs]) => (differs ? what : []));
  if (others.length > 0)
    return [
      problem(
        "full-stop-and-change",
        `${reason}. That ${change} is a deploy of its own, and this one would also change the ${others.join(" and the ")}.`,
        `Undo that in ${spec.file} until the ${change} is done. ` +
          `Close an open plaintext port, and finish a rotation of secrets.${otherWay}`,
      ),
    ];
  const stopped = ALL_SERVICES.flatMap((service) => toStop(spec, survey, release, service));
  const outage = problem(
    "full-stop",
    `${reason}, so the ${change} takes a full stop. Clients get no service until it ends.`,
    `Add --allow-downtime to stop the brokers and the ZooKeeper members on all nodes, and start ${releaseText(release)} ` +
      `on the same data. With --plan, that only shows the steps.${otherWay}`,
  );
  const newIds = warning(
    "new-topic-ids",
    "ZooKeeper has no quorum, so the topics that were created under Odradek will get new ids.",
    'To keep their ids, first run "systemctl start zookeeper" on the servers.',
  );
  const losesIds = cause === "protocol" && spec.engine === "apache" && !hasQuorum(survey);
  return [...(stopped.length > 0 ? [outage, ...checkElections(spec, survey)] : []), ...(losesIds ? [newIds] : [])];
}

/** Brokers stop and start in no fixed order, so a replica that is behind may be the only live one for a moment. */
function checkElections(spec: ClusterSpec, { servers, stored }: SiteFacts): Finding[] {
  const inFiles = [
    ...spec.nodes.map(({ settings }) => settings.get(UNCLEAN)?.value),
    ...servers.map(({ facts }) => facts && settingOf(spec, facts, "kafka", UNCLEAN)),
  ];
  const dynamic = Array.from(stored?.brokers.values() ?? [], (config) => config[UNCLEAN]);
  const defaults = stored?.brokers.get("<default>")?.[UNCLEAN] === undefined ? [...dynamic, ...inFiles] : dynamic;
  const isOn = (value: string | undefined): boolean => value?.trim().toLowerCase() === "true";
  const names = (stored?.topics ?? [])
    .filter(({ replicationFactor }) => replicationFactor > 1)
    .filter(({ config }) => (config[UNCLEAN] === undefined ? defaults.some(isOn) : isOn(config[UNCLEAN])))
    .map(({ name }) => name);
  if (names.length === 0) return [];
  return [
    problem(
      "unclean-election",
      `${UNCLEAN} is true for ${someOf(names)}. ` +
        "A replica that is behind could lead after the full stop, and acknowledged records would be lost.",
      "Until the full stop is over, set it to false with kafka-configs.sh: for the topics that have it, " +
        "and for --entity-type brokers --entity-default. To take the risk, add --accept-data-loss.",
    ),
  ];
}

/** For a restart, which would start servers from both sides of the floor. */
export function checkHalfUpgraded({ servers }: SiteFacts): Finding[] {
  const ours = servers.filter(({ facts }) => facts?.release?.engine === "odradek");
  const older = ours.filter(({ facts }) => isBelowFloor(facts?.release));
  if (older.length === 0 || older.length === ours.length) return [];
  return [
    problem(
      "half-upgraded",
      `${floorText(older)}, and the others have ${FLOOR} or later, so an upgrade is unfinished.`,
      `Complete the upgrade: with odradek deploy --allow-downtime, or with the command of ${FLOOR} if that began it.`,
    ),
  ];
}

/** For a restart, which would start both kinds of broker. */
export function checkHalfSwapped(spec: ClusterSpec, survey: SiteFacts): Finding[] {
  const { brokers } = progressOf(spec, survey);
  const later = brokers.filter(
    ({ facts, protocol }) => facts.release?.engine === "apache" && isLaterApiVersion(protocol),
  );
  if (later.length === 0 || !brokers.some(({ facts }) => facts.release?.engine === "odradek")) return [];
  return [
    problem(
      "half-swapped",
      `Apache Kafka with ${PROTOCOL} ${later[0]?.protocol} is on ` +
        `${someOf(later.map(({ place }) => placeText(place)))}, ` +
        "and Odradek on the others. They can't share a cluster.",
      "Run odradek deploy --allow-downtime, which gives all servers the engine in the cluster file.",
    ),
  ];
}
