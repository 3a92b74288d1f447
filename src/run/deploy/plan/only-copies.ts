import type { TopicPartition } from "../../../kafka/protocol/topic-partition.ts";
import { brokersAmong, brokersOf, hostOfBroker, serviceOfBroker } from "../cluster-file/brokers.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { hasUnits, identify } from "../identity/identify.ts";
import { emptyDirectories, hasData } from "../identity/stored-data.ts";
import { ALL_SERVICES } from "../layout.ts";
import { commonView, installedBrokers, isRunning, type SiteFacts, type Visit } from "../survey/facts.ts";
import { isEstablished } from "./ensemble.ts";
import { furtherIdsOn } from "./shared-hosts.ts";

/** A partition whose in-sync replicas are all on servers from which nothing will be copied. */
export interface OnlyCopy extends TopicPartition {
  readonly holders: readonly number[];
  /** False if its holder still runs, and is replaced under the same id. */
  readonly isOffline: boolean;
}

function runningIds({ cluster }: SiteFacts, visits: readonly Visit[]): number[] {
  return visits
    .flatMap((visit) =>
      brokersAmong(
        visit.place,
        ALL_SERVICES.filter((service) => isRunning(cluster, visit, service)),
      ),
    )
    .map(({ id }) => id);
}

/** Whether the broker with this id will not come back with all of its data. */
function losesData(spec: ClusterSpec, survey: SiteFacts, id: number): boolean {
  const { servers } = survey;
  if (runningIds(survey, survey.departed).includes(id)) return false;
  if (!brokersOf(spec).some((broker) => broker.id === id)) return !runningIds(survey, servers).includes(id);
  const visit = servers.find(({ place }) => place.id === hostOfBroker(id));
  if (visit?.facts === undefined) return false;
  const { kind } = identify(survey, visit);
  const hadSuccessor = survey.departed.some(({ place }) => place.id === visit.place.id);
  const hasOlderCopy = (kind === "retired" || kind === "clone") && hadSuccessor;
  const service = serviceOfBroker(id);
  return hasOlderCopy || !hasData(visit.facts, service) || emptyDirectories(visit.facts, service).length > 0;
}

function mayHaveHadBroker(spec: ClusterSpec, visit: Visit): boolean {
  const { place, facts } = visit;
  if (facts?.units.kafka.isLoaded === true) return true;
  const node = spec.nodes.find(({ id }) => id === place.id);
  if (node !== undefined) return node.brokers > 0;
  return facts === undefined || !hasUnits(visit) || hasData(facts, "kafka");
}

/** While no broker responds, the lost brokers, any of which may have had only copies. */
export function possibleHolders(spec: ClusterSpec, survey: SiteFacts): number[] {
  if (survey.cluster.brokers.size > 0 || !isEstablished(survey)) return [];
  const roster = survey.servers.flatMap(({ facts }) => facts?.roster ?? []);
  // A cluster that was set up by hand has no roster, so a new server can't be told from an emptied one.
  const known = survey.servers.filter(({ place }) => roster.length === 0 || roster.some(({ id }) => id === place.id));
  const visits = [...survey.departed, ...known].filter((visit) => mayHaveHadBroker(spec, visit));
  const lostHosts = visits.map(({ place }) => place.id).filter((id) => losesData(spec, survey, id));
  // A further broker without a unit is new, unless its whole server is.
  const further = [...visits.flatMap(installedBrokers).map(({ id }) => id), ...furtherIdsOn(lostHosts, spec, survey)];
  return [...new Set([...lostHosts, ...further.filter((id) => losesData(spec, survey, id))])].toSorted((a, b) => a - b);
}

/** The brokers that are certain to have all records of the partition. */
export function holdersOf({ isr, replicas }: Record<"isr" | "replicas", readonly number[]>): readonly number[] {
  return isr.length > 0 ? isr : replicas;
}

/** The brokers whose only copies a deploy gives up, or may give up. Preflight lets that pass only with consent. */
export function givenUpBrokers(spec: ClusterSpec, survey: SiteFacts): number[] {
  const holders = onlyCopies(spec, survey).flatMap((copy) => copy.holders);
  return [...new Set([...possibleHolders(spec, survey), ...holders])];
}

export function onlyCopies(spec: ClusterSpec, survey: SiteFacts): OnlyCopy[] {
  const topics = commonView(survey.cluster)?.topics ?? [];
  const ids = new Set(topics.flatMap(({ partitions }) => partitions.flatMap(({ replicas }) => replicas)));
  const lost = [...ids].filter((id) => losesData(spec, survey, id));
  const replaced = runningIds(survey, survey.departed).filter((id) => brokersOf(spec).some((one) => one.id === id));
  return topics.flatMap(({ name: topic, partitions }) =>
    partitions.flatMap(({ index: partition, isr, replicas }) => {
      const holders = holdersOf({ isr, replicas });
      const isOffline = holders.every((id) => lost.includes(id));
      const isReplaced = new Set(holders.map(hostOfBroker)).size === 1 && holders.every((id) => replaced.includes(id));
      return isOffline || isReplaced ? { topic, partition, holders, isOffline } : [];
    }),
  );
}
