import { ZERO_UUID } from "../../../codec/model.ts";
import { fetchPartition } from "../../../kafka/client/fetch/fetch-partition.ts";
import { ErrorCode, errorName } from "../../../kafka/protocol/error-codes.ts";
import { must } from "../../../lib/assert.ts";
import { someOf } from "../../../lib/text/wording.ts";
import { partitionDirectory, recordFilePath, type TopicCopy } from "../format/manifest.ts";
import { requireSize } from "../format/record-files.ts";
import { SHORT_TIMEOUT_MS, type Transfer } from "../transfer.ts";
import { orFailure } from "./attempts.ts";
import { compareLastBatches, compareLastRecord, findGapOverLast, type Continuity } from "./compare-records.ts";
import type { SourcePartition } from "./copy-partition.ts";
import type { Cut, CutTopic } from "./cut.ts";
import { readTopology } from "./topology.ts";

/** Whether a topic is still the one that was copied. Kafka 2.7.1 has no topic IDs, and no version reports a truncation. */

/** What one partition shows, or why it could not be compared. Nothing is appended to its copy then. */
export type Evidence = Continuity | "idle" | "replaced" | { readonly message: string };

const RECREATED: Evidence = { message: "it was recreated during this run" };

/** A cluster that is restored from its disks can repeat an epoch and an end, so an idle partition is still compared this often. */
const COMPARISON_VALID_MS = 600_000;

/** By topic and partition. */
export async function compareCopies(
  transfer: Transfer,
  { topics, topology: { silent } }: Cut,
  latest: ReadonlyMap<string, TopicCopy>,
): Promise<Map<string, Evidence[]>> {
  const { client } = transfer.admin;
  const evidence = new Map(topics.map(({ name }): [string, Evidence[]] => [name, []]));
  const known = topics.flatMap((topic) => {
    const copy = latest.get(topic.name);
    return copy?.partitions.map((_, index) => ({ topic, copy, source: sourceOf(transfer, copy, topic, index) })) ?? [];
  });
  await transfer.inLanes(known, async ({ source }) => {
    for (const file of source.copy.files) await requireSize(client.host, recordFilePath(source.directory, file), file);
  });
  const nowMs = client.host.clock.wallMs();
  const idle = new Set<SourcePartition>();
  const readable: SourcePartition[] = [];
  for (const { topic, copy, source } of known) {
    const bounds = topic.bounds[source.partition];
    if (bounds?.code !== ErrorCode.NONE || bounds.highWatermark < source.copy.next) continue;
    const hasSameEnd = bounds.highWatermark === source.copy.next && bounds.end === source.copy.next;
    if (hasSameEnd && copy.topicId === topic.id && wasJustCompared(source, nowMs)) idle.add(source);
    else readable.push(source);
  }
  const compared = await compareLastBatches(transfer, readable);
  // A replaced leader that is cut off from the others also has less than the copy.
  const shorter: Evidence =
    silent.length === 0
      ? "different"
      : { message: `it is shorter than its copy, and broker ${someOf(silent)} does not respond to confirm that` };
  let retryTimeoutMs = transfer.options.timeoutMs;
  const compare = async (topic: CutTopic, source: SourcePartition, channel: string): Promise<Evidence> => {
    const bounds = topic.bounds[source.partition];
    if (bounds === undefined) return shorter;
    if (bounds.code !== ErrorCode.NONE) return { message: errorName(bounds.code) };
    const request = { channel, retryTimeoutMs };
    const offset = source.copy.next;
    if (bounds.highWatermark >= offset) return compareLastRecord(client, source, request);
    // After a restart, the high watermark can be below records that the log still has.
    const { bytes } = await fetchPartition(client, {
      ...source,
      ...request,
      offset,
      bytesMax: 1,
      readCommitted: false,
    });
    return bytes === undefined ? shorter : { message: "its leader's high watermark has not caught up yet" };
  };
  await transfer.inLanes(known, async ({ topic, copy, source }, channel) => {
    const found = idle.has(source)
      ? "idle"
      : (compared.get(source) ?? (await orFailure(compare(topic, source, channel))));
    if (client.isRetriable(found)) retryTimeoutMs = Math.min(retryTimeoutMs, SHORT_TIMEOUT_MS);
    must(evidence.get(topic.name), "the topic's evidence")[source.partition] = found;
    // A restore gives its topic another ID. Its gap shows whether this is a truncation of the same topic.
    const hasNewId = topic.id !== ZERO_UUID && topic.id !== copy.topicId;
    if (found !== "different" || !hasNewId || topic.bounds[source.partition] === undefined) return;
    const gap = await orFailure(findGapOverLast(client, source, { channel, retryTimeoutMs }));
    if (gap === "lost") copy.topicId = topic.id;
    if (gap === "chosen") must(evidence.get(topic.name), "the topic's evidence")[source.partition] = "replaced";
  });
  const doubtful = topics.filter(({ name }) => isDoubtful(evidence.get(name) ?? []));
  for (const { name } of await recreatedSinceCut(transfer, doubtful)) evidence.set(name, [RECREATED]);
  return evidence;
}

/** Whether these answers could also have come from a newer topic of the same name. */
function isDoubtful(evidence: readonly Evidence[]): boolean {
  return evidence.includes("different") || (evidence.includes("unknown") && !evidence.includes("same"));
}

/** A cut can take seconds. Its IDs would then make a new topic pass for the old one, or for a truncation of it. */
async function recreatedSinceCut(transfer: Transfer, topics: readonly CutTopic[]): Promise<CutTopic[]> {
  const identified = topics.filter(({ id }) => id !== ZERO_UUID);
  if (identified.length === 0) return [];
  const { topics: present } = await readTopology(transfer);
  // The newer topic may already be gone again.
  return identified.filter(({ name, id }) => ![id, ZERO_UUID].some((same) => same === present.get(name)?.id));
}

/** Rounded down, so that all idle partitions become due in the same run, and the runs in between change nothing. */
export function comparisonTime(nowMs: number): number {
  return nowMs - (nowMs % COMPARISON_VALID_MS);
}

/** Within one epoch, a leader never replaces a record. */
function wasJustCompared({ copy: { compared }, leaderEpoch = -1 }: SourcePartition, nowMs: number): boolean {
  if (compared?.leaderEpoch !== leaderEpoch) return false;
  return nowMs >= compared.atMs && nowMs < compared.atMs + COMPARISON_VALID_MS;
}

/**
 * A topic's ID changes when its brokers are swapped for Apache's, so equal records count for more. Undefined if a
 * partition that could not be compared may have them.
 */
export function isSameTopic(copy: TopicCopy, { id }: CutTopic, evidence: readonly Evidence[]): boolean | undefined {
  if (evidence.includes(RECREATED)) return undefined;
  if (copy.prunedMs !== undefined) return false;
  if (evidence.includes("different") || evidence.includes("replaced")) return false;
  if (evidence.includes("same")) return true;
  if (copy.topicId === null || id === ZERO_UUID ? copy.retiredMs === undefined : copy.topicId === id) return true;
  return evidence.every((one) => one === "unknown") ? false : undefined;
}

export function sourceOf(
  { options }: Transfer,
  copy: TopicCopy,
  { bounds }: CutTopic,
  partition: number,
): SourcePartition {
  return {
    topic: copy.name,
    partition,
    directory: partitionDirectory(options.directory, copy, partition),
    copy: must(copy.partitions[partition], "the partition's copy"),
    leaderEpoch: bounds[partition]?.leaderEpoch,
  };
}
