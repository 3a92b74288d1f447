import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { brokersAmong, brokersOf, hostOfBroker, serviceOfBroker } from "../cluster-file/brokers.ts";
import type { ClusterSpec, Service } from "../cluster-file/spec.ts";
import { ALL_SERVICES } from "../layout.ts";
import {
  commonView,
  hasData,
  installedBrokers,
  isRunning,
  type ServerFacts,
  type Survey,
  type Visit,
} from "../survey/facts.ts";
import { isEstablished, leavers } from "./ensemble.ts";
import { furtherIdsOn } from "./shared-hosts.ts";

/** A partition whose in-sync replicas are all on servers from which nothing will be copied. */
export interface OnlyCopy extends TopicPartition {
  readonly holders: readonly number[];
  /** False if its holder still runs, and is replaced under the same id. */
  readonly isOffline: boolean;
}

function hasEmptyDirectory({ setup, directories }: ServerFacts, service: Service): boolean {
  return directories.some(
    ({ path, entries }) => setup.directories[service]?.includes(path) === true && !entries.includes("meta.properties"),
  );
}

function runningIds({ cluster }: Survey, visits: readonly Visit[]): number[] {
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
function isLost(spec: ClusterSpec, survey: Survey, id: number): boolean {
  const { servers } = survey;
  if (runningIds(survey, leavers(survey)).includes(id)) return false;
  if (!brokersOf(spec).some((broker) => broker.id === id)) return !runningIds(survey, servers).includes(id);
  const [facts, service] = [servers.find(({ place }) => place.id === hostOfBroker(id))?.facts, serviceOfBroker(id)];
  return facts !== undefined && (!hasData(facts, service) || hasEmptyDirectory(facts, service));
}

/** While no broker responds, the lost brokers, any of which may have had only copies. */
export function possibleHolders(spec: ClusterSpec, survey: Survey): number[] {
  if (survey.cluster.brokers.size > 0 || !isEstablished(survey)) return [];
  const roster = survey.servers.flatMap(({ facts }) => facts?.roster ?? []);
  // A cluster that was set up by hand has no roster, so a new server can't be told from an emptied one.
  const known = survey.servers.filter(({ place }) => roster.length === 0 || roster.some(({ id }) => id === place.id));
  const visits = [...leavers(survey), ...known];
  const lostHosts = visits.map(({ place }) => place.id).filter((id) => isLost(spec, survey, id));
  // A further broker without a unit is new, unless its whole server is.
  const further = [...visits.flatMap(installedBrokers).map(({ id }) => id), ...furtherIdsOn(lostHosts, spec, survey)];
  return [...new Set([...lostHosts, ...further.filter((id) => isLost(spec, survey, id))])].toSorted((a, b) => a - b);
}

/** The brokers that are certain to have all records of the partition. */
export function holdersOf({ isr, replicas }: Record<"isr" | "replicas", readonly number[]>): readonly number[] {
  return isr.length > 0 ? isr : replicas;
}

export function onlyCopies(spec: ClusterSpec, survey: Survey): OnlyCopy[] {
  const topics = commonView(survey.cluster)?.topics ?? [];
  const ids = new Set(topics.flatMap(({ partitions }) => partitions.flatMap(({ replicas }) => replicas)));
  const lost = [...ids].filter((id) => isLost(spec, survey, id));
  const replaced = runningIds(survey, leavers(survey)).filter((id) => brokersOf(spec).some((one) => one.id === id));
  return topics.flatMap(({ name: topic, partitions }) =>
    partitions.flatMap(({ index: partition, isr, replicas }) => {
      const holders = holdersOf({ isr, replicas });
      const isOffline = holders.every((id) => lost.includes(id));
      const isReplaced = new Set(holders.map(hostOfBroker)).size === 1 && holders.every((id) => replaced.includes(id));
      return isOffline || isReplaced ? { topic, partition, holders, isOffline } : [];
    }),
  );
}
