import type { TopicFacts } from "../../../admin/health/facts.ts";
import { replicationFactor } from "../../../admin/health/predicates.ts";
import { defaultMinIsr, MIN_ISR, withReplicationDefaults } from "../../../kafka/config/replication-defaults.ts";
import { formatAddress } from "../../../lib/network/address.ts";
import { must } from "../../../lib/assert.ts";
import { OperationalError } from "../../../lib/error.ts";
import { maxOf, minOf } from "../../../lib/collections/lists.ts";
import { decodeProperties } from "../../../lib/java/properties.ts";
import { someOf } from "../../../lib/text/wording.ts";
import { SCHEMAS_TOPIC } from "../../../schemas/topic.ts";
import { brokerHosts, defaultReplicas } from "../cluster-file/brokers.ts";
import { membersOf, type ClusterSpec } from "../cluster-file/spec.ts";
import { hasData } from "../identity/stored-data.ts";
import { SHARE_STATE_DEFAULTS, SHARE_STATE_TOPIC, shareStateSettings } from "../kraft/groups/state-topic.ts";
import { settingsPath } from "../layout.ts";
import { brokerSettings } from "../node-files/settings.ts";
import { commonView, skippedIds, type SiteFacts } from "../survey/facts.ts";
import type { ReplicaChange } from "./steps.ts";

/** Keeps the topics' replicas and min.insync.replicas in step with the number of hosts. */

const INTERNAL_TOPICS = [
  { topic: "__consumer_offsets", factorKey: "offsets.topic.replication.factor", minKey: undefined },
  {
    topic: "__transaction_state",
    factorKey: "transaction.state.log.replication.factor",
    minKey: "transaction.state.log.min.isr",
  },
  SHARE_STATE_TOPIC,
] as const;

const topicsOf = ({ cluster }: SiteFacts): readonly TopicFacts[] => commonView(cluster)?.topics ?? [];
const isNarrower = ({ partitions }: TopicFacts, factor: number): boolean =>
  partitions.some((partition) => replicationFactor(partition) < factor);

/** A replication setting, as each host's brokers are to have it. */
export function valuesOf(spec: ClusterSpec, key: string): number[] {
  return brokerHosts(spec).map((node) => {
    const settings = brokerSettings(spec, node, membersOf(spec));
    const defaults = { ...SHARE_STATE_DEFAULTS, ...shareStateSettings(defaultReplicas(spec), settings) };
    return Number(settings.get(key)?.value ?? defaults[key] ?? 1);
  });
}

/** The minimum that a partition without one of its own is to have. */
export function wantedMinIsr(spec: ClusterSpec): (replicas: number) => number {
  const stated = maxOf(valuesOf(spec, MIN_ISR));
  const isUnstated = brokerHosts(spec).some((node) => !brokerSettings(spec, node, membersOf(spec)).has(MIN_ISR));
  return (replicas) => Math.max(stated, isUnstated ? defaultMinIsr(replicas) : 1);
}

/** The internal topics that were created when there were fewer brokers. */
export function widenings(spec: ClusterSpec, survey: SiteFacts): ReplicaChange[] {
  if (skippedIds(survey).length > 0) return [];
  const internal = INTERNAL_TOPICS.flatMap(({ topic, factorKey, minKey }) => {
    const found = topicsOf(survey).find(({ name }) => name === topic);
    if (found === undefined) return [];
    const factor = minOf(valuesOf(spec, factorKey), brokerHosts(spec).length);
    if (!isNarrower(found, factor)) return [];
    const minIsr = minKey && minOf(valuesOf(spec, minKey), factor);
    return { topic, factor, ...(minIsr !== undefined && minIsr > (survey.topicMinIsr?.get(topic) ?? 1) && { minIsr }) };
  });
  return [...internal, ...schemaWidening(spec, survey)];
}

function schemaWidening({ replicas, ports }: ClusterSpec, survey: SiteFacts): ReplicaChange[] {
  const found = topicsOf(survey).find(({ name }) => name === SCHEMAS_TOPIC);
  if (replicas === undefined || ports.registry === undefined || found === undefined) return [];
  return isNarrower(found, replicas) ? [{ topic: found.name, factor: replicas }] : [];
}

/** The topics that have more replicas than there will be hosts. */
export function tooWide(spec: ClusterSpec, survey: SiteFacts): string[] {
  const hostCount = brokerHosts(spec).length;
  return topicsOf(survey)
    .filter(({ partitions }) => partitions.some((partition) => replicationFactor(partition) > hostCount))
    .map(({ name }) => name);
}

/** Lets those topics take writes with the replicas that remain, and while one of them restarts. */
export function narrowedMinIsr(spec: ClusterSpec): number {
  return Math.max(1, brokerHosts(spec).length - 1);
}

export function narrowings(spec: ClusterSpec, survey: SiteFacts): ReplicaChange[] {
  const minIsr = narrowedMinIsr(spec);
  return tooWide(spec, survey)
    .filter((topic) => (survey.topicMinIsr?.get(topic) ?? 0) > minIsr)
    .map((topic) => ({ topic, minIsr }));
}

/**
 * The range of min.insync.replicas in the brokers' files, which differ after an interrupted run. Undefined if none has run.
 * Where Odradek's file has none, the minimum is that of a partition with `replicas`, or with the file's default factor.
 */
export function presentMinIsr(
  spec: ClusterSpec,
  { servers, departed }: SiteFacts,
  replicas?: number,
): { lowest: number; highest: number } | undefined {
  const path = settingsPath(spec, "kafka");
  const all = [...servers, ...departed].flatMap(({ facts }) => (facts && hasData(facts, "kafka") ? facts : []));
  // A retired broker keeps its file, so files without a unit count only after `destroy`.
  const installed = all.filter(({ units }) => units.kafka.isLoaded);
  const values = (installed.length > 0 ? installed : all).flatMap(({ files, release }) => {
    const bytes = files.get(path);
    if (bytes === undefined) return [];
    try {
      const properties = withReplicationDefaults(decodeProperties(bytes, path));
      const factor = replicas ?? Number(properties.get("default.replication.factor")?.value ?? 1);
      return Number(properties.get(MIN_ISR)?.value ?? (release?.engine === "apache" ? 1 : defaultMinIsr(factor)));
    } catch (error) {
      if (!(error instanceof OperationalError)) throw error;
      return [];
    }
  });
  return values.length === 0 ? undefined : { lowest: minOf(values), highest: maxOf(values) };
}

/** Apache has one min.insync.replicas for all topics. It rises with the hosts only when each has a replica to spare for it. */
export function withSafeMinIsr(spec: ClusterSpec, survey: SiteFacts): ClusterSpec {
  const present = presentMinIsr(spec, survey)?.lowest ?? spec.saved?.minInsyncReplicas;
  if (present === undefined || spec.nodes.some(({ settings }) => settings.has(MIN_ISR))) return spec;
  const wanted = maxOf(valuesOf(spec, MIN_ISR));
  if (!(wanted > present)) return spec;
  const widened = widenings(spec, survey).filter(({ factor = 0 }) => factor > wanted);
  const narrow = topicsOf(survey)
    .filter((topic) => isNarrower(topic, wanted + 1) && survey.topicMinIsr?.has(topic.name) !== true)
    .map(({ name }) => name)
    .filter((name) => !widened.some(({ topic }) => topic === name));
  if (narrow.length === 0 && survey.cluster.brokers.size > 0) return spec;
  const reason =
    narrow.length === 0
      ? "no broker responds, so the topics are unknown. Deploy again to raise it."
      : `some topics have fewer than ${wanted + 1} replicas: ${someOf(narrow)}. ` +
        `After this deploy, run "${alterCommand(spec)}" for each, and deploy again.`;
  const property = { key: MIN_ISR, value: String(present), origin: spec.file, line: undefined };
  return {
    ...spec,
    nodes: spec.nodes.map((node) => ({ ...node, settings: new Map([...node.settings, [MIN_ISR, property]]) })),
    heldMinIsr: present,
    warnings: [...spec.warnings, `${spec.file}: ${MIN_ISR} stays ${present}, because ${reason}`],
  };
}

/** The topics that the cluster file's own min.insync.replicas would newly exceed. */
export function belowMinIsr(spec: ClusterSpec, survey: SiteFacts): string[] {
  const topics = topicsOf(survey).filter(({ name }) => survey.topicMinIsr?.has(name) !== true);
  if (topics.length === 0) return [];
  const [values, present] = [valuesOf(spec, MIN_ISR), presentMinIsr(spec, survey)];
  const wanted = maxOf(values);
  const rises = present !== undefined && (wanted > present.highest || minOf(values) > present.lowest);
  const widened = widenings(spec, survey).filter(({ factor = 0 }) => factor >= wanted);
  const narrowed = wanted > brokerHosts(spec).length ? tooWide(spec, survey) : [];
  return topics
    .filter((topic) => (rises && isNarrower(topic, wanted)) || narrowed.includes(topic.name))
    .map(({ name }) => name)
    .filter((name) => !widened.some(({ topic }) => topic === name));
}

/** It names a broker, because servers with Apache's engine have no odradek command. */
export function alterCommand(spec: ClusterSpec, brokers: number = Infinity): string {
  const bootstrap = formatAddress({ host: must(brokerHosts(spec)[0], "node").address, port: spec.ports.kafka });
  return `odradek topics alter TOPIC --replication-factor ${Math.min(defaultReplicas(spec), brokers)} --bootstrap ${bootstrap}`;
}
