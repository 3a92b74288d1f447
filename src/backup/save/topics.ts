import type { TopicDescription } from "../../kafka/client/cluster-admin.ts";
import { ZERO_UUID } from "../../codec/model.ts";
import { ErrorCode, errorName } from "../../kafka/protocol/error-codes.ts";
import { must } from "../../lib/assert.ts";
import { OperationalError } from "../../lib/error.ts";
import { someOf } from "../../lib/wording.ts";
import { readBounds, readSettings, type Bounds, type TopicSettings } from "../cluster-reads.ts";
import { partitionDirectory, type TopicCopy } from "../format/manifest.ts";
import { requireSize } from "../format/record-files.ts";
import type { Transfer } from "../transfer.ts";
import { compareLastRecord, skipDeleted, type Continuity, type SourcePartition } from "./copy-partition.ts";
import type { Store } from "./store.ts";

/** Brings the manifest's topics up to date with the cluster's, and finds what there is to copy. */

interface SourceTopic extends TopicDescription {
  readonly settings: TopicSettings;
  readonly bounds: readonly Bounds[];
  readonly leaderEpochs: readonly (number | undefined)[];
}

export interface Work extends SourcePartition {
  readonly end: number;
  /** The error code of the request for `end`. */
  readonly code: number;
  /** Compaction has had time to remove a tombstone that was written after the last run. */
  readonly mayMissTombstones: boolean;
}

export interface SurveyedTopics {
  readonly copies: readonly TopicCopy[];
  readonly work: readonly Work[];
}

/** The broker defaults that decide which records a topic keeps, and how large a restored batch may be. */
const INHERITED = ["cleanup.policy", "retention.ms", "retention.bytes", "message.timestamp.type", "max.message.bytes"];

export async function surveyTopics(transfer: Transfer, store: Store): Promise<SurveyedTopics> {
  const { admin, options } = transfer;
  const { manifest } = store;
  const latest = new Map(manifest.topics.map((copy) => [copy.name, copy]));
  const listed = await admin.cluster.topics({ internal: false });
  const names = new Set(listed.map(({ name }) => name));
  const unknown = (options.topics ?? []).filter((name) => !names.has(name));
  if (unknown.length > 0)
    throw new OperationalError(
      "UNKNOWN_TOPIC_OR_PARTITION",
      `--topic ${someOf(unknown)}: the cluster has no such topic, or it is an internal one`,
    );
  const topics = await describe(
    transfer,
    listed.filter(({ name }) => options.topics?.includes(name) ?? true),
  );
  const evidence = await compareCopies(transfer, store, topics, latest);

  for (const copy of options.topics === undefined ? latest.values() : []) {
    if (names.has(copy.name) || copy.retiredMs !== undefined) continue;
    copy.retiredMs = manifest.startedMs;
    transfer.notice(`Topic ${copy.name} is no longer in the cluster. The backup keeps its records.`);
  }
  const copies: TopicCopy[] = [];
  const work: Work[] = [];
  for (const topic of topics) {
    let copy = latest.get(topic.name);
    if (copy !== undefined && !isSameTopic(copy, topic, evidence.get(topic) ?? new Set())) {
      copy.retiredMs ??= manifest.startedMs;
      transfer.notice(
        `Topic ${topic.name} was recreated or truncated since the last run, so it is copied again. The earlier copy ` +
          "is kept, and a restore names the --until that selects it.",
      );
      copy = undefined;
    }
    if (copy === undefined) manifest.topics.push((copy = newCopy(manifest.topics.length + 1, topic.name)));
    copies.push(copy);
    for (const one of update(transfer, store, copy, topic)) work.push(one);
  }
  return { copies, work };
}

async function describe(transfer: Transfer, listed: readonly TopicDescription[]): Promise<SourceTopic[]> {
  const { admin } = transfer;
  const allSettings = await readSettings(
    admin,
    listed.map(({ name }) => name),
  );
  const readable = listed.flatMap((topic) => {
    const settings = must(allSettings.get(topic.name), "the topic's configs");
    const code = topic.partitions.length === 0 ? ErrorCode.LEADER_NOT_AVAILABLE : settings.code;
    if (code === ErrorCode.NONE) return { ...topic, settings };
    transfer.problems.push(`Topic ${topic.name} was not copied: describing it failed with ${errorName(code)}.`);
    return [];
  });
  const partitions = readable.flatMap(({ name: topic, partitions: all }) =>
    all.map(({ index: partition }) => ({ topic, partition })),
  );
  const bounds = await readBounds(admin, partitions, { readCommitted: true });
  let at = 0;
  return readable.map((topic) => ({
    ...topic,
    bounds: bounds.slice(at, (at += topic.partitions.length)),
    leaderEpochs: topic.partitions.map(
      ({ index }) => admin.client.partition({ topic: topic.name, partition: index })?.leaderEpoch,
    ),
  }));
}

/** Kafka 2.7.1 has no topic IDs, and no version reports a truncation, so the records themselves are compared. */
async function compareCopies(
  transfer: Transfer,
  store: Store,
  topics: readonly SourceTopic[],
  latest: ReadonlyMap<string, TopicCopy>,
): Promise<Map<SourceTopic, Set<Continuity>>> {
  const { client } = transfer.admin;
  const evidence = new Map(topics.map((topic) => [topic, new Set<Continuity>()]));
  const known = topics.flatMap((topic) => {
    const copy = latest.get(topic.name);
    return copy?.partitions.map((_, index) => ({ topic, source: sourceOf(store, copy, topic, index) })) ?? [];
  });
  await transfer.inLanes(known, async ({ topic, source }, channel) => {
    for (const file of source.copy.files) await requireSize(client.host, source.directory, file);
    const found = must(evidence.get(topic), "the topic's evidence");
    const bounds = topic.bounds[source.partition];
    if (bounds !== undefined && bounds.code !== ErrorCode.NONE) return;
    if (bounds === undefined || bounds.end < source.copy.next) found.add("different");
    else found.add(await compareLastRecord(client, source, channel));
  });
  return evidence;
}

/** A topic's ID changes when its brokers are swapped for Apache's, so equal records count for more. */
function isSameTopic(copy: TopicCopy, { id }: SourceTopic, evidence: ReadonlySet<Continuity>): boolean {
  if (evidence.has("different")) return false;
  if (evidence.has("same")) return true;
  return copy.topicId === null || id === ZERO_UUID ? copy.retiredMs === undefined : copy.topicId === id;
}

function update(transfer: Transfer, store: Store, copy: TopicCopy, topic: SourceTopic): Work[] {
  const { overrides, effective } = topic.settings;
  const first = must(topic.partitions[0], "the first partition");
  const isLate = store.manifest.startedMs - copy.seenMs > Number(effective["delete.retention.ms"]);
  copy.seenMs = store.manifest.startedMs;
  copy.retiredMs = undefined;
  copy.topicId = topic.id === ZERO_UUID ? null : topic.id;
  copy.replicationFactor = first.replicas.length - first.adding.length;
  copy.configs = overrides;
  copy.inherited = Object.fromEntries(
    Object.entries(effective).filter(([key]) => INHERITED.includes(key) && !(key in overrides)),
  );
  return topic.bounds.flatMap(({ code, start, end }, index) => {
    copy.partitions[index] ??= { next: Math.max(0, start), complete: false, files: [] };
    const source = sourceOf(store, copy, topic, index);
    if (code === ErrorCode.NONE) skipDeleted(transfer, source, start);
    source.copy.complete = code === ErrorCode.NONE && source.copy.next >= end;
    const mayMissTombstones = isLate && source.compacted && source.copy.last !== undefined;
    return source.copy.complete ? [] : { ...source, end, code, mayMissTombstones };
  });
}

function sourceOf(
  { root }: Store,
  copy: TopicCopy,
  { settings, leaderEpochs }: SourceTopic,
  partition: number,
): SourcePartition {
  return {
    topic: copy.name,
    partition,
    directory: partitionDirectory(root, copy, partition),
    copy: must(copy.partitions[partition], "the partition's copy"),
    compacted: settings.effective["cleanup.policy"]?.includes("compact") === true,
    leaderEpoch: leaderEpochs[partition],
  };
}

function newCopy(number: number, name: string): TopicCopy {
  return {
    number,
    name,
    topicId: null,
    seenMs: 0,
    replicationFactor: 1,
    configs: {},
    inherited: {},
    partitions: [],
    groups: [],
  };
}
