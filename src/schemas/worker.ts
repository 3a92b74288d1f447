import type { BoundedThread, ThreadLimits } from "../host/threads.ts";
import { errorCode, OperationalError, toError } from "../lib/error.ts";
import type { Converted, DecodeResult, Forms, Identity, SchemaJobs } from "./jobs.ts";
import { SliceBudget } from "./slices.ts";
import {
  invalidSchema,
  type AvroNames,
  type CompatibilityLevel,
  type CompatibilityPolicy,
  type SchemaFormat,
  type SchemaSource,
  type Strictness,
  type VersionedSource,
} from "./types.ts";

const LIMITS: ThreadLimits = { timeMs: 5000, heapMb: 256 };
const WAITING_MAX = 1000;

interface DecodeRequest {
  readonly message?: string | undefined;
  readonly needsTypes?: boolean;
  readonly budget?: SliceBudget;
}

/**
 * Parses, compares, decodes and encodes on a thread whose time and memory are limited, one job at a time. This file
 * loads no parser. Rejects with ERR_SCHEMA if a schema is invalid or exceeds a limit, and with ERR_SCHEMA_BUSY.
 */
export class SchemaWorker {
  readonly #thread: BoundedThread;
  #waiting = 0;

  constructor(createThread: (module: URL, limits: ThreadLimits) => BoundedThread, limits = LIMITS) {
    this.#thread = createThread(new URL("./schema-jobs.js", import.meta.url), limits);
  }

  parse(source: SchemaSource, strictness: Strictness = "new"): Promise<Forms> {
    return this.#run("parse", { source, strictness });
  }

  identify(source: SchemaSource, isNormalized: boolean): Promise<Identity> {
    return this.#run("identify", { source, isNormalized });
  }

  formatted(source: SchemaSource, format: SchemaFormat): Promise<string> {
    return this.#run("formatted", { source, format });
  }

  fieldNames(source: SchemaSource): Promise<string[]> {
    return this.#run("fieldNames", { source });
  }

  /** Why `candidate` may not follow the `earlier` versions, which come oldest first. Empty if it may. */
  check(
    level: CompatibilityLevel,
    candidate: SchemaSource,
    earlier: readonly VersionedSource[],
    policy?: CompatibilityPolicy,
  ): Promise<string[]> {
    return this.#run("check", {
      level,
      policy,
      candidate,
      earlier: level.endsWith("_TRANSITIVE") ? earlier : earlier.slice(-1),
    });
  }

  example(source: SchemaSource, message?: string): Promise<string> {
    return this.#run("example", { source, message });
  }

  /** The imports of a .proto file, apart from the built-in ones. */
  imports(text: string): Promise<string[]> {
    return this.#run("imports", { text });
  }

  avroNames(text: string): Promise<AvroNames> {
    return this.#run("avroNames", { text });
  }

  /**
   * Returns the results of the first payloads, until the budget is spent. A record that ends its job, such as by exceeding
   * a limit, gets a problem, and the others are still decoded.
   */
  async decode(
    source: SchemaSource,
    payloads: readonly Buffer[],
    { message, needsTypes = true, budget = new SliceBudget() }: DecodeRequest = {},
  ): Promise<DecodeResult[]> {
    const input = { source, message, needsTypes };
    const attempt = async (some: readonly Buffer[]): Promise<DecodeResult[] | { problem: string }> => {
      if (budget.isSpent) return [];
      const job = { ...input, payloads: some, lengthLeft: budget.lengthLeft };
      const results = await this.#run("decode", job, "the record").catch(asProblem);
      // The thread has charged only its copy of the budget.
      if (Array.isArray(results)) for (const result of results) budget.charge(result);
      return results;
    };
    const together = await attempt(payloads);
    if (Array.isArray(together)) return together;
    // This rejects if the schema or the thread is at fault, which would fail each record in turn.
    await this.#run("decode", { ...input, payloads: [], lengthLeft: 0 });
    if (payloads.length === 1) return [together];
    const results: (DecodeResult | DecodeResult[])[] = [];
    for (const payload of payloads) results.push(await attempt([payload]));
    return results.flat();
  }

  /** Returns the results of the first lines, and at least one. They end with the first problem, or once they are large. */
  async encode(source: SchemaSource, lines: readonly string[], message?: string): Promise<Converted<Buffer>[]> {
    const { bytes, ends, problem } = await this.#run("encode", { source, lines, message });
    const all = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    const results = ends.map((end, index) => ({ value: all.subarray(ends[index - 1], end) }));
    return problem === undefined ? results : [...results, { problem }];
  }

  close(): void {
    this.#thread.close();
  }

  async #run<Job extends keyof SchemaJobs>(
    job: Job,
    input: Parameters<SchemaJobs[Job]>[0],
    subject = "the schema",
  ): Promise<ReturnType<SchemaJobs[Job]>> {
    if (this.#waiting >= WAITING_MAX)
      throw new OperationalError("ERR_SCHEMA_BUSY", `${WAITING_MAX} schema operations are waiting. Try again later`);
    this.#waiting++;
    try {
      const output = (await this.#thread.run({ job, ...input })) as Converted<ReturnType<SchemaJobs[Job]>>;
      if ("problem" in output) throw invalidSchema("", output.problem);
      return output.value;
    } catch (error) {
      if (errorCode(error) !== "ERR_THREAD_LIMIT") throw error;
      throw invalidSchema("", `${subject} is too complex: ${toError(error).message}`);
    } finally {
      this.#waiting--;
    }
  }
}

function asProblem(error: unknown): { problem: string } {
  const code = errorCode(error);
  if (code !== "ERR_SCHEMA" && code !== "ERR_THREAD") throw error;
  return { problem: toError(error).message };
}
