import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { commonView, hasData, isRunning, type Survey } from "../survey/facts.ts";
import { leavers } from "./ensemble.ts";

/** A partition whose in-sync replicas are all on servers from which nothing will be copied. */
export interface OnlyCopy extends TopicPartition {
  readonly holders: readonly number[];
  /** False if its holder still runs, and is replaced under the same id. */
  readonly isOffline: boolean;
}

/** Whether the broker with this id is down, and will not come back with its data. */
export function isLost({ nodes }: ClusterSpec, survey: Survey, id: number): boolean {
  const { servers, cluster } = survey;
  const former = leavers(survey).filter(({ place }) => place.id === id);
  if (former.some((visit) => isRunning(cluster, visit, "kafka"))) return false;
  if (!nodes.some((node) => node.id === id)) return true;
  const facts = servers.find(({ place }) => place.id === id)?.facts;
  return facts !== undefined && !hasData(facts, "kafka");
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
      const holders = isr.length > 0 ? isr : replicas;
      const isOffline = holders.every((id) => lost.includes(id));
      const isReplaced = holders.length === 1 && holders.some((id) => replaced.includes(id));
      return isOffline || isReplaced ? { topic, partition, holders, isOffline } : [];
    }),
  );
}
