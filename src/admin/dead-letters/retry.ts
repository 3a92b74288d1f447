import { createHash } from "node:crypto";
import type { Producer } from "../../kafka/client/producer/producer.ts";
import { DeadLetterConfig } from "../../kafka/protocol/dead-letters.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { Codec } from "../../kafka/records/batch.ts";
import { errorCode, OperationalError, toError } from "../../lib/error.ts";
import { shellWord } from "../../lib/text/shell-word.ts";
import type { Admin } from "../admin.ts";
import { configsOf } from "../configs.ts";
import { copyProducer } from "../copy-producer.ts";
import { groupConfigs } from "../group-configs.ts";
import { comparePartitions, partitionName } from "../partitions.ts";
import { placeText, recordsAt, type FoundRecord, type RecordPlace } from "../records-at.ts";
import { isShareGroup } from "../share-groups.ts";
import { partitionsIn } from "../transactions.ts";
import { checkForgeryRisk, type ForgeryRisk } from "./forgery-risk.ts";
import { lookUpFrom, notReturned, rangeOf } from "./lookups.ts";
import { originOf, type Origin } from "./origin.ts";
import { jobOf, type Job } from "./originals.ts";
import { moveCommand, readProgress, saveProgress, type Progress } from "./progress.ts";
import { deadLetterTopicName, isCompacted } from "./topic.ts";

/** Repeated letters are close together, so older ones can be forgotten. */
const SEEN_MAX = 100_000;
/** The topic refuses this record, but may take the next one. */
const REFUSALS: ReadonlySet<string> = new Set(["MESSAGE_TOO_LARGE", "RECORD_LIST_TOO_LARGE", "INVALID_RECORD"]);

export type RetryOutcome =
  /** The next run tries a postponed job again. */
  { readonly kind: "original" | "copy" } | { readonly kind: "skipped" | "postponed"; readonly reason: string };

export type RetryNotice =
  /** No progress is recorded for this dead-letter topic. */
  | { readonly kind: "firstRun"; readonly topic: string }
  | { readonly kind: "deletedLetters"; readonly before: RecordPlace }
  /** Only for a topic that has unverified copies. */
  | ForgeryRisk;

export interface RetryRequest {
  readonly group: string;
  /** Otherwise nothing is written. */
  readonly execute: boolean;
  /** Queues unverified copies even if their dead-letter topic has untrusted writers. */
  readonly allowUnverified: boolean;
  readonly timeoutMs: number;
  readonly onJob: (job: RecordPlace, outcome: RetryOutcome, letter: RecordPlace) => void;
  readonly onNotice: (notice: RetryNotice) => void;
}

export interface RetryCounts {
  jobs: number;
  /** Those of the `jobs` whose original is gone, so that the letter's unverified copy is used. */
  withoutHeaders: number;
  /** With the postponed ones. */
  skipped: number;
}

interface Letter {
  readonly record: FoundRecord;
  readonly origin: Origin;
}

/**
 * Appends the jobs of a share group's dead letters to their partitions again. The consumer group GROUP.retry records how
 * far that has come. Its offset follows the writes, so an interrupted run may repeat jobs, but skips none.
 */
export async function retryDeadLetters(admin: Admin, request: RetryRequest): Promise<RetryCounts> {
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
  // A job may fit its topic only when it is compressed.
  const producer = copyProducer(admin.client, timeoutMs, Codec.gzip);
  try {
    return await new RetryRun(admin, producer, request).run(topic);
  } finally {
    await producer.close();
  }
}

class RetryRun {
  readonly #admin: Admin;
  readonly #producer: Producer;
  readonly #request: RetryRequest;
  /** Both are by topic. */
  readonly #isCompacted = new Map<string, boolean>();
  readonly #risks = new Map<string, ForgeryRisk | undefined>();
  readonly #counts: RetryCounts = { jobs: 0, withoutHeaders: 0, skipped: 0 };
  readonly #seen = new Set<string>();
  /** The partitions that the group reads. A forged letter must not lead to a write anywhere else. */
  #sources: ReadonlySet<string> = new Set();

  constructor(admin: Admin, producer: Producer, request: RetryRequest) {
    this.#admin = admin;
    this.#producer = producer;
    this.#request = request;
  }

  async run(topic: string): Promise<RetryCounts> {
    const { group, onNotice } = this.#request;
    this.#sources = new Set((await this.#admin.shareGroups.offsetsOrErrors(group)).map(partitionName));
    const stored = await readProgress(this.#admin, group);
    // All ends are fixed first, because a job that fails again adds a letter.
    const partitions = await partitionsIn(this.#admin, { topic });
    const ranges = await Promise.all(partitions.map(async (at) => ({ at, ...(await rangeOf(this.#admin, at)) })));
    const shortened = ranges.filter(({ at, end }) => (stored.get(partitionName(at))?.offset ?? 0) > end);
    if (shortened.length > 0) throw pastTheEnd(group, shortened);
    if (ranges.some(({ at, start, end }) => start < end && !stored.has(partitionName(at))))
      onNotice({ kind: "firstRun", topic });
    for (const { at, start, end } of ranges) {
      const { offset, postponed } = stored.get(partitionName(at)) ?? { offset: start, postponed: [] };
      if ([offset, ...postponed].some((due) => due < start))
        onNotice({ kind: "deletedLetters", before: { ...at, offset: start } });
      const left = new Set([...postponed].filter((due) => due >= start));
      await this.#retryPartition(at, { offset: Math.max(offset, start), postponed: left }, end);
    }
    return this.#counts;
  }

  async #retryPartition(at: TopicPartition, progress: Progress, end: number): Promise<void> {
    const { postponed } = progress;
    const nextDue = (from: number): number =>
      [...postponed].reduce((least, one) => (one < from ? least : Math.min(least, one)), progress.offset);
    // A user who may not record the progress fails here, before any job is written.
    await this.#save(at, progress);
    for (let offset = nextDue(0); offset < end;) {
      const { records, next } = await recordsAt(this.#admin.client, { ...at, offset });
      if (next === offset) throw notReturned({ ...at, offset });
      const due = records.filter(
        (one) => postponed.has(one.offset) || (one.offset >= progress.offset && one.offset < end),
      );
      for (const one of due) postponed.delete(one.offset);
      await this.#retryLetters(this.#ownLetters(due), ({ record, origin }, outcome) => {
        if (outcome.kind === "postponed") postponed.add(record.offset);
        this.#counts["reason" in outcome ? "skipped" : "jobs"]++;
        if (outcome.kind === "copy") this.#counts.withoutHeaders++;
        this.#request.onJob(origin, outcome, record);
      });
      progress.offset = Math.max(progress.offset, Math.min(next, end));
      await this.#save(at, progress);
      offset = nextDue(next);
    }
  }

  /** Sorted by origin, so that one fetch finds the originals of many. */
  #ownLetters(records: readonly FoundRecord[]): Letter[] {
    const letters = records.flatMap((record) => {
      const origin = originOf(record);
      return origin?.group === this.#request.group ? [{ record, origin }] : [];
    });
    return letters.toSorted((a, b) => comparePartitions(a.origin, b.origin) || a.origin.offset - b.origin.offset);
  }

  async #retryLetters(
    letters: readonly Letter[],
    report: (letter: Letter, outcome: RetryOutcome) => void,
  ): Promise<void> {
    let left: Letter[] = [];
    for (const letter of letters) {
      const reason = await this.#obstacleIn(letter.origin);
      if (reason === undefined) left.push(letter);
      else report(letter, { kind: "postponed", reason });
    }
    while (left[0] !== undefined) {
      const first = left[0].origin;
      const { next, at } = await lookUpFrom(this.#admin, first);
      const covered = left.filter(({ origin }) => comparePartitions(origin, first) === 0 && origin.offset < next);
      const jobs = covered.map((letter) => ({ letter, job: jobOf(letter.record, at(letter.origin.offset)) }));
      const copy = jobs.find(({ job }) => job.kind === "copy");
      const postponesCopies = copy !== undefined && !(await this.#mayQueueCopy(copy.letter));
      await Promise.all(
        jobs.map(async ({ letter, job }) => {
          const outcome =
            job.kind === "copy" && postponesCopies ? postponedCopy(letter) : await this.#retryJob(letter.origin, job);
          if (outcome !== undefined) report(letter, outcome);
        }),
      );
      left = left.slice(covered.length);
    }
  }

  async #obstacleIn(at: TopicPartition): Promise<string | undefined> {
    if (!this.#sources.has(partitionName(at))) return "the group does not read this partition";
    const compacts =
      this.#isCompacted.get(at.topic) ??
      isCompacted(await configsOf(this.#admin.cluster, { type: "topic", name: at.topic }));
    this.#isCompacted.set(at.topic, compacts);
    return compacts ? "its topic is compacted, so it could replace a newer value of its key" : undefined;
  }

  async #mayQueueCopy({ record, origin: { topic } }: Letter): Promise<boolean> {
    if (!this.#risks.has(topic)) {
      const risk = await checkForgeryRisk(this.#admin, { topic, deadLetterTopic: record.topic });
      this.#risks.set(topic, risk);
      if (risk !== undefined) this.#request.onNotice(risk);
    }
    return this.#request.allowUnverified || this.#risks.get(topic)?.kind !== "untrustedWriters";
  }

  /** Resolves with undefined for a repeated letter. */
  async #retryJob(origin: Origin, job: Job): Promise<RetryOutcome | undefined> {
    if (job.kind === "skipped") return job;
    const { key, value, headers } = job.content;
    // A recreated topic has had several jobs at one offset.
    const identity = createHash("sha256")
      .update(`${placeText(origin)} ${key?.length} `)
      .update(key ?? "")
      .update(value ?? "")
      .digest("base64");
    if (this.#seen.has(identity)) return undefined;
    if (this.#seen.size >= SEEN_MAX) this.#seen.clear();
    this.#seen.add(identity);
    try {
      if (this.#request.execute)
        await this.#producer.send({ topic: origin.topic, partition: origin.partition, key, value, headers });
    } catch (error) {
      if (!REFUSALS.has(errorCode(error) ?? "")) throw error;
      return { kind: "postponed", reason: toError(error).message };
    }
    return { kind: job.kind };
  }

  async #save(at: TopicPartition, progress: Progress): Promise<void> {
    if (this.#request.execute) await saveProgress(this.#admin, this.#request.group, at, progress);
  }
}

function pastTheEnd(group: string, shortened: readonly { at: TopicPartition; end: number }[]): OperationalError {
  return new OperationalError(
    "OFFSET_OUT_OF_RANGE",
    "nothing was queued: the dead-letter topic has become shorter since the last retry, so it is unknown which letters are new. " +
      "Set the offset of the first new one, and run this command again. If none is new: " +
      shortened.map(({ at, end }) => moveCommand(group, at, end)).join("; "),
  );
}

function postponedCopy({ record }: Letter): RetryOutcome {
  return { kind: "postponed", reason: `its record is gone, and the copy at ${placeText(record)} is unverified` };
}
