import { brokerAt, brokersAmong, isBroker } from "../cluster-file/brokers.ts";
import type { Service } from "../cluster-file/spec.ts";
import { hasMoved } from "../identity/addresses.ts";
import { isOutdated } from "../identity/identify.ts";
import { ALL_SERVICES, identityPath } from "../layout.ts";
import { uncertifiedServices } from "../security/new-names.ts";
import { brokerKey, isStarted, unitOf, type Visit } from "../survey/facts.ts";
import type { Draft } from "./draft.ts";
import { isMajority } from "./member-change.ts";
import { serverOf } from "./planned-server.ts";

/** The phases of a plan for servers that have another address, or another name, than their files say. */

/** Stops the services that can't join the cluster with the files that they have. */
export function stopOutdated(draft: Draft): void {
  const { survey, ensemble } = draft;
  const outdated = survey.servers.filter((visit) => isOutdated(survey, visit));
  const mustStop = (visit: Visit, service: Service): boolean => {
    if (!isStarted(unitOf(visit.facts, service))) return false;
    if (ensemble.relocation !== undefined) return true;
    if (!outdated.includes(visit) || !isBroker(service)) return false;
    return !survey.cluster.brokers.has(brokerKey(brokerAt(visit.place, service)));
  };
  for (const service of ALL_SERVICES.toReversed()) {
    const ids = survey.servers.filter((visit) => mustStop(visit, service)).map(({ place }) => place.id);
    draft.stop(service, ids, "addresses");
  }
}

/**
 * ZooKeeper's data may have brokers' sessions from before the move. A new controller would send its orders to the addresses
 * in their registrations, so the members run alone until those have expired.
 */
export function expireFormerBrokers(draft: Draft): void {
  const { survey, listed } = draft;
  const hasBrokers = draft.servers.some(({ runningBrokers }) => runningBrokers.length > 0);
  if (hasBrokers || survey.isRecovered === true || !survey.servers.some(hasMoved)) return;
  const members = listed.filter(({ place, isReachable }) => isReachable && draft.isMember(place));
  const gate = { members: members.map(({ place }) => place), brokers: [], excused: [] };
  if (!isMajority(gate.members, draft.members)) return;
  const down = members.filter(({ running }) => !running.has("zookeeper"));
  draft.add(down.map((server) => draft.update(server, draft.nodeAt(server), ["zookeeper"], gate)));
  const starting = draft.servers.flatMap(({ place, started }) => brokersAmong(place, started));
  draft.push({ kind: "expire-brokers", members: gate.members, except: starting.map(({ id }) => id) });
}

/** Nodes check each other's names, so all get certificates for both names before any uses a new one. */
export function certifyNewNames(draft: Draft): void {
  const { spec, survey, listed, target } = draft;
  if (listed.every(({ running }) => running.size === 0)) return;
  if (survey.servers.every((visit) => uncertifiedServices(spec, visit).length === 0)) return;
  const gate = draft.whole();
  const updates = survey.servers.map((visit) => {
    const server = serverOf(listed, visit.place.id);
    const files = target.secretFiles?.get(visit.place.address) ?? [];
    const keys = files.filter(({ path, service }) => path === identityPath(spec, service));
    return { server, keys: keys.filter(({ service }) => server.installed.has(service)) };
  });
  // What is down starts first, with the names that it has.
  for (const isRunning of [false, true])
    draft.add(
      updates.map(({ server, keys }) => {
        const due = keys.filter(({ service }) => server.running.has(service) === isRunning);
        return draft.write(server, due, undefined, gate);
      }),
    );
}
