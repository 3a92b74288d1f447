import { hasRestoreMark } from "../../../marks/marks.ts";
import { restorableConfigs, tooFewReplicasLine, type Configs } from "../../../backup/topic-configs.ts";
import { isTopicKey } from "../../../kafka/config/topic-config.ts";
import { placeReplicas } from "../../../kafka/controller/assignment.ts";
import { isRetentionSuspended } from "../../../marks/suspended-retention.ts";
import { must } from "../../../lib/assert.ts";
import { joined } from "../../../lib/text/printable.ts";
import { counted } from "../../../lib/text/wording.ts";
import { lineIf } from "../../../recover/plan/text.ts";
import type { StoredLog } from "../../../recover/report.ts";
import type { SelectedPartition, SelectedTopic, Selection } from "../selection.ts";
import { restoreError, type LogToWrite } from "../steps.ts";
import type { TargetCluster } from "../cluster.ts";

/** Gives the restored topics their replicas and configs. */

export interface PlannedLog {
  readonly log: LogToWrite;
  /** The replicas that get it, which become the ISR. */
  readonly brokers: readonly number[];
  readonly bytes: number;
  readonly content:
    | { readonly kind: "records"; readonly partition: SelectedPartition }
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

/** Throws ERR_RESTORE, naming every topic that is in the way. */
export function planTopics(target: TargetCluster, { topics, options }: Selection, wallMs: number): PlannedTopic[] {
  const existing = new Map(target.metadata.topics.map(({ name, configs = {} }) => [name, configs]));
  requireNoConflict(target, topics, existing);
  return topics.map((topic, index) => {
    const { name, copy, partitions } = topic;
    const replicas = assignReplicas(target, name, partitions.length, copy.replicationFactor, index);
    const replicationFactor = replicas[0]?.length ?? copy.replicationFactor;
    const stored = Object.entries(restorableConfigs(copy, replicationFactor));
    const configs = {
      ...existing.get(name),
      ...Object.fromEntries(stored.filter(([key]) => isTopicKey(key))),
      ...(options.keepRecords === true && { "retention.ms": "-1", "retention.bytes": "-1" }),
    };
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
    const warnings = [
      ...lineIf(
        replicationFactor < copy.replicationFactor,
        `it gets ${counted(replicationFactor, "replica")} instead of ${copy.replicationFactor}. ` +
          `Raise that later with odradek topics alter ${name} --replication-factor ${copy.replicationFactor}.`,
      ),
      ...stored.flatMap(([key]) => lineIf(!isTopicKey(key), `${key} is left out, because the brokers do not know it.`)),
      ...inSyncWarning(target, configs, replicationFactor),
      ...retentionWarnings(target, topic, configs, wallMs),
    ];
    return { name, configs, replicas, logs, warnings: warnings.map((line) => `Topic ${name}: ${line}`) };
  });
}

/** Existing partitions stay where they are. The result is the same in every run, so that staged logs can be used again. */
export function assignReplicas(
  { brokers, model, partitions }: TargetCluster,
  topic: string,
  count: number,
  wantedReplicas: number,
  start: number,
): number[][] {
  const existing = (partitions.get(topic) ?? []).map(({ replicas }) => replicas);
  if (existing.length >= count) return existing;
  const racks = new Set(brokers.map(({ rack }) => rack));
  const replicasMax = model.onePerRack && !racks.has(null) ? racks.size : brokers.length;
  const replicationFactor = Math.min(existing[0]?.length ?? wantedReplicas, replicasMax);
  const placed = placeReplicas(brokers, count - existing.length, replicationFactor, {
    start,
    firstPartition: existing.length,
  });
  if ("failure" in placed) throw restoreError(`topic ${topic} cannot be created: ${placed.failure.message}`);
  return [...existing, ...placed.replicas];
}

export function hasHeldRecords({ offset, highWatermark }: StoredLog): boolean {
  return offset > 0 || highWatermark > 0;
}

function requireNoConflict(
  target: TargetCluster,
  topics: readonly SelectedTopic[],
  existing: ReadonlyMap<string, Configs>,
): void {
  const logs = [...target.logs.values()].flat();
  const used = new Map(logs.filter((log) => hasHeldRecords(log) || log.isDamaged).map((log) => [log.topic, log]));
  // Kafka's metrics cannot tell a dot from an underscore, so it refuses names that differ only in those.
  const byMetricName = new Map(Array.from(existing.keys(), (name) => [name.replaceAll(".", "_"), name]));
  const conflicts = topics.flatMap(({ name, partitions }) => {
    const log = used.get(name);
    const count = target.partitions.get(name)?.length ?? 0;
    const namesake = byMetricName.get(name.replaceAll(".", "_")) ?? name;
    if (target.metadata.deleting?.includes(name) === true) return `${name} is still being deleted`;
    if (log?.isDamaged === true) return `${name}-${log.partition} is being repaired on broker ${log.broker}`;
    if (log !== undefined) return `${name}-${log.partition} has or had records on broker ${log.broker}`;
    if (count > partitions.length) return `${name} has ${count} partitions, and ${partitions.length} in the backup`;
    if (hasRestoreMark(existing.get(name) ?? {})) return `${name} has the temporary configs of an unfinished restore`;
    return lineIf(namesake !== name, `${name} collides with topic ${namesake}`);
  });
  if (conflicts.length === 0) return;
  const summary =
    "nothing was restored, because a restore never overwrites. Choose other topics with --topic, restore one under " +
    "another name with --as, or delete these if you do not need their records:";
  const advice = lineIf(
    target.metadata.restore !== undefined,
    "To add users, ACLs or quotas to an earlier restore, use --metadata-only. To move a group, use odradek groups reset.",
  );
  throw restoreError(joined([summary, ...conflicts.toSorted(), ...advice], "\n  "));
}

function inSyncWarning({ model, metadata }: TargetCluster, configs: Configs, replicas: number): string[] {
  const byDefault = metadata.minInsyncReplicas ?? model.minInsyncReplicas;
  return tooFewReplicasLine(Number(configs["min.insync.replicas"] ?? byDefault), replicas);
}

function retentionWarnings(
  { model, metadata }: TargetCluster,
  { copy, partitions }: SelectedTopic,
  configs: Configs,
  wallMs: number,
): string[] {
  if (isRetentionSuspended(configs)) return ["its retention is suspended. Run odradek retention confirm afterwards."];
  const defaults = { ...model.settings.retention, ...metadata.retention };
  const warnings = Object.entries(defaults)
    .filter(([key, value]) => !(key in configs) && value !== (copy.inherited[key] ?? value))
    .map(
      ([key, value]) => `${key} is ${value} by this cluster's default, and was ${copy.inherited[key]} by the source's.`,
    );
  const effective = { ...defaults, ...configs };
  if (effective["cleanup.policy"]?.includes("delete") !== true) return warnings;
  const amounts = {
    "retention.ms": partitions.map(({ oldestMs }) => wallMs - oldestMs),
    "retention.bytes": partitions.map(({ bytes }) => bytes),
  };
  for (const [key, values] of Object.entries(amounts)) {
    const limit = Number(effective[key]);
    if (limit >= 0 && values.some((value) => value > limit))
      warnings.push(`${key}=${limit} will delete restored records soon after the start. --keep-records prevents that.`);
  }
  return warnings;
}
