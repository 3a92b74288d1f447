import { sleep } from "../../host/wait.ts";
import type { TopicDescription } from "../../kafka/client/admin/cluster-admin.ts";
import type { KafkaClient } from "../../kafka/client/kafka-client.ts";
import { ignoreOperational } from "../../lib/error.ts";
import type { Admin } from "../admin.ts";
import { isOwnTopic } from "../own-topics.ts";
import { readEndHistories, type PartitionEnd } from "./end-history.ts";
import { frequentKeys } from "./frequent-keys.ts";
import { readRefusals, type RefusalFacts } from "./refusals.ts";
import { topicWrites, type TopicWrites } from "./topic-writes.ts";

/** What the brokers know of the writes to some topics, as plain data. */
export interface TopicFacts extends RefusalFacts {
  /** Omits a topic unless each of its partitions has a history. */
  readonly writes: readonly TopicWrites[];
  readonly suspects: readonly SuspectTopic[];
  /** How many topics were left out of `writes` because of the survey's limit. */
  readonly omittedTopics: number;
}

/** Further facts about a topic that has a leading partition, or has refused writes for lack of replicas. */
export interface SuspectTopic {
  readonly topic: string;
  /** Null if the caller may not read the topic's configs. */
  readonly isCompacted: boolean | null;
  /** False if the caller may not find it out. */
  readonly isUnderMinIsr: boolean;
  /** Whether most of the leading partition's newest records have a key. Null if they cannot be read. */
  readonly isKeyed: boolean | null;
}

export interface TopicSurveyOptions {
  /** Keeps only the refusals for these topics, which need not exist. By default all are kept. */
  readonly names?: readonly string[] | undefined;
  /** If a broker keeps no history, measures its writes for this long instead. */
  readonly observeMs?: number | undefined;
}

const PARTITIONS_MAX = 10_000;
const SUSPECTS_MAX = 20;
const KEYED_SAMPLE_RECORDS = 20;
const NO_RETRIES = { retryTimeoutMs: 0, hasFreshLeaders: true };

/** Rejects if no broker responds. The refusals include those for topics that do not exist. */
export async function surveyTopics(
  admin: Admin,
  topics: readonly TopicDescription[],
  { names, observeMs }: TopicSurveyOptions = {},
): Promise<TopicFacts> {
  const surveyed = withinLimit(topics);
  await admin.client.metadata(surveyed.map(({ name }) => name));
  const [writes, told] = await Promise.all([readWrites(admin.client, surveyed, observeMs), readRefusals(admin.client)]);
  const refusals = told.refusals.filter(({ topic }) => names === undefined || names.includes(topic ?? ""));
  const leading = new Map(writes.flatMap(({ topic, leading: at }) => (at === null ? [] : [[topic, at] as const])));
  const short = new Set(refusals.filter(({ kind }) => kind === "too-few-replicas").map(({ topic }) => topic));
  const suspects = topics.filter(({ name }) => (leading.has(name) && !isOwnTopic(name)) || short.has(name));
  return {
    ...told,
    refusals,
    writes,
    suspects: await examine(admin, suspects.slice(0, SUSPECTS_MAX), leading),
    omittedTopics: topics.length - surveyed.length,
  };
}

function withinLimit(topics: readonly TopicDescription[]): TopicDescription[] {
  let left = PARTITIONS_MAX;
  return topics.filter(({ partitions }) => {
    if (partitions.length > left) return false;
    left -= partitions.length;
    return true;
  });
}

async function readWrites(
  client: KafkaClient,
  topics: readonly TopicDescription[],
  observeMs: number | undefined,
): Promise<TopicWrites[]> {
  const partitions = topics.flatMap(({ name, partitions: all }) =>
    all.map(({ index }) => ({ topic: name, partition: index })),
  );
  const told = await readEndHistories(client, partitions, NO_RETRIES);
  const mustObserve = observeMs !== undefined && told.some(({ history }) => history.length === 0);
  const byTopic = new Map<string, PartitionEnd[]>(topics.map(({ name }) => [name, []]));
  for (const end of mustObserve ? await observe(client, told, observeMs) : told) byTopic.get(end.topic)?.push(end);
  return topics.flatMap(({ name, partitions: all }) => {
    const ends = byTopic.get(name) ?? [];
    return (ends.length === all.length ? topicWrites(name, ends) : undefined) ?? [];
  });
}

/** Makes a history of two samples. */
async function observe(client: KafkaClient, first: readonly PartitionEnd[], ms: number): Promise<PartitionEnd[]> {
  const { clock, timers } = client.host;
  const startMs = clock.monotonicMs();
  await sleep(timers, ms);
  const second = await readEndHistories(client, first, NO_RETRIES);
  const ageMs = Math.round(clock.monotonicMs() - startMs);
  const before = new Map(first.map(({ topic, partition, endOffset }) => [`${topic}-${partition}`, endOffset]));
  return second.map((end) => {
    const offset = Math.min(before.get(`${end.topic}-${end.partition}`) ?? Infinity, end.endOffset);
    const present = { ageMs: 0, offset: end.endOffset };
    return { ...end, history: [{ ageMs, offset }, present] };
  });
}

async function examine(
  { client, cluster }: Admin,
  topics: readonly TopicDescription[],
  leading: ReadonlyMap<string, number>,
): Promise<SuspectTopic[]> {
  if (topics.length === 0) return [];
  const resources = topics.map(({ name }) => ({ type: "topic" as const, name }));
  const keys = ["cleanup.policy", "min.insync.replicas"];
  const configs = await cluster.describeConfigs(resources, { synonyms: false, keys }).catch(ignoreOperational);
  return Promise.all(
    topics.map(async ({ name: topic, partitions }, index) => {
      const valueOf = (key: string): string => configs?.[index]?.entries.find(({ name }) => name === key)?.value ?? "";
      const policy = valueOf("cleanup.policy");
      const isCompacted = policy === "" ? null : policy.includes("compact");
      const partition = leading.get(topic);
      return {
        topic,
        isCompacted,
        isUnderMinIsr: partitions.some(({ isr }) => isr.length < Number(valueOf("min.insync.replicas"))),
        isKeyed: partition !== undefined && isCompacted === false && (await hasKeys(client, topic, partition)),
      };
    }),
  );
}

async function hasKeys(client: KafkaClient, topic: string, partition: number): Promise<boolean | null> {
  const sample = await frequentKeys(client, { topic, partition }, KEYED_SAMPLE_RECORDS).catch(ignoreOperational);
  if (sample === undefined) return null;
  const keyless = sample.keys.find(({ key }) => key === null)?.count ?? 0;
  return keyless < sample.sampled / 2;
}
