import { OperationalError } from "../lib/error.ts";

/**
 * A pure function that can run on another thread. Its input and output are objects of plain data. Buffers may appear
 * only as fields of those objects, or in arrays that are fields.
 */
export interface ThreadProgram<Input extends object, Output extends object> {
  /**
   * The module that exports this program as `program`: `new URL("./NAME.js", import.meta.url)`, written in NAME.ts
   * itself. scripts/bundle.js must list that file.
   */
  readonly module: URL;
  run(input: Input): Output;
}

/** Runs computations that would hold the event loop for too long. */
export interface Threads {
  /** How many threads the machine can run at the same time. */
  readonly cores: number;
  /** The threads of the pool on which the whole process does its asynchronous file operations. `run` uses none of them. */
  readonly poolSize: number;
  /** The CPU time that all threads of the process have used. */
  cpuMs(): number;
  /** The time for which the event loop has run, and not waited for input. */
  loopMs(): number;
  /**
   * Each call in progress has a thread to itself, so the caller limits their number. The input's buffers must not
   * change until the call settles. Rejects with ERR_THREAD if the program throws or its thread exits.
   */
  run<Input extends object, Output extends object>(
    program: ThreadProgram<Input, Output>,
    input: Input,
  ): Promise<Output>;
}

export interface ThreadLimits {
  /** For one call, without the time that it waits for its turn or for the program to load. */
  readonly timeMs: number;
  readonly heapMb: number;
}

/** One thread for a program whose input is not trusted to let it finish. Calls run in their order. */
export interface BoundedThread {
  /** Rejects with ERR_THREAD_LIMIT if the call exceeds a limit. The next call then gets a new thread. */
  run(input: object): Promise<object>;
  close(): void;
}

/** The thread failed before it had loaded its program, so the call has had no effect. */
export class ThreadNotStarted extends OperationalError {
  constructor(cause: Error) {
    super("ERR_THREAD", `a worker thread failed to start: ${cause.message}`, { cause });
  }
}
