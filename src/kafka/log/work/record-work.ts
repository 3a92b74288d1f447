import type { Host } from "../../../host/host.ts";
import type { ChargedQueue } from "../../../host/scheduler/charged-queue.ts";
import { AssertionFailure } from "../../../lib/assert.ts";
import { errorCode, OperationalError, toError } from "../../../lib/error.ts";
import { Slots } from "../../../lib/async/slots.ts";
import { DECOMPRESSED_BYTES_MAX } from "../../records/compression.ts";
import { jobs, program, type JobInput, type JobName, type JobOutput } from "./record-jobs.ts";

/** The largest job that runs on the event loop. It fits the largest batch of a producer with default settings. */
export const LOOP_BYTES_MAX = 1280 * 1024;
const LOOP_SLOW_BYTES_MAX = 128 * 1024;
/** The largest job of each thread. There are two, so that ordinary large batches never wait for extreme ones. */
const THREAD_BYTES_MAX = [8 * 1024 * 1024, DECOMPRESSED_BYTES_MAX];
/** Each job counts as at least this long, to allow for what its caller does with the result. */
const JOB_MS_MIN = 0.05;

/** A job could not be run. This says nothing about the records or their log. */
export class RecordWorkError extends OperationalError {}

/**
 * Runs everything in a broker that decompresses or rewrites records, under one memory budget. A job starts on the event
 * loop if it is small, and moves to a thread with a higher limit whenever it exceeds the current one. The loop and each
 * thread run one job at a time, so the sum of their limits is the budget. Callers bound the queues, by submitting one
 * job at a time for each connection or partition.
 */
export class RecordWork {
  readonly #host: Pick<Host, "clock" | "threads">;
  readonly #threads = THREAD_BYTES_MAX.map((bytesMax) => ({ bytesMax, slots: new Slots(1) }));
  readonly #queue: ChargedQueue;
  #closed = false;

  constructor(host: Pick<Host, "clock" | "scheduler" | "threads">) {
    this.#host = host;
    this.#queue = host.scheduler.queues().records;
  }

  /**
   * Returns the output at once if the job is small and need not wait. The input must not change until the job is done.
   * Throws or rejects with a RecordWorkError, whose code is ERR_STOPPING after `close`.
   */
  run<Name extends JobName>(name: Name, input: JobInput<Name>): JobOutput<Name> | Promise<JobOutput<Name>> {
    const job = jobs[name];
    const loopBytesMax = job.isSlow(input) ? LOOP_SLOW_BYTES_MAX : LOOP_BYTES_MAX;
    if (job.inputBytes(input) > loopBytesMax) return this.#runOnThread(name, input);
    if (this.#queue.admits()) return this.#runOnLoop(name, input, loopBytesMax);
    return new Promise((resolve, reject) => {
      this.#queue.wait(() => {
        try {
          resolve(this.#runOnLoop(name, input, loopBytesMax));
        } catch (error) {
          reject(toError(error));
        }
      });
    });
  }

  /** Fails the jobs that have not started. */
  close(): void {
    this.#closed = true;
  }

  #runOnLoop<Name extends JobName>(
    name: Name,
    input: JobInput<Name>,
    bytesMax: number,
  ): JobOutput<Name> | Promise<JobOutput<Name>> {
    const { clock } = this.#host;
    const startedMs = clock.monotonicMs();
    try {
      this.#checkOpen();
      const output = jobs[name].run(input, bytesMax);
      return output.overLimit === true ? this.#runOnThread(name, input) : output;
    } catch (error) {
      throw failure(error);
    } finally {
      this.#queue.charge(Math.max(JOB_MS_MIN, clock.monotonicMs() - startedMs));
    }
  }

  async #runOnThread<Name extends JobName>(name: Name, input: JobInput<Name>): Promise<JobOutput<Name>> {
    const inputBytes = jobs[name].inputBytes(input);
    for (const { bytesMax, slots } of this.#threads) {
      const isLast = bytesMax === DECOMPRESSED_BYTES_MAX;
      if (inputBytes > bytesMax && !isLast) continue;
      const output = await slots
        .run(() => {
          this.#checkOpen();
          return this.#host.threads.run(program, { ...input, name, decompressedBytesMax: bytesMax });
        })
        .catch((error: unknown) => Promise.reject(failure(error)));
      if (output.overLimit !== true || isLast) return output as JobOutput<Name>;
    }
    throw new AssertionFailure("the last thread must accept every job");
  }

  #checkOpen(): void {
    if (this.#closed)
      throw new OperationalError("ERR_STOPPING", "this broker is shutting down. Retry on the partition's next leader");
  }
}

function failure(cause: unknown): Error {
  if (cause instanceof AssertionFailure) return cause;
  const message = `Failed to process records: ${toError(cause).message}`;
  return new RecordWorkError(errorCode(cause) ?? "ERR_RECORD_WORK", message, { cause });
}
