import type { Configs } from "../../../backup/topic-configs.ts";
import { placeReplicas } from "../../../../kafka/controller/assignment.ts";
import { must } from "../../../../lib/assert.ts";
import { stepsOf, type RestorePlan } from "../../plan/steps.ts";
import { replicasMaxOf, type TargetCluster } from "../cluster.ts";
import type { DiskSelection, SourceLog } from "../selection.ts";
import { restoreError, type LogToWrite } from "../steps.ts";

/** Gives the restored topics their replicas and logs. */

export interface PlannedLog {
  readonly log: LogToWrite;
  /** The replicas that get it, which become the ISR. */
  readonly brokers: readonly number[];
  readonly bytes: number;
  readonly content:
    | { readonly kind: "records"; readonly partition: SourceLog }
    | { readonly kind: "commits"; readonly batches: readonly Buffer[] };
}

export interface PlannedTopic {
  readonly name: string;
  readonly configs: Configs;
  /** By partition. */
  readonly replicas: readonly (readonly number[])[];
  /** A partition that ends at offset 0 has none. The brokers create its log. */
  readonly logs: readonly PlannedLog[];
  readonly warnings: readonly string[];
}

export function layOutTopics(target: TargetCluster, { topics }: DiskSelection, plan: RestorePlan): PlannedTopic[] {
  const sources = new Map(topics.map(({ name, partitions }) => [name, partitions]));
  return stepsOf(plan, "write-topic").map(({ topic: name, replicas: replicationFactor, configs }, index) => {
    const partitions = must(sources.get(name), "the topic's logs");
    const replicas = assignReplicas(target, name, partitions.length, replicationFactor, index);
    const logs = partitions.flatMap((partition, number): PlannedLog | [] => {
      const { startOffset, endOffset, bytes } = partition;
      if (endOffset === 0) return [];
      const log = {
        topic: name,
        partition: number,
        startOffset,
        endOffset,
        leaderEpoch: 0,
        configs,
        isAppended: false,
      };
      return { log, brokers: must(replicas[number], "replicas"), bytes, content: { kind: "records", partition } };
    });
    return { name, configs, replicas, logs, warnings: [] };
  });
}

/** Existing partitions stay where they are. The result is the same in every run, so that staged logs can be used again. */
export function assignReplicas(
  target: TargetCluster,
  topic: string,
  count: number,
  wantedReplicas: number,
  start: number,
): number[][] {
  const existing = (target.partitions.get(topic) ?? []).map(({ replicas }) => replicas);
  if (existing.length >= count) return existing;
  const replicationFactor = Math.min(existing[0]?.length ?? wantedReplicas, replicasMaxOf(target));
  const placed = placeReplicas(target.brokers, count - existing.length, replicationFactor, {
    start,
    firstPartition: existing.length,
  });
  if ("failure" in placed) throw restoreError(`topic ${topic} cannot be created: ${placed.failure.message}`);
  return [...existing, ...placed.replicas];
}
