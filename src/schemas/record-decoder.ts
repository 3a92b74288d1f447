import { uuidText } from "../lib/bytes/uuid.ts";
import type { Clock } from "../host/clock.ts";
import { must } from "../lib/assert.ts";
import { OperationalError } from "../lib/error.ts";
import { RegistryError, type RegistryClient } from "./client.ts";
import { isCharset, PARTS } from "./format-names.ts";
import { SchemaGuesses } from "./schema-guesses.ts";
import { SliceBudget } from "./slices.ts";
import { HEADER_BYTES, type DecodeNotes, type SchemaSource, type SchemaType } from "./types.ts";
import type { SchemaWorker } from "./worker.ts";

/** In a record header, a schema id may also be a byte of 1 and a GUID. The data then has no prefix. */
const GUID_BYTES = 17;
const SCHEMA_HEADERS = { key: "__key_schema_id", value: "__value_schema_id" };
const SCHEMAS_KEPT = 1000;
/** Binary data that merely starts with a zero can name any number of ids. */
const UNKNOWN_IDS_MAX = 50;
const FAILURE_KEPT_MS = 5000;

interface Content extends Readonly<DecodeNotes> {
  readonly json: string;
  /** What to show instead of a JSON string, for a plain format. */
  readonly text?: string;
}

/** It has a `format` if the user chose one, and a `schemaId` if the data named one. */
export type Decoded =
  /** `isGuess`: the schema is not one of the topic's. */
  | (Content & { readonly schemaId: number; readonly schemaType: SchemaType; readonly isGuess?: true })
  /** The id is a GUID if the registry did not give the number for it. */
  | { readonly schemaId: number | string; readonly problem: string }
  | (Content & { readonly format: string })
  | { readonly format: string; readonly problem: string };

export type Decoder = Pick<RecordDecoder, "decode" | "forget" | "get" | "awaitsRegistry">;

/** Whether the user chose to take the bytes as they are. */
export function isPlainText(decoded: Decoded | undefined): boolean {
  return decoded !== undefined && "format" in decoded && decoded.format === "text";
}

/** The data in UTF-8, if the user chose to read it as text in any encoding. */
export function chosenText(bytes: Buffer, decoded: Decoded | undefined): Buffer | undefined {
  if (isPlainText(decoded)) return bytes;
  const isConverted = decoded !== undefined && "format" in decoded && "json" in decoded && isCharset(decoded.format);
  return isConverted ? Buffer.from(decoded.text ?? "") : undefined;
}

export interface DecodableRecord {
  readonly topic?: string;
  readonly key: Buffer | null;
  readonly value: Buffer | null;
  readonly headers?: readonly { readonly key: string; readonly value: Buffer | null }[];
}

/** The keys or values that name one schema. */
interface Group {
  readonly id: number | string;
  /** Where the id is expected, which tells contexts apart. */
  readonly subject: string | undefined;
  readonly items: Item[];
}

interface Failure {
  readonly problem: string;
  readonly isOutage: boolean;
}

interface Item {
  readonly recordIndex: number;
  readonly bytes: Buffer;
  /** What follows the id: Protobuf's message indexes, and the data. */
  readonly payload: Buffer;
}

export function framed(schemaId: number, payload: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(HEADER_BYTES + payload.length);
  bytes.writeUInt8(0);
  bytes.writeInt32BE(schemaId, 1);
  bytes.set(payload, HEADER_BYTES);
  return bytes;
}

/** Decodes the keys and values that name a schema. It never rejects for a record, a schema or the registry. */
export class RecordDecoder {
  readonly #client: RegistryClient;
  readonly #worker: SchemaWorker;
  readonly #clock: Clock;
  readonly #needsTypes: boolean;
  readonly #guesses: SchemaGuesses;
  readonly #sources = new Map<string, { schemaId: number; source: SchemaSource }>();
  /** Both are by the key of a group. Under "" is a failure of the registry as a whole. */
  readonly #failures = new Map<string, Failure & { untilMs: number }>();
  readonly #results = new WeakMap<Buffer, Decoded>();
  readonly #postponed = new WeakSet<Buffer>();

  /** Logical types cost time, and plain printing does not need them. */
  constructor(client: RegistryClient, worker: SchemaWorker, clock: Clock, { needsTypes = true } = {}) {
    this.#needsTypes = needsTypes;
    this.#client = client;
    this.#worker = worker;
    this.#clock = clock;
    this.#guesses = new SchemaGuesses(client, clock);
  }

  /** The result for a key or value that has been through `decode`. Undefined if it names no schema. */
  get(bytes: Buffer | null): Decoded | undefined {
    return bytes === null ? undefined : this.#results.get(bytes);
  }

  /** Whether an outage of the registry has kept it from being decoded. A later `decode` tries it again. */
  awaitsRegistry(bytes: Buffer): boolean {
    return this.#postponed.has(bytes);
  }

  /** Returns how many of the first records are complete. Use `decodedSlices` for more than one record. */
  async decode(records: readonly DecodableRecord[], budget = new SliceBudget()): Promise<number> {
    const groups = new Map<string, Group>();
    for (const [recordIndex, record] of records.entries())
      for (const part of PARTS) {
        const bytes = record[part];
        if (bytes !== null && this.#postponed.delete(bytes)) this.#results.delete(bytes);
        if (bytes === null || this.#results.has(bytes)) continue;
        const named = schemaNamed(bytes, schemaHeader(record, part));
        if (named === undefined) continue;
        const { id, payload } = named;
        const subject = record.topic === undefined ? undefined : `${record.topic}-${part}`;
        const key = `${id} ${subject}`;
        const group = groups.get(key) ?? { id, subject, items: [] };
        groups.set(key, group);
        group.items.push({ recordIndex, bytes, payload });
      }
    const { unknownIds } = budget;
    for (const [key, group] of groups) {
      const isSkipped = unknownIds.size >= UNKNOWN_IDS_MAX && !unknownIds.has(key) && !this.#sources.has(key);
      const failure = isSkipped
        ? {
            isOutage: false,
            problem: `not looked up, because ${UNKNOWN_IDS_MAX} other ids of these records were unknown`,
          }
        : await this.#decodeAll(key, group, budget);
      if (failure === undefined) continue;
      if (!isSkipped) unknownIds.add(key);
      for (const { bytes } of group.items) {
        if (this.#results.has(bytes)) continue;
        this.#results.set(bytes, { schemaId: group.id, problem: failure.problem });
        if (failure.isOutage) this.#postponed.add(bytes);
      }
    }
    const left = [...groups.values()].flatMap(
      ({ items }) => items.find(({ bytes }) => !this.#results.has(bytes)) ?? [],
    );
    return left.reduce((count, { recordIndex }) => Math.min(count, recordIndex), records.length);
  }

  forget(records: readonly DecodableRecord[]): void {
    forgetResults(this.#results, records);
  }

  async #fetch({ id, subject }: Group): Promise<{ schemaId: number; source: SchemaSource }> {
    if (typeof id === "number")
      return { schemaId: id, source: await this.#client.sourceOf(await this.#client.byId(id, subject)) };
    const found = await this.#client.byGuid(id, subject);
    return { schemaId: found.id, source: found.source };
  }

  /** Returns why the schema cannot be used, if it cannot. */
  async #decodeAll(key: string, group: Group, budget: SliceBudget): Promise<Failure | undefined> {
    const known = this.#sources.get(key);
    const failures = [this.#failures.get(key), known === undefined ? this.#failures.get("") : undefined];
    const failure = failures.find((one) => one !== undefined && one.untilMs > this.#clock.monotonicMs());
    if (failure !== undefined) return failure;
    try {
      const { schemaId, source } = known ?? (await this.#fetch(group));
      remember(this.#sources, key, { schemaId, source });
      const { id, subject } = group;
      const isGuess = typeof id === "number" && subject !== undefined && (await this.#guesses.isGuess(id, subject));
      const schema = { schemaId, schemaType: source.type, ...(isGuess && { isGuess }) };
      const payloads = group.items.map(({ payload }) => payload);
      const results = await this.#worker.decode(source, payloads, { needsTypes: this.#needsTypes, budget });
      for (const [index, result] of results.entries())
        this.#results.set(
          must(group.items[index], "item").bytes,
          "value" in result ? { ...schema, json: result.value, ...result.notes } : { schemaId, ...result },
        );
      return undefined;
    } catch (error) {
      if (!(error instanceof OperationalError)) throw error;
      const isGeneral = error instanceof RegistryError && (error.status === undefined || error.status === 401);
      const found = { problem: error.message, isOutage: error instanceof RegistryError && error.isOutage };
      remember(this.#failures, isGeneral ? "" : key, {
        ...found,
        untilMs: this.#clock.monotonicMs() + FAILURE_KEPT_MS,
      });
      return found;
    }
  }
}

/** Whether a decoder would look up a schema for this key or value. */
export function namesSchema(record: DecodableRecord, part: "key" | "value"): boolean {
  const bytes = record[part];
  return bytes !== null && schemaNamed(bytes, schemaHeader(record, part)) !== undefined;
}

/** Undefined also for a GUID, which means the same schema in every registry. */
export function schemaIdOf(record: DecodableRecord, part: "key" | "value"): number | undefined {
  const bytes = record[part];
  const id = bytes === null ? undefined : schemaNamed(bytes, schemaHeader(record, part))?.id;
  return typeof id === "number" ? id : undefined;
}

export function isSchemaHeader(key: string): boolean {
  return key === SCHEMA_HEADERS.key || key === SCHEMA_HEADERS.value;
}

function schemaHeader({ headers }: DecodableRecord, part: "key" | "value"): Buffer | null | undefined {
  return headers?.findLast(({ key }) => key === SCHEMA_HEADERS[part])?.value;
}

/** A header comes first, since data without a prefix may start with a zero. */
function schemaNamed(
  bytes: Buffer,
  header: Buffer | null = null,
): { id: number | string; payload: Buffer } | undefined {
  const prefix = header ?? bytes;
  const after = (size: number): Buffer =>
    header === null ? bytes.subarray(size) : Buffer.concat([header.subarray(size), bytes]);
  if (header?.[0] === 1 && header.length >= GUID_BYTES) {
    const id = uuidText(header.subarray(1, GUID_BYTES));
    return { id, payload: after(GUID_BYTES) };
  }
  const id = prefix.length >= HEADER_BYTES && prefix[0] === 0 ? prefix.readInt32BE(1) : 0;
  if (id > 0) return { id, payload: after(HEADER_BYTES) };
  return header === null ? undefined : schemaNamed(bytes);
}

function remember<T>(map: Map<string, T>, key: string, value: T): void {
  if (map.size >= SCHEMAS_KEPT && !map.has(key)) map.clear();
  map.set(key, value);
}

export function forgetResults(results: WeakMap<Buffer, Decoded>, records: readonly DecodableRecord[]): void {
  for (const { key, value } of records) {
    if (key !== null) results.delete(key);
    if (value !== null) results.delete(value);
  }
}
