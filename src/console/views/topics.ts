import type { Admin } from "../../admin/admin.ts";
import { partitionJudge, partitionsOf, type PartitionService } from "../../admin/health/impact.ts";
import { isOffline, isUnderReplicated, replicationFactor } from "../../admin/health/predicates.ts";
import { withMoves } from "../../admin/health/snapshot.ts";
import { readRanges, storedReplicas } from "../../admin/partition-extents.ts";
import { protectedAmong } from "../../admin/protection.ts";
import { partitionsIn } from "../../admin/transactions.ts";
import { executeTrim, planTrim, surveyTrim } from "../../admin/trim.ts";
import { within } from "../../host/wait.ts";
import type { TopicDescription } from "../../kafka/client/admin/cluster-admin.ts";
import { brokerError, type ClusterMetadata, type KafkaClient } from "../../kafka/client/kafka-client.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { must } from "../../lib/assert.ts";
import { ignoreOperational, OperationalError } from "../../lib/error.ts";
import {
  responds,
  serversIn,
  withoutRefusingLeader,
  type ClusterSample,
  type PartitionSample,
} from "../monitor/sample.ts";
import { LEADER_WAIT_MS } from "./records.ts";

/** Topics as the console shows them. What a broker cannot report is null, so that the rest can still be shown. */

export interface TopicSummary {
  readonly name: string;
  readonly internal: boolean;
  readonly partitions: number;
  readonly replicationFactor: number;
  readonly underReplicated: number;
  readonly offline: number;
  /** The partitions with a leader that refuses writes with acks=all, if there are any. */
  readonly unwritable?: number | undefined;
  /** Those whose leader does not respond, if there are any. */
  readonly unavailable?: number | undefined;
  /** Those without another fault that have an in-sync replica which was not seen to respond, if there are any. */
  readonly unknown?: number | undefined;
}

export interface TopicUsage {
  readonly name: string;
  /** The offsets between start and end. Compaction and transaction markers make the true count lower. */
  readonly records: number | null;
  /** Of all replicas on the brokers that responded. */
  readonly bytes: number | null;
  readonly isProtected?: true;
}

export interface PartitionView {
  readonly partition: number;
  /** -1 if there is none. */
  readonly leader: number;
  readonly start: number | null;
  readonly end: number | null;
  /** The first is the preferred leader. */
  readonly replicas: { readonly broker: number; readonly inSync: boolean; readonly bytes: number | null }[];
}

export interface TopicView extends TopicSummary {
  /** The live brokers, and any other that has a replica. One is `silent` if it is registered, but does not respond. */
  readonly brokers: { readonly id: number; readonly live: boolean; readonly silent?: true }[];
  readonly partitionViews: PartitionView[];
}

/** What the monitor has seen of the servers. The metadata alone stays as it was while ZooKeeper has no quorum. */
export type SampleSource = () => Promise<ClusterSample>;

const PATIENCE_MS = 1000;
const BRIEFLY = { retryTimeoutMs: LEADER_WAIT_MS };
const ONCE = { retryTimeoutMs: 0 };

type Judge = (partition: PartitionSample) => PartitionService;

/** Sorted by name. */
export async function topicSummaries(
  { client }: Admin,
  source: SampleSource,
): Promise<{ brokers: number; topics: TopicSummary[] }> {
  const { topics, brokers } = await withMoves(client, await currentMetadata(client, null, source));
  const sample = await source();
  const judge = partitionJudge(serversIn(sample));
  return { brokers: brokers.length, topics: topics.map((topic) => summaryOf(topic, served(topic, sample), judge)) };
}

/** Asks a broker that is registered and responds. One that has lost ZooKeeper would respond with what it last knew. */
async function currentMetadata(
  client: KafkaClient,
  topics: string[] | null,
  source: SampleSource,
): Promise<ClusterMetadata> {
  const ask = async (): Promise<ClusterMetadata> => {
    const { brokers, controller } = await source();
    const up = brokers.filter(({ state }) => state === "up");
    const from = (up.find(({ id }) => id === controller) ?? up[0])?.id;
    const known = from === undefined ? undefined : await client.metadata(topics, { from }).catch(ignoreOperational);
    return known ?? client.metadata(topics);
  };
  return (await unlessHung(client, source, ask())) ?? ask();
}

/** Waits for `work` only as long as the monitor sees no broker hang, which would hold it up until its requests time out. */
async function unlessHung<T extends object>(
  { host }: KafkaClient,
  source: SampleSource,
  work: Promise<T>,
): Promise<T | undefined> {
  let result = await within(host.timers, PATIENCE_MS, work);
  while (result === undefined && (await source()).brokers.every(({ state }) => state !== "unreachable"))
    result = await within(host.timers, PATIENCE_MS, work);
  return result;
}

function silentIn({ brokers }: ClusterSample): Set<number> {
  return new Set(brokers.filter((broker) => !responds(broker)).map(({ id }) => id));
}

function served(topic: TopicDescription, { refusingLeaders }: ClusterSample): PartitionSample[] {
  return partitionsOf(topic).map((partition) => withoutRefusingLeader(partition, refusingLeaders));
}

function summaryOf(
  { name, internal }: TopicDescription,
  partitions: readonly PartitionSample[],
  judge: Judge,
): TopicSummary {
  const services = partitions.filter((partition) => !isOffline(partition)).map(judge);
  const count = (...wanted: PartitionService[]): number => services.filter((one) => wanted.includes(one)).length;
  const [unavailable, unwritable, unknown] = [
    count("unavailable"),
    count("belowMinIsr", "stalled", "full"),
    count("unknown"),
  ];
  return {
    name,
    internal,
    partitions: partitions.length,
    replicationFactor: partitions[0] === undefined ? 0 : replicationFactor(partitions[0]),
    underReplicated: partitions.filter(isUnderReplicated).length,
    offline: partitions.filter(isOffline).length,
    ...(unwritable > 0 && { unwritable }),
    ...(unavailable > 0 && { unavailable }),
    ...(unknown > 0 && { unknown }),
  };
}

/** Takes a few requests to each broker, and one for the configs of each thousand topics. */
export async function topicUsages(admin: Admin): Promise<TopicUsage[]> {
  const partitions = await partitionsIn(admin, {});
  const { client } = admin;
  const names = [...new Set(partitions.map(({ topic }) => topic))];
  const [rangeOf, stored, guarded] = await Promise.all([
    readRanges(client, partitions, BRIEFLY),
    storedReplicas(client, client.brokerIds, ONCE),
    protectedAmong(admin.cluster, names).catch(ignoreOperational),
  ]);
  const records = new Map<string, number | null>();
  for (const at of partitions) {
    const { start, end } = rangeOf(at);
    const sum = records.get(at.topic);
    records.set(at.topic, sum === null || start === undefined || end === undefined ? null : (sum ?? 0) + end - start);
  }
  const bytes = new Map<string, number>();
  for (const replica of stored) bytes.set(replica.topic, (bytes.get(replica.topic) ?? 0) + replica.bytes);
  return [...records].map(([name, count]) => ({
    name,
    records: count,
    bytes: bytes.get(name) ?? null,
    ...(guarded?.has(name) === true && { isProtected: true }),
  }));
}

/** Rejects with UNKNOWN_TOPIC_OR_PARTITION if the topic does not exist. */
export async function topicView(admin: Admin, topic: string, source: SampleSource): Promise<TopicView> {
  const metadata = await currentMetadata(admin.client, [topic], source);
  const found = must(metadata.topics[0], `the metadata of topic ${topic}`);
  if (found.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    throw new OperationalError("UNKNOWN_TOPIC_OR_PARTITION", `topic ${topic} does not exist`);
  if (found.errorCode !== ErrorCode.NONE) throw brokerError(`failed to describe topic ${topic}`, found.errorCode);
  const { topics, brokers } = await withMoves(admin.client, metadata);
  const described = must(topics[0], `topic ${topic}`);
  const skipped = silentIn(await source());
  const asked = partitionsOf(described).filter(({ leader }) => !skipped.has(leader));
  const { client } = admin;
  const responding = client.brokerIds.filter((id) => !skipped.has(id));
  const [rangeOf, stored = []] = await Promise.all([
    unlessHung(client, source, readRanges(client, asked, BRIEFLY)),
    unlessHung(client, source, storedReplicas(client, responding, ONCE)),
  ]);
  // The figures may have taken a while.
  const sample = await source();
  const partitions = served(described, sample);
  const silent = silentIn(sample);
  const sizes = new Map(
    stored.filter((one) => one.topic === topic).map((one) => [`${one.partition} ${one.broker}`, one.bytes]),
  );
  const live = new Set<number>(brokers.map(({ nodeId }) => nodeId));
  const ids = new Set([...live, ...partitions.flatMap(({ replicas }) => replicas)]);
  return {
    ...summaryOf(described, partitions, partitionJudge(serversIn(sample))),
    brokers: [...ids]
      .toSorted((a, b) => a - b)
      .map((id) => ({ id, live: live.has(id), ...(live.has(id) && silent.has(id) && { silent: true }) })),
    partitionViews: partitions.map(({ partition, leader, replicas, isr }) => ({
      partition,
      leader,
      start: rangeOf?.({ topic, partition }).start ?? null,
      end: rangeOf?.({ topic, partition }).end ?? null,
      replicas: replicas.map((broker) => ({
        broker,
        inSync: live.has(broker) && !silent.has(broker) && isr.includes(broker),
        bytes: sizes.get(`${partition} ${broker}`) ?? null,
      })),
    })),
  };
}

/** Deletes all records of a topic, or of one partition. Offsets continue where they were. */
export async function purgeTopic(
  admin: Admin,
  scope: { readonly topic: string; readonly partition?: number | undefined },
  timeoutMs: number,
): Promise<void> {
  const request = { ...scope, before: { kind: "end" } } as const;
  const { obstacles, steps } = planTrim(request, await surveyTrim(admin, request));
  if (obstacles.length > 0) throw new OperationalError("POLICY_VIOLATION", obstacles.join(". "));
  const failures = await executeTrim(admin, steps, timeoutMs);
  const [first] = failures;
  if (first === undefined) return;
  const [partition, code] = first;
  const which = `${failures.size} of ${steps.length} partitions, such as ${scope.topic}-${partition}`;
  throw brokerError(`failed to purge ${which}`, code);
}
