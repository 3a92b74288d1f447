import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { commonView, hasData, isRunning, type ServerFacts, type Survey } from "../survey/facts.ts";
import { isEstablished, leavers } from "./ensemble.ts";

/** A partition whose in-sync replicas are all on servers from which nothing will be copied. */
export interface OnlyCopy extends TopicPartition {
  readonly holders: readonly number[];
  /** False if its holder still runs, and is replaced under the same id. */
  readonly isOffline: boolean;
}

function hasEmptyDirectory({ setup, directories }: ServerFacts): boolean {
  return directories.some(
    ({ path, entries }) => setup.directories.kafka.includes(path) && !entries.includes("meta.properties"),
  );
}

/** Whether the broker with this id will not come back with all of its data. */
function isLost({ nodes }: ClusterSpec, survey: Survey, id: number): boolean {
  const { servers, cluster } = survey;
  const former = leavers(survey).filter(({ place }) => place.id === id);
  if (former.some((visit) => isRunning(cluster, visit, "kafka"))) return false;
  if (!nodes.some((node) => node.id === id)) return true;
  const facts = servers.find(({ place }) => place.id === id)?.facts;
  return facts !== undefined && (!hasData(facts, "kafka") || hasEmptyDirectory(facts));
}

/** While no broker responds, the lost brokers, any of which may have had only copies. */
export function possibleHolders(spec: ClusterSpec, survey: Survey): number[] {
  if (survey.cluster.brokers.size > 0 || !isEstablished(survey)) return [];
  const roster = survey.servers.flatMap(({ facts }) => facts?.roster ?? []);
  // A cluster that was set up by hand has no roster, so a new server can't be told from an emptied one.
  const known = survey.servers.filter(({ place }) => roster.length === 0 || roster.some(({ id }) => id === place.id));
  const ids = new Set([...leavers(survey), ...known].map(({ place }) => place.id));
  return [...ids].filter((id) => isLost(spec, survey, id)).toSorted((a, b) => a - b);
}

/** The brokers that are certain to have all records of the partition. */
export function holdersOf({ isr, replicas }: Record<"isr" | "replicas", readonly number[]>): readonly number[] {
  return isr.length > 0 ? isr : replicas;
}

export function onlyCopies(spec: ClusterSpec, survey: Survey): OnlyCopy[] {
  const topics = commonView(survey.cluster)?.topics ?? [];
  const ids = new Set(topics.flatMap(({ partitions }) => partitions.flatMap(({ replicas }) => replicas)));
  const lost = [...ids].filter((id) => isLost(spec, survey, id));
  const replaced = leavers(survey)
    .filter((visit) => isRunning(survey.cluster, visit, "kafka") && spec.nodes.some(({ id }) => id === visit.place.id))
    .map(({ place }) => place.id);
  return topics.flatMap(({ name: topic, partitions }) =>
    partitions.flatMap(({ index: partition, isr, replicas }) => {
      const holders = holdersOf({ isr, replicas });
      const isOffline = holders.every((id) => lost.includes(id));
      const isReplaced = holders.length === 1 && holders.some((id) => replaced.includes(id));
      return isOffline || isReplaced ? { topic, partition, holders, isOffline } : [];
    }),
  );
}
