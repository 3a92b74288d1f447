import type { Clock } from "../host/clock.ts";
import { OperationalError } from "../lib/error.ts";
import { RegistryError, type RegistryClient } from "./client.ts";
import type { SchemaSource, SchemaType } from "./types.ts";
import type { SchemaWorker } from "./worker.ts";

/** Confluent's wire format: a zero byte, the schema's id in four bytes, and the data. */
const HEADER_BYTES = 5;
const JOB_RECORDS_MAX = 500;
const JOB_BYTES_MAX = 256 * 1024;
const SCHEMAS_KEPT = 1000;
/** Binary data that merely starts with a zero can name any number of ids. */
const UNKNOWN_IDS_MAX = 50;
const FAILURE_KEPT_MS = 5000;

export type Decoded =
  | { readonly schemaId: number; readonly schemaType: SchemaType; readonly json: string }
  | { readonly schemaId: number; readonly problem: string };

export function framed(schemaId: number, payload: Uint8Array): Buffer {
  const header = Buffer.alloc(HEADER_BYTES);
  header.writeInt32BE(schemaId, 1);
  return Buffer.concat([header, payload]);
}

/** Decodes the keys and values that name a schema. It never rejects for a record, a schema or the registry. */
export class RecordDecoder {
  readonly #client: RegistryClient;
  readonly #worker: SchemaWorker;
  readonly #clock: Clock;
  readonly #sources = new Map<number, SchemaSource>();
  /** By schema id. Under 0 is a failure of the registry as a whole. */
  readonly #failures = new Map<number, { problem: string; untilMs: number }>();
  readonly #results = new WeakMap<Buffer, Decoded>();

  constructor(client: RegistryClient, worker: SchemaWorker, clock: Clock) {
    this.#client = client;
    this.#worker = worker;
    this.#clock = clock;
  }

  /** The result for a key or value that has been through `decode`. Undefined if it names no schema. */
  get(bytes: Buffer | null): Decoded | undefined {
    return bytes === null ? undefined : this.#results.get(bytes);
  }

  async decode(records: readonly { readonly key: Buffer | null; readonly value: Buffer | null }[]): Promise<void> {
    const byId = new Map<number, Buffer[]>();
    for (const bytes of records.flatMap(({ key, value }) => [key, value])) {
      if (bytes === null || bytes.length < HEADER_BYTES || bytes[0] !== 0 || this.#results.has(bytes)) continue;
      const id = bytes.readInt32BE(1);
      if (id > 0) (byId.get(id) ?? byId.set(id, []).get(id))?.push(bytes);
    }
    let unknown = 0;
    for (const [schemaId, all] of byId) {
      const isSkipped = unknown >= UNKNOWN_IDS_MAX && !this.#sources.has(schemaId);
      const problem = isSkipped
        ? `not looked up, because ${UNKNOWN_IDS_MAX} other ids of these records were unknown`
        : await this.#decodeAll(schemaId, all);
      if (problem === undefined) continue;
      unknown++;
      for (const bytes of all) if (!this.#results.has(bytes)) this.#results.set(bytes, { schemaId, problem });
    }
  }

  /** Returns why the schema cannot be used, if it cannot. */
  async #decodeAll(schemaId: number, all: readonly Buffer[]): Promise<string | undefined> {
    const known = this.#sources.get(schemaId);
    const failures = [this.#failures.get(schemaId), known === undefined ? this.#failures.get(0) : undefined];
    const failure = failures.find((one) => one !== undefined && one.untilMs > this.#clock.monotonicMs());
    if (failure !== undefined) return failure.problem;
    try {
      const source = known ?? (await this.#client.sourceOf(await this.#client.byId(schemaId)));
      remember(this.#sources, schemaId, source);
      for (const job of jobsOf(all)) {
        const results = await this.#worker.decode(
          source,
          job.map((bytes) => bytes.subarray(HEADER_BYTES)),
        );
        for (const [index, bytes] of job.entries()) {
          const result = results[index] ?? { problem: "not decoded" };
          this.#results.set(
            bytes,
            "value" in result ? { schemaId, schemaType: source.type, json: result.value } : { schemaId, ...result },
          );
        }
      }
      return undefined;
    } catch (error) {
      if (!(error instanceof OperationalError)) throw error;
      const isGeneral = error instanceof RegistryError && (error.status === undefined || error.status === 401);
      remember(this.#failures, isGeneral ? 0 : schemaId, {
        problem: error.message,
        untilMs: this.#clock.monotonicMs() + FAILURE_KEPT_MS,
      });
      return error.message;
    }
  }
}

function remember<T>(map: Map<number, T>, id: number, value: T): void {
  if (map.size >= SCHEMAS_KEPT && !map.has(id)) map.clear();
  map.set(id, value);
}

/** Small enough for the worker's time limit. */
function* jobsOf(all: readonly Buffer[]): Generator<Buffer[]> {
  let job: Buffer[] = [];
  let size = 0;
  for (const bytes of all) {
    job.push(bytes);
    size += bytes.length;
    if (job.length < JOB_RECORDS_MAX && size < JOB_BYTES_MAX) continue;
    yield job;
    [job, size] = [[], 0];
  }
  if (job.length > 0) yield job;
}
