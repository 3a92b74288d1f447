import type { ClusterSpec } from "../../run/deploy/cluster-file/spec.ts";
import { FLOOR, isBelowFloor } from "../../run/deploy/engine/floor.ts";
import { hasMoved } from "../../run/deploy/identity/addresses.ts";
import { wasContacted } from "../../run/deploy/identity/departed.ts";
import { hasAnyData, holdsData } from "../../run/deploy/identity/stored-data.ts";
import { SERVICES, settingsPath } from "../../run/deploy/layout.ts";
import { checkIdentities } from "../../run/deploy/preflight/identity.ts";
import { accessProblem, loginAdvice } from "../../run/deploy/preflight/servers.ts";
import { placeText, type Place } from "../../run/deploy/remote/fleet.ts";
import type { Failure, SiteFacts, Visit } from "../../run/deploy/survey/facts.ts";
import { refusal } from "../../disaster-recovery/recover/report.ts";
import { findingsText } from "./session.ts";

/** What `recover -f` needs of the surveyed servers. Each function may throw ERR_RECOVER. */

export function requireRightServers(spec: ClusterSpec, survey: SiteFacts): void {
  const problems = checkIdentities(spec, { ...survey, isRecovered: true }).filter(
    ({ severity }) => severity === "problem",
  );
  if (problems.length > 0) throw refusal(findingsText(problems));
}

/** A server that has responded is not lost, and --lost would give up its data. */
function unreadableText(spec: ClusterSpec, place: Place, failure: Failure): string {
  const hasResponded = failure.kind !== "ssh" || loginAdvice(spec, place, failure) !== undefined;
  if (hasResponded) {
    const { message, fix } = accessProblem(spec, place, failure, false);
    return `${message} ${fix}`;
  }
  return `${failure.detail}. Bring it back. If it is lost for good, add its id to --lost`;
}

/** Those that have been set up. The others that can be reached are empty. */
export function reportingServers(spec: ClusterSpec, { servers }: SiteFacts, lost: readonly number[]): Visit[] {
  return servers.filter(({ place, facts, failure }) => {
    if (failure?.kind === "locked") throw refusal(`another run is working on ${placeText(place)}. Wait until it ends`);
    if (failure !== undefined && !lost.includes(place.id))
      throw refusal(`${placeText(place)} can't be read: ${unreadableText(spec, place, failure)}`);
    if (facts === undefined) return false;
    const isSetUp =
      facts.release !== undefined && SERVICES.some((service) => facts.files.has(settingsPath(spec, service)));
    const isUsed = facts.directories.some((directory) => SERVICES.some((service) => holdsData(directory, service)));
    if (isUsed && !isSetUp)
      throw refusal(
        `${placeText(place)} has data, but no programs or settings in ${spec.paths.install}. Install them as docs/operate/servers.md says`,
      );
    if (isSetUp && isBelowFloor(facts.release))
      throw refusal(
        `${placeText(place)} has Odradek ${facts.release.version}, and this command needs ${FLOOR} or later there. ` +
          "Run the odradek recover of the servers' own release. If that has none, see docs/reference/backup.md#details-of-a-recovery",
      );
    return isSetUp;
  });
}

export function requireAllServers(spec: ClusterSpec, { servers, departed }: SiteFacts, lost: readonly number[]): void {
  const names = (visits: readonly Visit[]): string => visits.map(({ place }) => placeText(place)).join(" and ");
  const dead = servers.filter(({ facts }) => facts === undefined);
  if (dead.length > 0)
    throw refusal(
      `${spec.file} still lists ${names(dead)}. Put a new server's address in its place, or remove it, and run the command again`,
    );
  const alive = departed.filter(({ facts }) => facts !== undefined && hasAnyData(facts));
  if (alive.length > 0)
    throw refusal(`${names(alive)} still has data. Put it back in ${spec.file} until the cluster has recovered`);
  const accounted = [...lost, ...servers.filter(hasMoved).map(({ place }) => place.id)];
  const silent = departed.filter(({ place, facts }) => facts === undefined && !accounted.includes(place.id));
  for (const { place, failure } of silent) {
    const advice = failure && loginAdvice(spec, place, failure);
    if (advice !== undefined)
      throw refusal(
        `ssh can't log in to ${placeText(place)}, which may have the newest data. ${advice} ` +
          "Add its id to --lost only if another machine now has its address",
      );
  }
  if (silent.length > 0)
    throw refusal(
      `${names(silent)} ${silent.every(wasContacted) ? "can't be reached" : `is not in ${spec.file}`}, and may have the newest data. ` +
        "If it is lost for good, add its id to --lost",
    );
}
