import { outcomeText, type TopicDescription } from "../../kafka/client/admin/cluster-admin.ts";
import { partitionOffsets, type OffsetResult, type OffsetSpec } from "../../kafka/client/partition-offsets.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { isRetentionSuspended } from "../../kafka/marks/suspended-retention.ts";
import { must } from "../../lib/assert.ts";
import { forEach } from "../../lib/async/for-each.ts";
import { ignoreOperational } from "../../lib/error.ts";
import type { Admin } from "../admin.ts";
import { leaderSizes } from "../partition-extents.ts";
import { firstRecordIn } from "../time-search.ts";
import { byUrgency, cutoffMs, forecast, isProblem, type Forecast, type TopicProblem } from "./forecast.ts";
import { hasRestoreMark } from "../../kafka/marks/marks.ts";
import { resumedSettings, type Configs, type Settings } from "./settings.ts";
import { configValues, describeRetention, ownTopicConfigs } from "./topic-configs.ts";

export interface RetentionPlan {
  /** The suspended topics, first those that will delete records. */
  readonly topics: readonly Forecast[];
  /** The topics for which that could not be worked out. */
  readonly problems: readonly TopicProblem[];
}

interface Suspended extends TopicDescription {
  readonly own: Configs;
  readonly settings: Settings;
}

const READS_AT_ONCE = 8;
const NO_DEFAULTS =
  "the brokers' defaults can't be read. That needs a running replica, and DescribeConfigs on the cluster";

/** Works out what the named topics, or else all, would delete if their retention were resumed. Changes nothing. */
export async function surveyRetention(admin: Admin, names: readonly string[], wallMs: number): Promise<RetentionPlan> {
  const { suspended, problems } = await findSuspended(admin, new Set(names));
  const [starts, ends, firstKept, bytes] = await Promise.all([
    offsetsAt(admin, suspended, () => "earliest"),
    offsetsAt(admin, suspended, () => "latest"),
    offsetsAt(admin, suspended, (settings) => cutoffMs(settings, wallMs) ?? "earliest"),
    partitionBytes(admin, suspended),
  ]);
  const firstRecords = await firstRecordOffsets(admin, starts, ends, firstKept);
  const topics: Forecast[] = [];
  for (const topic of suspended) {
    const partitions = topic.partitions.map(({ index }) => {
      const key = `${topic.name}-${index}`;
      return {
        index,
        start: firstRecords.get(key) ?? starts.get(key),
        end: ends.get(key),
        firstKept: firstKept.get(key),
        bytes: bytes.get(key),
      };
    });
    const result = forecast(topic, partitions);
    if (isProblem(result)) problems.push(result);
    else topics.push(result);
  }
  return { topics: topics.toSorted(byUrgency), problems };
}

async function findSuspended(
  admin: Admin,
  names: ReadonlySet<string>,
): Promise<{ suspended: Suspended[]; problems: TopicProblem[] }> {
  const all = await admin.cluster.topics({ internal: names.size > 0 });
  const topics = names.size === 0 ? all : all.filter(({ name }) => names.has(name));
  const existing = new Set(topics.map(({ name }) => name));
  const absent = [...names].filter((name) => !existing.has(name));
  const problems = absent.map((name) => ({
    name,
    error: "it does not exist, or this user may not describe it: see odradek topics list",
  }));
  const [results, brokers] = await Promise.all([describeRetention(admin.cluster, topics), brokerConfigs(admin)]);
  const suspended: Suspended[] = [];
  for (const [index, topic] of topics.entries()) {
    const { name, partitions } = topic;
    const result = must(results[index], "the topic's configs");
    const own = ownTopicConfigs(result.entries);
    if (result.code !== ErrorCode.NONE) {
      problems.push({ name, error: `its configs can't be read: ${outcomeText(result)}` });
    } else if (hasRestoreMark(own)) {
      problems.push({ name, error: "a restore of its records is unfinished. Let it finish, or run it again" });
    } else if (isRetentionSuspended(own)) {
      const holders = [...new Set(partitions.flatMap(({ replicas }) => replicas))];
      const defaults = holders.map((id) => brokers.get(id)).filter((configs) => configs !== undefined);
      if (defaults.length === 0) problems.push({ name, error: NO_DEFAULTS });
      else suspended.push({ ...topic, own, settings: resumedSettings(own, defaults) });
    }
  }
  return { suspended, problems };
}

/** A topic's synonyms would not do: they leave out log.retention.hours. */
export async function brokerConfigs({ cluster }: Admin): Promise<Map<number, Configs>> {
  const results = await cluster.describeBrokers({ synonyms: false });
  const described = results.filter(({ code }) => code === ErrorCode.NONE);
  return new Map(described.map(({ resource, entries }) => [Number(resource.name), configValues(entries)]));
}

/** By topic-partition. Does not wait for partitions that have no leader. */
async function offsetsAt(
  { client }: Admin,
  topics: readonly Suspended[],
  specOf: (settings: Settings) => OffsetSpec,
): Promise<Map<string, OffsetResult>> {
  const queries = topics.flatMap(({ name, partitions, settings }) =>
    partitions
      .filter(({ leader }) => leader >= 0)
      .map(({ index }) => ({ topic: name, partition: index, at: specOf(settings) })),
  );
  const results = await partitionOffsets(client, queries);
  return new Map(results.map((result) => [`${result.topic}-${result.partition}`, result]));
}

/**
 * For the partitions that seem to have expired records. One that was refilled after a loss begins with a gap, whose offsets
 * would count as such. A partition that can't be read is left out, which only makes its figures higher.
 */
async function firstRecordOffsets(
  { client }: Admin,
  starts: ReadonlyMap<string, OffsetResult>,
  ends: ReadonlyMap<string, OffsetResult>,
  firstKept: ReadonlyMap<string, OffsetResult>,
): Promise<Map<string, OffsetResult>> {
  const found = new Map<string, OffsetResult>();
  await forEach([...starts], READS_AT_ONCE, async ([key, start]) => {
    const end = ends.get(key);
    const isKnown = start.code === ErrorCode.NONE && end?.code === ErrorCode.NONE;
    if (!isKnown || firstKept.get(key)?.offset === start.offset) return;
    const range = { topic: start.topic, partition: start.partition, from: start.offset, to: end.offset };
    const first = await firstRecordIn(client, range).catch(ignoreOperational);
    if (first !== undefined) found.set(key, { ...start, offset: first.offset });
  });
  return found;
}

/** The sizes of the leaders' logs, by topic-partition, for topics that limit them. */
function partitionBytes({ client }: Admin, topics: readonly Suspended[]): Promise<Map<string, number>> {
  const limited = topics.filter(({ settings }) => settings.retentionBytes >= 0);
  const led = limited.flatMap(({ name: topic, partitions }) =>
    partitions.flatMap(({ index: partition, leader }) => (leader < 0 ? [] : { topic, partition, leader })),
  );
  return leaderSizes(client, led);
}
