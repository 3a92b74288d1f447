import { must } from "../lib/assert.ts";
import { printJson, type Json } from "./exact-json.ts";
import type { Part, PlainFormat } from "./format-names.ts";
import { encodeGbk } from "./gbk.ts";
import type { Converted } from "./jobs.ts";
import { decodePlain, encodePlain } from "./plain-formats.ts";
import { forgetResults, type DecodableRecord, type Decoded, type Decoder } from "./record-decoder.ts";
import type { SchemaFile } from "./schema-file.ts";
import { SliceBudget } from "./slices.ts";
import type { Caveats } from "./types.ts";
import { UUID_BYTES } from "./uuid.ts";

/** The format that a user chooses for keys or values, in `consume`, `produce` and the console. */
export type DataFormat = PlainFormat | SchemaFile;

/** A part without a format is decoded if it names a schema of the registry. */
export type Formats = Readonly<Record<Part, DataFormat | undefined>>;

export function formatName(format: DataFormat): string {
  return typeof format === "string" ? format : format.name;
}

export async function encodeAs(format: DataFormat, text: string): Promise<Converted<Buffer>> {
  return must((await encodeAllAs(format, [text]))[0], "result");
}

/** Returns the results of the first texts, as `SchemaWorker.encode` does. */
export async function encodeAllAs(format: DataFormat, texts: readonly string[]): Promise<Converted<Buffer>[]> {
  if (typeof format === "string") return texts.map((text) => encodePlain(format, text));
  return format.worker.encode(format.source, texts, format.message);
}

/** Undefined if there is nothing to decode with. */
export function decoderFor(formats: Formats, registry: Decoder | undefined): Decoder | undefined {
  return (formats.key ?? formats.value) === undefined ? registry : new FormatDecoder(formats, registry);
}

class FormatDecoder implements Decoder {
  readonly #formats: Formats;
  readonly #registry: Decoder | undefined;
  readonly #results = new WeakMap<Buffer, Decoded>();

  constructor(formats: Formats, registry: Decoder | undefined) {
    this.#formats = formats;
    this.#registry = registry;
  }

  get(bytes: Buffer | null): Decoded | undefined {
    return bytes === null ? undefined : (this.#results.get(bytes) ?? this.#registry?.get(bytes));
  }

  awaitsRegistry(bytes: Buffer): boolean {
    return this.#registry?.awaitsRegistry(bytes) ?? false;
  }

  async decode(records: readonly DecodableRecord[], budget = new SliceBudget()): Promise<number> {
    const withKeys = records.slice(0, await this.#decodePart(records, "key", budget));
    return this.#decodePart(withKeys, "value", budget);
  }

  forget(records: readonly DecodableRecord[]): void {
    forgetResults(this.#results, records);
    this.#registry?.forget(records);
  }

  /** Returns how many of the first records have this part decoded. */
  async #decodePart(records: readonly DecodableRecord[], part: Part, budget: SliceBudget): Promise<number> {
    const format = this.#formats[part];
    if (format === undefined) {
      const withOnlyPart = records.map((record) => ({ ...record, key: null, value: null, [part]: record[part] }));
      return (await this.#registry?.decode(withOnlyPart, budget)) ?? records.length;
    }
    const isPending = (bytes: Buffer | null): bytes is Buffer => bytes !== null && !this.#results.has(bytes);
    const pending = records.map((record) => record[part]).filter(isPending);
    if (typeof format === "string") for (const bytes of pending) this.#results.set(bytes, plainResult(format, bytes));
    else if (pending.length > 0) await this.#decodeWithFile(format, pending, budget);
    const firstLeft = records.findIndex((record) => isPending(record[part]));
    return firstLeft < 0 ? records.length : firstLeft;
  }

  async #decodeWithFile(
    { name: format, source, message, worker }: SchemaFile,
    payloads: readonly Buffer[],
    budget: SliceBudget,
  ): Promise<void> {
    for (const [index, result] of (await worker.decode(source, payloads, { message, budget })).entries()) {
      const outcome = "value" in result ? { json: result.value, ...result.notes } : result;
      this.#results.set(must(payloads[index], "payload"), { format, ...outcome });
    }
  }
}

function plainResult(format: PlainFormat, bytes: Buffer): Decoded {
  const result = decodePlain(format, bytes);
  if ("problem" in result) return { format, ...result };
  const { value } = result;
  const framing = framingOf(format, bytes, value);
  return {
    format,
    json: printJson(value),
    ...(typeof value === "string" && { text: value }),
    ...(framing && { framing }),
  };
}

function framingOf(format: PlainFormat, bytes: Buffer, value: Json): Caveats["framing"] {
  if (format === "uuid" && bytes.length === UUID_BYTES) return "uuid16";
  const goesBeyondGbk = format === "gbk" && typeof value === "string" && encodeGbk(value)?.equals(bytes) !== true;
  return goesBeyondGbk ? "gb18030" : undefined;
}
