import type { ConsumedRecord } from "../../kafka/client/fetched-batches.ts";
import { brokerError } from "../../kafka/client/kafka-client.ts";
import type { Producer } from "../../kafka/client/producer.ts";
import { DeadLetterConfig } from "../../kafka/protocol/dead-letters.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { must } from "../../lib/assert.ts";
import { errorCode, OperationalError, toError } from "../../lib/error.ts";
import { shellWord } from "../../lib/text/shell-word.ts";
import type { Admin } from "../admin.ts";
import { copyProducer } from "../copy-producer.ts";
import { groupConfigs } from "../group-configs.ts";
import { comparePartitions, partitionName } from "../partitions.ts";
import { placeText, recordsAt, type RecordPlace } from "../records-at.ts";
import { isShareGroup } from "../share-groups.ts";
import { partitionsIn } from "../transactions.ts";
import { originOf, type Origin } from "./origin.ts";
import { deadLetterTopicName } from "./topic.ts";

/** Repeated letters are close together, so older ones can be forgotten. */
const SEEN_MAX = 100_000;
/** The topic refuses this record, but may take the next one. */
const REFUSALS: ReadonlySet<string> = new Set(["MESSAGE_TOO_LARGE", "RECORD_LIST_TOO_LARGE", "INVALID_RECORD"]);

export type RetryOutcome =
  /** A copy has the key and the value, but not the headers. */
  { readonly kind: "original" | "copy" } | { readonly kind: "skipped"; readonly reason: string };

export interface RetryRequest {
  readonly group: string;
  /** Otherwise nothing is written. */
  readonly execute: boolean;
  readonly timeoutMs: number;
  readonly onJob: (job: RecordPlace, outcome: RetryOutcome) => void;
}

interface Letter {
  readonly record: ConsumedRecord;
  readonly origin: Origin;
}

/**
 * Appends the jobs of a share group's dead letters to their partitions again. The consumer group GROUP.retry records how
 * far that has come. Its offset follows the writes, so an interrupted run may repeat jobs, but skips none.
 */
export async function retryDeadLetters(admin: Admin, request: RetryRequest): Promise<void> {
  const { group, timeoutMs } = request;
  if (!(await isShareGroup(admin, group)))
    throw new OperationalError("GROUP_ID_NOT_FOUND", `share group ${group} does not exist`);
  const topic = deadLetterTopicName(await groupConfigs(admin, group));
  if (topic === undefined)
    throw new OperationalError(
      "INVALID_CONFIG",
      `group ${group} has no dead-letter topic. To keep the jobs that fail from now on, run ` +
        `odradek groups config ${shellWord(group)} --set ${DeadLetterConfig.topicName}=TOPIC`,
    );
  const producer = copyProducer(admin.client, timeoutMs);
  try {
    await new RetryRun(admin, producer, request).run(topic);
  } finally {
    await producer.close();
  }
}

class RetryRun {
  readonly #admin: Admin;
  readonly #producer: Producer;
  readonly #request: RetryRequest;
  readonly #progressGroup: string;
  readonly #seen = new Set<string>();
  /** The partitions that the group reads. A forged letter must not lead to a write anywhere else. */
  #sources: ReadonlySet<string> = new Set();

  constructor(admin: Admin, producer: Producer, request: RetryRequest) {
    this.#admin = admin;
    this.#producer = producer;
    this.#request = request;
    this.#progressGroup = `${request.group}.retry`;
  }

  async run(topic: string): Promise<void> {
    const { groups, shareGroups } = this.#admin;
    this.#sources = new Set((await shareGroups.offsetsOrErrors(this.#request.group)).map(partitionName));
    const committed = new Map(
      (await groups.offsets(this.#progressGroup)).map((at) => [partitionName(at), Number(at.offset)]),
    );
    // All ends are fixed first, because a job that fails again adds a letter.
    const partitions = await partitionsIn(this.#admin, { topic });
    const ranges = await Promise.all(partitions.map(async (at) => ({ at, ...(await this.#rangeOf(at)) })));
    for (const { at, start, end } of ranges) {
      const done = committed.get(partitionName(at)) ?? start;
      await this.#retryRange(at, start <= done && done <= end ? done : start, end);
    }
  }

  async #retryRange(at: TopicPartition, start: number, end: number): Promise<void> {
    // A user who may not record the progress fails here, before any job is written.
    await this.#commit({ ...at, offset: start });
    for (let offset = start; offset < end;) {
      const { records, next } = await recordsAt(this.#admin.client, { ...at, offset });
      if (next === offset) throw notReturned({ ...at, offset });
      await this.#retryLetters(this.#newLetters(records.filter((record) => record.offset < end)));
      offset = Math.min(next, end);
      await this.#commit({ ...at, offset });
    }
  }

  /** Sorted by origin, so that one fetch finds the originals of many. */
  #newLetters(records: readonly ConsumedRecord[]): Letter[] {
    if (this.#seen.size > SEEN_MAX) this.#seen.clear();
    const letters: Letter[] = [];
    for (const record of records) {
      const origin = originOf(record);
      if (origin?.group !== this.#request.group || this.#seen.has(placeText(origin))) continue;
      this.#seen.add(placeText(origin));
      if (this.#sources.has(partitionName(origin))) letters.push({ record, origin });
      else this.#request.onJob(origin, { kind: "skipped", reason: "the group does not read this partition" });
    }
    return letters.toSorted((a, b) => comparePartitions(a.origin, b.origin) || a.origin.offset - b.origin.offset);
  }

  async #retryLetters(letters: readonly Letter[]): Promise<void> {
    for (let left = letters; left[0] !== undefined;) {
      const first = left[0].origin;
      const fetched = await recordsAt(this.#admin.client, first);
      const next = fetched.next > first.offset ? fetched.next : await this.#endOfAbsence(first);
      const originals = new Map(fetched.records.map((record) => [record.offset, record]));
      const covered = left.filter(({ origin }) => comparePartitions(origin, first) === 0 && origin.offset < next);
      await Promise.all(
        covered.map(async (letter) => {
          const outcome = await this.#retryJob(letter, originals.get(letter.origin.offset));
          this.#request.onJob(letter.origin, outcome);
        }),
      );
      left = left.slice(covered.length);
    }
  }

  /** A new leader may return nothing for a record that it has, so an empty fetch does not prove that it is gone. */
  async #endOfAbsence(place: RecordPlace): Promise<number> {
    const { start, end } = await this.#rangeOf(place);
    if (place.offset < start) return start;
    if (place.offset >= end) return Infinity;
    throw notReturned(place);
  }

  async #retryJob({ record: letter, origin }: Letter, found: ConsumedRecord | undefined): Promise<RetryOutcome> {
    const hasCopy = letter.key !== null || letter.value !== null;
    // After a restore, or in a recreated topic, another record may have the offset.
    const isOriginal = found !== undefined && (!hasCopy || haveSameContent(found, letter));
    if (!isOriginal && !hasCopy)
      return { kind: "skipped", reason: "its record is gone, and its dead letter has no copy" };
    const { key, value, headers } = isOriginal ? found : { ...letter, headers: [] };
    try {
      if (this.#request.execute)
        await this.#producer.send({ topic: origin.topic, partition: origin.partition, key, value, headers });
    } catch (error) {
      if (!REFUSALS.has(errorCode(error) ?? "")) throw error;
      return { kind: "skipped", reason: toError(error).message };
    }
    return { kind: isOriginal ? "original" : "copy" };
  }

  async #rangeOf({ topic, partition }: TopicPartition): Promise<{ start: number; end: number }> {
    const offsetAt = async (at: "earliest" | "latest"): Promise<number> => {
      const { code, offset } = must((await this.#admin.cluster.offsets([{ topic, partition }], at))[0], "the offset");
      if (code !== ErrorCode.NONE) throw brokerError(`failed to read ${topic}-${partition}`, code);
      return offset;
    };
    return { start: await offsetAt("earliest"), end: await offsetAt("latest") };
  }

  async #commit(place: RecordPlace): Promise<void> {
    if (!this.#request.execute) return;
    const code = must((await this.#admin.groups.resetOffsets(this.#progressGroup, [place]))[0], "the commit's result");
    if (code !== ErrorCode.NONE)
      throw brokerError(`failed to record the progress in group ${this.#progressGroup}`, code);
  }
}

function haveSameContent(a: ConsumedRecord, b: ConsumedRecord): boolean {
  const isSame = (one: Buffer | null, other: Buffer | null): boolean =>
    one === null || other === null ? one === other : one.equals(other);
  return isSame(a.key, b.key) && isSame(a.value, b.value);
}

function notReturned(place: RecordPlace): OperationalError {
  return new OperationalError(
    "OFFSET_OUT_OF_RANGE",
    `the leader did not return ${placeText(place)}: run the command again`,
  );
}
