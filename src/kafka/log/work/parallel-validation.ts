import type { Host } from "../../../host/host.ts";
import { scaledTo } from "../../../host/memory.ts";
import { Slots } from "../../../lib/async/slots.ts";
import { Codec, batchCodec, batchMagic, wholeBatchSize } from "../../records/batch.ts";
import type { ProduceRules, Validated } from "../../records/validate.ts";
import { program, type JobOutput } from "./record-jobs.ts";
import { LOOP_BYTES_MAX } from "./record-work.ts";

export interface ProducedBatch {
  readonly records: Buffer;
  readonly rules: ProduceRules;
}

/** The event loop cannot keep more threads busy than this. */
const THREADS_MAX = 8;
/** Threads are used once this much has arrived within a second. Below that, starting one costs more than it saves. */
const BUSY_BYTES = 8 * 1024 * 1024;
const WINDOW_MS = 1000;
/** A process that uses less CPU than this is not the bottleneck, or the machine is full. Threads then only add work. */
const BUSY_CORES = 0.8;
/** Smaller batches, and smaller requests, take less time to validate than to pass to a thread. */
const BATCH_BYTES_MIN = 1024;
const REQUEST_BYTES_MIN = 32 * 1024;
/** One call's limits. Decompressed batches are freed only between calls. */
const CALL_BATCHES_MAX = 16;
const CALL_BYTES = 512 * 1024;

/**
 * Validates compressed batches on other cores while the broker is busy, as soon as their request arrives. It takes only
 * batches that are stored as they are, so a result that waits for its turn to be appended holds no memory.
 */
export class ParallelValidation {
  readonly #host: Pick<Host, "clock" | "threads" | "memory">;
  /** Each has a heap of its own, and the garbage of its codecs. */
  readonly #threads: number;
  readonly #slots: Slots;
  #windowStartMs = -Infinity;
  #windowStartCpuMs = 0;
  #windowBytes = 0;
  #fillsCore = true;
  #busyUntilMs = -Infinity;

  constructor(host: Pick<Host, "clock" | "threads" | "memory">) {
    this.#host = host;
    this.#threads = Math.min(host.threads.cores, scaledTo(host.memory, THREADS_MAX));
    this.#slots = new Slots(this.#threads);
  }

  /** Whether `start` may take the batch. */
  static suits(records: Buffer): boolean {
    if (records.length < BATCH_BYTES_MIN || records.length > LOOP_BYTES_MAX) return false;
    return (
      wholeBatchSize(records, 0, records.length) > 0 &&
      batchMagic(records, 0) === 2 &&
      batchCodec(records, 0) !== Codec.none
    );
  }

  /**
   * Resolves with the results, by each batch's `records`, and never rejects. The caller validates whatever has no result:
   * every batch, if this returns undefined.
   */
  start(suited: readonly ProducedBatch[]): Promise<Map<Buffer, Validated>> | undefined {
    const batches = suited.filter(
      ({ records, rules }) => (rules.codec ?? batchCodec(records, 0)) === batchCodec(records, 0),
    );
    const bytes = batches.reduce((sum, { records }) => sum + records.length, 0);
    if (this.#threads < 2 || bytes < REQUEST_BYTES_MIN || !this.#isBusyAfter(bytes)) return undefined;
    const results = new Map<Buffer, Validated>();
    const calls = splitIntoCalls(batches).map((call) => this.#slots.run(() => this.#validate(call, results)));
    return Promise.allSettled(calls).then(() => results);
  }

  async #validate(batches: readonly ProducedBatch[], results: Map<Buffer, Validated>): Promise<void> {
    const message = {
      name: "validateAll" as const,
      records: batches.map(({ records }) => records),
      rules: batches.map(({ rules }) => rules),
      wallMs: this.#host.clock.wallMs(),
      decompressedBytesMax: LOOP_BYTES_MAX,
    };
    const { validated } = (await this.#host.threads.run(program, message)) as JobOutput<"validateAll">;
    for (const [index, { records }] of batches.entries()) {
      const result = validated[index];
      if (result?.kind === "batch") results.set(records, result);
    }
  }

  #isBusyAfter(bytes: number): boolean {
    const nowMs = this.#host.clock.monotonicMs();
    const elapsedMs = nowMs - this.#windowStartMs;
    if (elapsedMs >= WINDOW_MS) {
      const cpuMs = this.#host.threads.cpuMs();
      // A window that ends in a pause says nothing about the load.
      if (elapsedMs < 2 * WINDOW_MS) this.#fillsCore = cpuMs - this.#windowStartCpuMs >= BUSY_CORES * elapsedMs;
      this.#windowStartCpuMs = cpuMs;
      this.#windowStartMs = nowMs;
      this.#windowBytes = 0;
    }
    this.#windowBytes += bytes;
    if (this.#windowBytes >= BUSY_BYTES) this.#busyUntilMs = nowMs + WINDOW_MS;
    return this.#fillsCore && nowMs < this.#busyUntilMs;
  }
}

function splitIntoCalls(batches: readonly ProducedBatch[]): ProducedBatch[][] {
  const calls: ProducedBatch[][] = [];
  let call: ProducedBatch[] | undefined;
  let bytes = 0;
  for (const batch of batches) {
    if (call === undefined || call.length === CALL_BATCHES_MAX || bytes >= CALL_BYTES) {
      calls.push((call = []));
      bytes = 0;
    }
    call.push(batch);
    bytes += batch.records.length;
  }
  return calls;
}
