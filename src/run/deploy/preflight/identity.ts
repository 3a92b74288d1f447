import { problem, warning, type Finding } from "../../../admin/finding.ts";
import { shellWord } from "../../../lib/text/shell-word.ts";
import { someOf } from "../../../lib/text/wording.ts";
import { isFurther } from "../cluster-file/brokers.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { formerAddresses, hasMoved } from "../identity/addresses.ts";
import { identify, isCurrent, type Surveyed } from "../identity/identify.ts";
import { directoriesOf, emptyDirectories, hasData, hasZnodes, storedId } from "../identity/stored-data.ts";
import { isEstablished } from "../plan/ensemble.ts";
import { missingOwnerFiles } from "../plan/owner-files.ts";
import { placeText } from "../remote/fleet.ts";
import { knownBrokerIds, servicesOn, unitOf, type ServerFacts, type SiteFacts, type Visit } from "../survey/facts.ts";
import { isOwnHost } from "../survey/names.ts";
import { on } from "./servers.ts";

/** The checks of whether the listed servers are the nodes that the cluster file takes them for. */

export function checkIdentities(spec: ClusterSpec, survey: SiteFacts): Finding[] {
  return [
    ...checkSshHosts(spec, survey),
    ...(survey.isRecovered === true ? [] : checkRetired(spec, survey)),
    ...survey.servers.flatMap((visit) =>
      on(visit.place, [
        ...checkClone(spec, survey, visit),
        ...checkUnreadable(visit),
        ...checkEmptied(survey, visit),
        ...checkOwnerFiles(spec, visit),
      ]),
    ),
  ];
}

/** For a command that uses the servers with the files that they have. */
export function checkInPlace(spec: ClusterSpec, survey: Surveyed): Finding[] {
  const mistaken = checkSshHosts(spec, survey);
  if (mistaken.length > 0) return mistaken;
  const deployFirst = `Run "odradek deploy -f ${spec.file}" first.`;
  return survey.servers.flatMap((visit) => {
    const { movedFrom } = formerAddresses(visit);
    if (movedFrom !== undefined) {
      const message = `its files are for ${movedFrom}, so it has moved or is a clone, and would contact the former servers.`;
      return on(visit.place, [problem("server-moved", message, deployFirst)]);
    }
    if (identify(survey, visit).kind !== "retired") return [];
    const fix = `If ${spec.file} is outdated, use the current one. Otherwise: ${deployFirst}`;
    return on(visit.place, [problem("retired-server", "it has left the cluster.", fix)]);
  });
}

/** In the copy of a cluster file, a host may have a new `address` while its `ssh` still leads to the original. */
export function checkSshHosts({ file }: ClusterSpec, { servers }: Surveyed): Finding[] {
  return servers.flatMap((visit) => {
    const { place, facts } = visit;
    const { movedFrom } = formerAddresses({ ...visit, aliases: [] });
    if (facts === undefined || movedFrom === undefined || place.sshHost === place.address) return [];
    if (isOwnHost(facts, movedFrom) !== true || isOwnHost(facts, place.address) === true) return [];
    return on(place, [
      problem(
        "other-server",
        `ssh to ${place.sshHost} reaches the server at ${movedFrom}, on which ${place.address} is not a local address.`,
        `Correct the host's ssh or address in ${file}. A new name must first resolve on every server.`,
      ),
    ]);
  });
}

/** A deploy would take the cluster that has gone on without these servers for one that is to move onto them. */
function checkRetired(spec: ClusterSpec, survey: SiteFacts): Finding[] {
  const { servers, departed } = survey;
  if (departed.length === 0 || servers.some((visit) => isCurrent(survey, visit) || hasMoved(visit))) return [];
  const others = someOf(departed.map(({ place }) => placeText(place)));
  return servers.flatMap((visit) => {
    if (visit.facts === undefined || identify(survey, visit).kind !== "retired") return [];
    return on(visit.place, [
      problem(
        "retired-server",
        `it has left its cluster, and ${spec.file} names no server that is still in it. The cluster then had ${others}.`,
        "To add it again, list it in that cluster's current file. To use it for a new cluster, delete its data, as root on it:",
        ...freshCommands(spec, visit.facts),
      ),
    ]);
  });
}

/** Whether the server is to become another node than the one whose data it has a copy of. */
export function needsFresh(survey: Surveyed, visit: Visit): boolean {
  const { kind } = identify(survey, visit);
  return kind === "clone" && storedId(visit) !== visit.place.id;
}

function checkClone(spec: ClusterSpec, survey: SiteFacts, visit: Visit): Finding[] {
  const identity = identify(survey, visit);
  if (identity.kind !== "clone" || visit.facts === undefined) return [];
  const copy = `it is a clone of ${placeText(identity.original)}, and has a copy of its data.`;
  if (needsFresh(survey, visit)) {
    const fix = `Delete the copy, as root on ${visit.place.address}:`;
    return [problem("id-mismatch", copy, fix, ...freshCommands(spec, visit.facts))];
  }
  const message = `${copy} The plan takes the original out of the cluster.`;
  const forDrill = `For a drill, ${spec.file} must name only clones.`;
  // One clone among the originals is a way to replace a server. Anything else is a drill's file with an original left in it.
  const clones = survey.servers.filter((one) => identify(survey, one).kind === "clone");
  const originals = survey.servers.filter((one) => isCurrent(survey, one));
  if (clones.length === 1 && originals.length > 1) return [warning("clone-replaces-original", message, forDrill)];
  const fix = `${forDrill} To replace the original, shut it down first. Or delete the copy, as root on ${visit.place.address}:`;
  return [problem("clone-replaces-original", message, fix, ...freshCommands(spec, visit.facts))];
}

/** `odradek fresh` knows only the first broker, and only directories inside the installation. */
export function freshCommands({ paths: { install } }: ClusterSpec, facts: ServerFacts): string[] {
  const units = servicesOn(facts).filter((service) => unitOf(facts, service).isLoaded);
  const services = servicesOn(facts).filter((service) => hasData(facts, service));
  const paths = [...new Set(services.flatMap((service) => directoriesOf(facts, service)).map(({ path }) => path))];
  const isUsual = !services.some(isFurther) && paths.every((path) => path.startsWith(`${install}/`));
  const removal =
    facts.release?.engine === "odradek" && isUsual
      ? `${install}/bin/odradek fresh ${install} --yes`
      : `find ${paths.map((path) => shellWord(`${path}/`)).join(" ")} -mindepth 1 -delete`;
  return [...(units.length > 0 ? [`systemctl stop ${units.toReversed().join(" ")}`] : []), removal];
}

export function checkUnreadable({ facts }: Visit): Finding[] {
  if (facts === undefined) return [];
  const unreadable = servicesOn(facts)
    .flatMap((service) => directoriesOf(facts, service))
    .filter(({ isUnreadable }) => isUnreadable === true);
  if (unreadable.length === 0) return [];
  return [
    warning(
      "directory-unreadable",
      `${someOf([...new Set(unreadable.map(({ path }) => path))])} can't be read, so it is unknown what data it has. ` +
        "The other checks do not count on that data.",
      `Check its permissions with "ls -ld", and its disk with "dmesg", before you give up any data.`,
    ),
  ];
}

/** A disk that is not mounted looks just like a new one. */
export function checkEmptied(survey: SiteFacts, visit: Visit): Finding[] {
  const { place, facts } = visit;
  if (facts === undefined || facts.unfinished !== undefined) return [];
  const { kind } = identify(survey, visit);
  const wasDeployedHere = facts.roster.some(({ id, address }) => id === place.id && address === place.address);
  if (kind === "new" && !wasDeployedHere) return [];
  const empty = servicesOn(facts)
    .filter((service) => unitOf(facts, service).isLoaded)
    .flatMap((service) => emptyDirectories(facts, service));
  const seen = empty.filter(({ isUnreadable }) => isUnreadable !== true);
  const paths = seen.filter(({ missingMount }) => missingMount === undefined).map(({ path }) => path);
  const isSeenEmptied = kind === "emptied" && seen.length === empty.length;
  const hadReplicas = isSeenEmptied && knownBrokerIds(survey.cluster).includes(place.id);
  if (paths.length === 0 && !hadReplicas) return [];
  const isNewCluster = !isEstablished(survey) && !survey.servers.some((one) => hasZnodes(one.facts));
  const where = paths.length === 0 ? "" : ` in ${someOf([...new Set(paths)])}`;
  return [
    warning(
      "emptied-server",
      `it has no data${where} any more, and would start empty${isNewCluster ? ", in a new cluster" : ""}.`,
      "If its disk is only not mounted, mount it first, and add it to /etc/fstab.",
    ),
  ];
}

function checkOwnerFiles({ kraft }: ClusterSpec, { place, facts }: Visit): Finding[] {
  const paths = facts === undefined ? [] : missingOwnerFiles(facts).map(({ path }) => path);
  if (paths.length === 0) return [];
  const remedy =
    kraft === undefined ? "odradek deploy writes it again." : `To get a new one, stop broker ${place.id} and deploy.`;
  return [
    warning(
      "meta-properties-missing",
      `${someOf(paths)} is missing, although the broker has partitions.`,
      `${remedy} If a job deletes old files there, stop it: the directory holds the records, not text logs.`,
    ),
  ];
}
