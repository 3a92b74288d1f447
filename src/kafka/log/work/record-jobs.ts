import type { ThreadProgram } from "../../../host/threads.ts";
import { must } from "../../../lib/assert.ts";
import type { Long } from "../../../lib/bytes/long.ts";
import { BATCH_PREFIX_BYTES, Codec, batchCodec, batchMagic, wholeBatchSize } from "../../records/batch.ts";
import { decompress } from "../../records/compression.ts";
import { downConvert } from "../../records/conversion.ts";
import { validateCopied } from "../../records/copied-batches.ts";
import { buildDeadLetters } from "../../records/dead-letter-batch.ts";
import type { LegacyMagic } from "../../records/legacy.ts";
import { validateProduced } from "../../records/produced.ts";
import { RecordReader } from "../../records/record-reader.ts";
import { validateRecords, type ProduceRules, type Validated } from "../../records/validate.ts";
import { retainRecords, type Retained } from "../cleaner/retain.ts";
import { findInBatch } from "../read/find-in-batch.ts";

/** A pure computation on records, whose cost depends on how large they are once decompressed. */
interface Job<Input, Output> {
  /** Stops at `decompressedBytesMax`, and then sets `overLimit` in its output. */
  run(input: Input, decompressedBytesMax: number): Output;
  inputBytes(input: Input): number;
  /** Whether the job may compress or use gzip, either of which can take ten times as long per byte. */
  isSlow(input: Input): boolean;
}

export interface Limited {
  readonly kind: string;
  readonly overLimit?: true;
}

function job<Input, Output extends Limited>(definition: Job<Input, Output>): Job<Input, Output> {
  return definition;
}

function totalBytes(chunks: readonly Buffer[]): number {
  return chunks.reduce((sum, chunk) => sum + chunk.length, 0);
}

/** Copying a record costs as much as this many more bytes of input. */
const RECORD_COPY_COST_BYTES = 24;

const table = {
  produce: job({
    run(
      { records, rules, wallMs }: { records: Buffer; rules: ProduceRules; wallMs: number },
      decompressedBytesMax,
    ): Validated {
      return validateProduced(records, rules, wallMs, decompressedBytesMax);
    },
    inputBytes: ({ records }) => records.length,
    isSlow({ records, rules }) {
      if (wholeBatchSize(records, 0, records.length) < BATCH_PREFIX_BYTES) return false;
      const codec = batchCodec(records, 0);
      return batchMagic(records, 0) < 2 || codec === Codec.gzip || (rules.codec ?? codec) !== codec;
    },
  }),

  copy: job({
    run: ({ records }: { records: Buffer }, decompressedBytesMax) => validateCopied(records, decompressedBytesMax),
    inputBytes: ({ records }) => records.length,
    isSlow: () => false,
  }),

  /** For ParallelValidation. The limit applies to each batch, and none may need rewriting. */
  validateAll: job({
    run: ({ records, rules, wallMs }: { records: Buffer[]; rules: ProduceRules[]; wallMs: number }, bytesMax) => ({
      kind: "validated",
      validated: records.map((batch, at) =>
        validateRecords(batch, must(rules[at], "a batch's rules"), wallMs, bytesMax),
      ),
    }),
    inputBytes: ({ records }) => totalBytes(records),
    isSlow: () => true,
  }),

  downConvert: job({
    run: (
      { chunks, ...to }: { chunks: readonly Buffer[]; magic: LegacyMagic; fetchOffset: number; bytesMax: number },
      decompressedBytesMax,
    ) => downConvert(chunks, { ...to, decompressedBytesMax }),
    inputBytes: ({ chunks }) => totalBytes(chunks),
    isSlow: () => true,
  }),

  findTimestamp: job({
    run: ({ batch, timestamp, startOffset }: { batch: Buffer; timestamp: Long; startOffset: number }, bytesMax) =>
      findInBatch(batch, timestamp, startOffset, bytesMax),
    inputBytes: ({ batch }) => batch.length,
    isSlow: ({ batch }) => batchCodec(batch, 0) === Codec.gzip,
  }),

  deadLetters: job({
    run: buildDeadLetters,
    inputBytes: ({ chunks }) => totalBytes(chunks),
    isSlow: ({ chunks }) => chunks.some((chunk) => batchCodec(chunk, 0) === Codec.gzip),
  }),

  decompress: job({
    run({ codec, bytes, magic }: { codec: number; bytes: Buffer; magic: number }, bytesMax) {
      const result = decompress(codec, bytes, { magic, bytesMax });
      return { kind: "decompressed", result, ...(result === "too large" && { overLimit: true }) } as const;
    },
    inputBytes: ({ bytes }) => bytes.length,
    isSlow: ({ codec }) => codec === Codec.gzip,
  }),

  /** Rewrites a batch without the records whose byte in `keep` is 0. */
  retain: job({
    run({ batch, keep }: { batch: Buffer; keep: Buffer }, decompressedBytesMax): Retained & Limited {
      const reader = new RecordReader();
      let index = 0;
      const filter = { keep: () => keep[index++] === 1 };
      const retained = retainRecords(reader, batch, 0, batch.length, filter, decompressedBytesMax);
      return { kind: "retained", ...retained, ...(reader.problem?.kind === "too large" && { overLimit: true }) };
    },
    inputBytes: ({ batch, keep }) => batch.length + keep.length * RECORD_COPY_COST_BYTES,
    isSlow: ({ batch }) => batchCodec(batch, 0) !== Codec.none,
  }),
};

export type JobName = keyof typeof table;
export type JobInput<Name extends JobName> = Parameters<(typeof table)[Name]["run"]>[0];
export type JobOutput<Name extends JobName> = ReturnType<(typeof table)[Name]["run"]> & Limited;

export const jobs = table as { readonly [Name in JobName]: Job<JobInput<Name>, JobOutput<Name>> };

/** The message is a job's input with these two fields added. */
export const program: ThreadProgram<{ readonly name: JobName; readonly decompressedBytesMax: number }, Limited> = {
  module: new URL("./record-jobs.js", import.meta.url),
  run: (message) => jobs[message.name].run(message as never, message.decompressedBytesMax),
};
