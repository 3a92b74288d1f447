import { partitionName } from "../../../admin/partitions.ts";
import type { TopicDescription } from "../../../kafka/client/admin/cluster-admin.ts";
import { isOutOfRange } from "../../../kafka/client/fetch/fetch-partition.ts";
import { brokerError } from "../../../kafka/client/kafka-client.ts";
import {
  copyRestoreId,
  hasRestoreMark,
  markInProducerId,
  partitionRefillId,
  topicRefillId,
  unfinishedBy,
} from "../../../kafka/marks/marks.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import { batchProducerId } from "../../../kafka/records/batch.ts";
import { must } from "../../../lib/assert.ts";
import { fetchBatch, locate, readBounds, type Bounds, type Located } from "../../backup/cluster-reads.ts";
import { endPositionOf } from "../../backup/copies.ts";
import { partitionDirectory, type TopicCopy } from "../../backup/format/manifest.ts";
import { visitBatches } from "../../backup/format/record-files.ts";
import { compareLastRecord, findGapOverLast, givesUp, type Continuity } from "../../backup/save/compare-records.ts";
import type { LivePartition, LiveTopic, Loss } from "../plan/survey.ts";
import { SelectedRecords } from "../select/selected-records.ts";
import { targetOf, type TargetPartition } from "../select/target-partition.ts";
import { Comparison } from "./comparison.ts";
import { committedOffsets, listGroups } from "./group-requests.ts";
import type { Search } from "./mistakes.ts";
import { readExisting, requireConfigs } from "./present-topic.ts";

/** Finds the topics that still live in the backup's own cluster, and what each of their partitions has lost. */

const EMPTY: Bounds = { code: ErrorCode.NONE, start: 0, end: 0 };
/** How many of a partition's first offsets are read to recognize it. */
const SAMPLE_OFFSETS = 1000;

/** Changes nothing. Of the topics that `--topic` names, leaves out those that are missing or have been recreated. */
export async function surveyLiveTopics(search: Search, names: readonly string[]): Promise<LiveTopic[]> {
  const { admin } = search.transfer;
  const topics: LiveTopic[] = [];
  for (const topic of await readExisting(admin, await admin.cluster.topics({ internal: false }), names)) {
    requireConfigs(topic);
    const { name, overrides } = topic;
    const isMarked = unfinishedBy(topicRefillId(search.manifest, name), overrides) !== undefined;
    if (hasRestoreMark(overrides) && !isMarked) continue;
    const survey = new TopicSurvey(search, topic, "survey");
    const copies = await survey.findCopies(isMarked);
    if (copies.some(hasRecords)) topics.push({ name, copies, partitions: await survey.examine(copies) });
  }
  return topics;
}

function hasRecords({ partitions }: TopicCopy): boolean {
  return partitions.some(({ last }) => last !== undefined);
}

class TopicSurvey {
  readonly #search: Search;
  readonly #topic: TopicDescription;
  readonly #request: { readonly channel: string; readonly retryTimeoutMs: number };

  constructor(search: Search, topic: TopicDescription, channel: string) {
    this.#search = search;
    this.#topic = topic;
    this.#request = { channel, retryTimeoutMs: search.options.timeoutMs };
  }

  /** `isMarked`: whether a refill of the topic has begun. */
  async findCopies(isMarked: boolean): Promise<TopicCopy[]> {
    const named: TopicCopy[] = [];
    for (const copy of this.#namesakes())
      if (copy.prunedMs === undefined && !(await this.#wasReplaced(copy))) named.push(copy);
    const copies: TopicCopy[] = [];
    for (const copy of named) if (await this.#isCopyOfTopic(copy)) copies.push(copy);
    const newest = named.find(hasRecords);
    if (newest === undefined || copies.some(hasRecords)) return copies;
    return isMarked || (await this.#wasEmptied(newest)) ? [...copies, newest] : copies;
  }

  /** All copies with the topic's name, newest first. */
  #namesakes(): TopicCopy[] {
    return this.#search.manifest.topics.filter(({ name }) => name === this.#topic.name).toReversed();
  }

  /** Whether a restore has left out the copy's last records on purpose. */
  async #wasReplaced({ topicId, partitions }: TopicCopy): Promise<boolean> {
    if (topicId === this.#topic.id) return false;
    for (const [partition, copy] of partitions.slice(0, this.#topic.partitions.length).entries()) {
      const source = { topic: this.#topic.name, partition, copy };
      if ((await findGapOverLast(this.#search.transfer.admin.client, source, this.#request)) === "chosen") return true;
    }
    return false;
  }

  /** Kafka 2.7.1 has no topic IDs, and a swap of the brokers or a recovery may change them. */
  async #isCopyOfTopic(copy: TopicCopy): Promise<boolean> {
    if (copy.topicId === this.#topic.id || (await this.#hasOriginalRecord(copy))) return true;
    return this.#beginsLike(copy);
  }

  /** Whether a partition begins with records of the copy that have survived, or that a refill has written. */
  async #beginsLike(copy: TopicCopy): Promise<boolean> {
    for (const { target, bounds } of await this.#locateCopied(copy)) {
      const { start, end } = bounds;
      if (start === end) continue;
      const writer = await this.#writerAt(target.partition, start);
      if (this.#namesakes().some((one) => this.#isRestoreOf(one, target.partition, writer))) return false;
      const comparison = new Comparison(this.#search.transfer, target);
      await comparison.begin({ ...bounds, end: Math.min(end, start + SAMPLE_OFFSETS) }, this.#request.channel);
      if (comparison.hasSurvivors || comparison.hasBegun) return true;
    }
    return false;
  }

  /** Whether a group has read from a partition that has started again empty. Deleting the topic would have deleted its offsets. */
  async #wasEmptied(copy: TopicCopy): Promise<boolean> {
    const { admin } = this.#search.transfer;
    const names = new Set<string>();
    for (const { target, bounds } of await this.#locateCopied(copy)) {
      const first = bounds.end === 0 ? undefined : await fetchBatch(admin.client, target, 0);
      if (bounds.end === 0 || (first !== undefined && givesUp(first, 0))) names.add(partitionName(target));
    }
    if (names.size === 0) return false;
    for (const group of await listGroups(admin)) {
      const offsets = await committedOffsets(admin, group);
      if (offsets.some((one) => one.offset > 0 && names.has(partitionName(one)))) return true;
    }
    return false;
  }

  /** The live partitions of which the copy has records. */
  #locateCopied(copy: TopicCopy): Promise<Located<TargetPartition>[]> {
    const copied = this.#topic.partitions.filter(({ index }) => copy.partitions[index]?.last !== undefined);
    const targets = copied.map(({ index }) => this.#targetOf(copy, index));
    return locate(this.#search.transfer, targets);
  }

  #targetOf(copy: TopicCopy, partition: number): TargetPartition {
    const stored = must(copy.partitions[partition], "the partition's copy");
    const records = endPositionOf(stored);
    const producerId = partitionRefillId(this.#search.manifest, copy, records);
    return targetOf(this.#search.options.directory, copy, { partition, producerId, records });
  }

  /** Includes the partitions that only the copies have, because a recovery cannot know of a lost last partition. */
  async examine(copies: readonly TopicCopy[]): Promise<LivePartition[]> {
    const existing = this.#topic.partitions.length;
    const count = copies.reduce((most, { partitions }) => Math.max(most, partitions.length), existing);
    const all = Array.from({ length: count }, (_, partition) => ({ topic: this.#topic.name, partition }));
    const wanted = all.filter(({ partition }) => this.#search.options.partitions?.includes(partition) ?? true);
    const present = wanted.filter(({ partition }) => partition < existing);
    const allBounds = await readBounds(this.#search.transfer.admin, present, { readCommitted: false });
    const found: LivePartition[] = [];
    await this.#search.transfer.inLanes([...wanted.entries()], async ([index, at], channel) => {
      const bounds = allBounds[index] ?? EMPTY;
      if (bounds.code !== ErrorCode.NONE)
        throw brokerError(`failed to find the end of ${partitionName(at)}`, bounds.code, adviceFor(bounds.code));
      const compared = await new TopicSurvey(this.#search, this.#topic, channel).#compare(copies, at.partition, bounds);
      found[index] = { ...at, bounds, ...compared };
    });
    return found;
  }

  /** Up to the first copy whose end the partition has lost. */
  async #compare(
    copies: readonly TopicCopy[],
    partition: number,
    bounds: Bounds,
  ): Promise<Pick<LivePartition, "intact" | "loss" | "doubtful">> {
    for (const [index, copy] of copies.entries()) {
      const loss = await this.#findLoss(copy, partition, bounds);
      const isDoubtful = loss === undefined && (await this.#isDoubtful(copy, partition, bounds));
      if (loss !== undefined || isDoubtful)
        return { intact: copies.slice(0, index), loss, doubtful: isDoubtful ? copy : undefined };
    }
    return { intact: copies, loss: undefined, doubtful: undefined };
  }

  async #findLoss(copy: TopicCopy, partition: number, bounds: Bounds): Promise<Loss | undefined> {
    const stored = copy.partitions[partition];
    if (stored?.last === undefined) return undefined;
    const target = this.#targetOf(copy, partition);
    // Retention and compaction remove records, but never move the end back or put another record in their place.
    const isShorter = bounds.end <= stored.last.offset;
    const wasTruncated = isShorter || (await this.#compareLast(copy, partition)) === "different";
    if (!wasTruncated && (await this.#writerOfLast(copy, partition)) !== target.producerId) return undefined;
    const { transfer, options } = this.#search;
    const overlap = new Comparison(transfer, target);
    await overlap.begin(bounds, this.#request.channel);
    const selected = new SelectedRecords([], Infinity, { ...stored, skipDeleted: options.skipDeleted !== false });
    const withDeleted = target.files.filter(({ offset }) => offset < selected.startOffset);
    await visitBatches(transfer.host, target.directory, withDeleted, selected.visit);
    const exists = partition < this.#topic.partitions.length;
    const hasUnreadable = exists && !(await isOutOfRange(transfer.admin.client, target, overlap.end + 1));
    return { copy, target, overlap, first: selected.first, hasUnreadable };
  }

  async #isDoubtful(copy: TopicCopy, partition: number, { start }: Bounds): Promise<boolean> {
    const { wasTruncated, last } = copy.partitions[partition] ?? {};
    if (wasTruncated !== true || last === undefined) return false;
    return start <= last.offset && (await this.#compareLast(copy, partition)) === "unknown";
  }

  async #hasOriginalRecord(copy: TopicCopy): Promise<boolean> {
    for (const { index } of this.#topic.partitions) {
      if ((await this.#compareLast(copy, index)) !== "same") continue;
      return !this.#isRestoreOf(copy, index, await this.#writerOfLast(copy, index));
    }
    return false;
  }

  #isRestoreOf(copy: TopicCopy, partition: number, writer: number | undefined): boolean {
    const stored = copy.partitions[partition];
    if (stored === undefined || writer === undefined) return false;
    return markInProducerId(writer, copyRestoreId(this.#search.manifest, copy), endPositionOf(stored)) !== undefined;
  }

  async #compareLast(topic: TopicCopy, partition: number): Promise<Continuity> {
    const { transfer, options } = this.#search;
    const copy = topic.partitions[partition];
    if (copy === undefined) return "unknown";
    const directory = partitionDirectory(options.directory, topic, partition);
    return compareLastRecord(transfer.admin.client, { topic: topic.name, partition, directory, copy }, this.#request);
  }

  /** The producer ID of the live batch at the copy's last offset. */
  #writerOfLast({ partitions }: TopicCopy, partition: number): Promise<number | undefined> {
    return this.#writerAt(partition, must(partitions[partition]?.last, "the copy's last batch").offset);
  }

  async #writerAt(partition: number, offset: number): Promise<number | undefined> {
    const at = { topic: this.#topic.name, partition };
    const batch = await fetchBatch(this.#search.transfer.admin.client, at, offset, { channel: this.#request.channel });
    return batch && batchProducerId(batch, 0);
  }
}

function adviceFor(code: number): string | undefined {
  if (code !== ErrorCode.NOT_LEADER_OR_FOLLOWER) return undefined;
  return "if the partition's only replica is lost, accept that loss first, as odradek doctor explains";
}
