import { availableParallelism } from "node:os";
import { performance } from "node:perf_hooks";
import process from "node:process";
import { SHARE_ENV, Worker } from "node:worker_threads";
import { errorCode, OperationalError, settled, toError } from "../../lib/error.ts";
import {
  ThreadNotStarted,
  type BoundedThread,
  type ThreadLimits,
  type ThreadProgram,
  type Threads,
} from "../threads.ts";

/** A thread that is idle for this long exits. That frees its memory, but the next one must compile its code again. */
const IDLE_MS = 60_000;
const POOL_SIZE_MAX = 1024;

/**
 * The thread's main function. It is inline so that only the program's module has to be located. When the project runs
 * from its sources there is no .js file, and Node loads the TypeScript.
 */
const MAIN = `
const { existsSync } = require("node:fs");
const { parentPort, workerData: url } = require("node:worker_threads");

async function load() {
  const source = new URL(url.replace(/js$/, "ts"));
  const loaded = await import(existsSync(new URL(url)) || !existsSync(source) ? url : source);
  return loaded.default ?? loaded;
}

function mapBytes(object, change) {
  const one = (value) => (value instanceof Uint8Array ? change(value) : value);
  for (const [key, value] of Object.entries(object)) object[key] = Array.isArray(value) ? value.map(one) : one(value);
  return object;
}

load().then(({ program }) => parentPort.on("message", (input) => {
  const output = program.run(mapBytes(input, (bytes) => Buffer.from(bytes.buffer)));
  const copies = [];
  parentPort.postMessage(mapBytes(output, (bytes) => {
    const copy = new Uint8Array(bytes);
    copies.push(copy.buffer);
    return copy;
  }), copies);
})).then(() => parentPort.postMessage("loaded"));
`;

/** Starts threads on demand and reuses them. An idle thread does not keep the process alive. */
export function realThreads(): Threads {
  const threads = new Set<Thread>();
  return {
    cores: availableParallelism(),
    poolSize: poolSize(),
    cpuMs() {
      const { user, system } = process.cpuUsage();
      return (user + system) / 1000;
    },
    loopMs: () => performance.eventLoopUtilization().active,
    async run<Input extends object, Output extends object>({ module }: ThreadProgram<Input, Output>, input: Input) {
      let thread = [...threads].find((one) => one.isIdle && one.url === module.href);
      if (thread === undefined) {
        thread = new Thread(module, (ended) => threads.delete(ended));
        threads.add(thread);
      }
      return thread.run(input) as Promise<Output>;
    },
  };
}

/** As libuv reads it. */
function poolSize(): number {
  const size = Number.parseInt(process.env["UV_THREADPOOL_SIZE"] ?? "4", 10) || 1;
  return size < 0 ? POOL_SIZE_MAX : Math.min(size, POOL_SIZE_MAX);
}

/** The thread starts at the first call, and does not keep the process alive while it is idle. */
export function boundedThread(module: URL, limits: ThreadLimits): BoundedThread {
  let thread: Thread | undefined;
  let last: Promise<unknown> = Promise.resolve();
  let isClosed = false;
  const forget = (ended: Thread): void => {
    if (thread === ended) thread = undefined;
  };
  return {
    run(input) {
      const result = last.then(() => {
        if (isClosed) throw new OperationalError("ERR_THREAD", "the worker thread was stopped");
        thread ??= new Thread(module, forget, limits);
        return thread.run(input);
      });
      last = settled(result);
      return result;
    },
    close() {
      isClosed = true;
      thread?.stop();
    },
  };
}

class Thread {
  readonly url: string;
  readonly #worker: Worker;
  readonly #idleTimer: NodeJS.Timeout;
  readonly #limits: ThreadLimits | undefined;
  readonly #onEnd: (thread: Thread) => void;
  #deadline: NodeJS.Timeout | undefined;
  #isLoaded = false;
  #call: { resolve(output: object): void; reject(error: Error): void } | undefined;

  constructor(module: URL, onEnd: (thread: Thread) => void, limits?: ThreadLimits) {
    this.url = module.href;
    this.#limits = limits;
    this.#onEnd = onEnd;
    this.#worker = startWorker(module, limits);
    this.#idleTimer = setTimeout(() => {
      if (this.isIdle) this.stop();
    }, IDLE_MS).unref();
    let firstError: Error | undefined;
    const fail = (cause: Error): void => {
      onEnd(this);
      clearTimeout(this.#idleTimer);
      clearTimeout(this.#deadline);
      this.#call?.reject(this.#failureOf(cause));
    };
    this.#worker.on("message", (output: object | "loaded") => {
      if (output !== "loaded") return this.#finish(output);
      this.#isLoaded = true;
      if (!this.isIdle) this.#startDeadline();
    });
    this.#worker.on("error", (error: Error) => {
      firstError ??= error;
      // An error can overtake the message "loaded", and the exit cannot.
      if (this.#isLoaded) fail(error);
    });
    this.#worker.on("exit", (code) => fail(firstError ?? new Error(`exit code ${code}`)));
  }

  get isIdle(): boolean {
    return this.#call === undefined;
  }

  run(input: object): Promise<object> {
    return new Promise((resolve, reject) => {
      const copies: ArrayBuffer[] = [];
      // Sending a view would copy all of the buffer behind it, which may be a whole request.
      const message = mapBytes(input, (bytes) => {
        const copy = new Uint8Array(bytes);
        copies.push(copy.buffer);
        return copy;
      });
      this.#worker.postMessage(message, copies);
      this.#worker.ref();
      this.#call = { resolve, reject };
      if (this.#isLoaded) this.#startDeadline();
    });
  }

  stop(): void {
    this.#onEnd(this);
    void this.#worker.terminate();
  }

  #failureOf(cause: Error): OperationalError {
    if (this.#limits !== undefined && errorCode(cause) === "ERR_WORKER_OUT_OF_MEMORY")
      return new OperationalError("ERR_THREAD_LIMIT", `the work needs more than ${this.#limits.heapMb} MiB of memory`);
    if (!this.#isLoaded) return new ThreadNotStarted(cause);
    return new OperationalError("ERR_THREAD", `a worker thread failed: ${cause.message}`, { cause });
  }

  #startDeadline(): void {
    if (this.#limits === undefined) return;
    const { timeMs } = this.#limits;
    this.#deadline = setTimeout(() => {
      this.stop();
      this.#call?.reject(new OperationalError("ERR_THREAD_LIMIT", `the work takes more than ${timeMs / 1000} s`));
    }, timeMs);
  }

  #finish(output: object): void {
    clearTimeout(this.#deadline);
    this.#call?.resolve(mapBytes(output, (bytes) => Buffer.from(bytes.buffer, 0, bytes.length)));
    this.#call = undefined;
    this.#worker.unref();
    this.#idleTimer.refresh();
  }
}

function startWorker(module: URL, limits: ThreadLimits | undefined): Worker {
  try {
    return new Worker(MAIN, {
      eval: true,
      env: SHARE_ENV,
      execArgv: [],
      ...(limits && { resourceLimits: { maxOldGenerationSizeMb: limits.heapMb } }),
      workerData: module.href,
    });
  } catch (error) {
    // At the process limit, Node refuses the thread at once.
    throw new ThreadNotStarted(toError(error));
  }
}

function mapBytes(object: object, change: (bytes: Uint8Array) => Uint8Array): object {
  // `instanceof` would miss the buffers of another realm, as under jest.
  const one = (value: unknown): unknown => (ArrayBuffer.isView(value) ? change(value as Uint8Array) : value);
  return Object.fromEntries(
    Object.entries(object).map(([key, value]) => [key, Array.isArray(value) ? value.map(one) : one(value)]),
  );
}
