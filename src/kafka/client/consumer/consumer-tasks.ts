import type { Timer } from "../../../host/clock.ts";
import { Sleeper } from "../../../host/wait.ts";
import { TaskGroup } from "../../../lib/async/task-group.ts";
import { errorCode, isOperational, toError } from "../../../lib/error.ts";
import type { KafkaClient } from "../kafka-client.ts";
import type { ConsumerOptions } from "./consumer-options.ts";

export const RETRY_MS = 100;

/** Runs a consumer's background work and timers, and wakes a waiting poll when a task has ended. */
export class ConsumerTasks {
  /** An error that is not retried. Every later poll rejects with it. */
  failure: Error | undefined;
  /** A poll waits on this. */
  readonly sleeper: Sleeper;
  readonly #client: KafkaClient;
  readonly #options: ConsumerOptions;
  readonly #tasks: TaskGroup;
  /** The kinds of task that are running or backing off. */
  readonly #busy = new Set<string>();
  readonly #timers = new Set<Timer>();
  #closed = false;

  constructor(client: KafkaClient, options: ConsumerOptions) {
    this.#client = client;
    this.#options = options;
    this.sleeper = new Sleeper(client.host.timers);
    this.#tasks = new TaskGroup((error) => client.host.fail(error));
  }

  get isClosed(): boolean {
    return this.#closed;
  }

  isBusy(kind: string): boolean {
    return this.#busy.has(kind);
  }

  /** Runs at most one task of each kind. After a retriable failure, that kind can run again after a backoff. */
  run(kind: string, task: () => Promise<void>): void {
    if (this.#busy.has(kind) || this.#closed) return;
    this.#busy.add(kind);
    const free = (): void => {
      this.#busy.delete(kind);
      this.sleeper.wake();
    };
    this.#tasks.run(async () => {
      try {
        await task();
        free();
      } catch (error) {
        if (!isOperational(error)) throw error;
        if (this.#closed) return;
        if (this.#client.isRetriable(error) && isRecoverable(error)) {
          this.#options.onRetriableError?.(toError(error));
          this.#after(RETRY_MS, free);
        } else {
          this.failure ??= toError(error);
          free();
        }
      }
    });
  }

  /** Runs the task once, and only reports its failure. */
  async attempt(task: () => Promise<void>): Promise<void> {
    try {
      await task();
    } catch (error) {
      if (!isOperational(error)) throw error;
      this.#options.onRetriableError?.(toError(error));
    }
  }

  /** Calls back after `ms`, unless a call of this kind is already scheduled. */
  schedule(kind: string, ms: number, callback: () => void): void {
    if (this.#busy.has(kind)) return;
    this.#busy.add(kind);
    this.#after(ms, () => {
      this.#busy.delete(kind);
      callback();
    });
  }

  /** Cancels the timers and starts no further task. Running tasks go on. */
  close(): void {
    this.#closed = true;
    for (const timer of this.#timers) timer.cancel();
    this.#timers.clear();
    this.sleeper.wake();
  }

  #after(ms: number, callback: () => void): void {
    if (this.#closed) return;
    const timer = this.#client.host.timers.after(ms, () => {
      this.#timers.delete(timer);
      callback();
    });
    this.#timers.add(timer);
  }
}

/** Error codes that retrying cannot fix. */
const FATAL: ReadonlySet<string> = new Set([
  "TOPIC_AUTHORIZATION_FAILED",
  "GROUP_AUTHORIZATION_FAILED",
  "CLUSTER_AUTHORIZATION_FAILED",
  "INVALID_TOPIC_EXCEPTION",
  "INVALID_GROUP_ID",
  "FENCED_INSTANCE_ID",
  "GROUP_MAX_SIZE_REACHED",
  "INCONSISTENT_GROUP_PROTOCOL",
  "INVALID_SESSION_TIMEOUT",
  "UNSUPPORTED_VERSION",
  "OFFSET_OUT_OF_RANGE",
  "CORRUPT_MESSAGE",
  "UNSUPPORTED_COMPRESSION_TYPE",
  "ERR_NO_OFFSET",
]);

export function isRecoverable(error: unknown): boolean {
  return !FATAL.has(errorCode(error) ?? "");
}
