import { runSteps, type Steps } from "../lib/async/steps.ts";
import { compile, type ByVersion } from "./compile.ts";
import { Reader } from "./reader.ts";
import {
  covers,
  parseVersions,
  type DecodedOf,
  type Fields,
  type InputOf,
  type VersionRange,
  type Wire,
} from "./model.ts";
import { Writer } from "./writer.ts";

/**
 * A declared message or record. Each version's codec is compiled on first use. Using a version outside `versions` is a
 * programming error.
 */
export class Schema<F extends Fields> {
  readonly name: string;
  readonly wire: Wire;
  readonly fields: F;
  readonly versions: VersionRange;
  readonly flexible: VersionRange;
  readonly #reads: ByVersion<"read"> = [];
  readonly #readsInSteps: ByVersion<"readInSteps"> = [];
  readonly #writes: ByVersion<"write"> = [];
  readonly #writesInSteps: ByVersion<"writeInSteps"> = [];
  #encoded: WeakMap<object, { readonly version: number; readonly chunks: readonly Buffer[] }> | undefined;

  constructor(options: { name: string; wire: Wire; fields: F; versions: string; flexible: string }) {
    this.name = options.name;
    this.wire = options.wire;
    this.fields = options.fields;
    this.versions = parseVersions(options.versions);
    this.flexible = parseVersions(options.flexible);
  }

  isFlexible(version: number): boolean {
    return covers(this.flexible, version);
  }

  /** Reads one value. Check `reader.bad` before using it. */
  read(reader: Reader, version = 0): DecodedOf<F> {
    return (this.#reads[version] ??= compile(this, version, "read"))(reader) as DecodedOf<F>;
  }

  readInSteps(reader: Reader, version: number): Steps<DecodedOf<F>> {
    return (this.#readsInSteps[version] ??= compile(this, version, "readInSteps"))(reader) as Steps<DecodedOf<F>>;
  }

  write(writer: Writer, value: InputOf<F>, version = 0): void {
    if (this.#writeCached(writer, value, version)) return;
    (this.#writes[version] ??= compile(this, version, "write"))(writer, value);
  }

  /** The value must not change until the last step. */
  *writeInSteps(writer: Writer, value: InputOf<F>, version: number): Steps<void> {
    if (this.#writeCached(writer, value, version)) return;
    yield* (this.#writesInSteps[version] ??= compile(this, version, "writeInSteps"))(writer, value);
  }

  #writeCached(writer: Writer, value: InputOf<F>, version: number): boolean {
    const encoded = this.#encoded?.get(value);
    if (encoded?.version !== version) return false;
    for (const chunk of encoded.chunks) writer.bytes(chunk);
    return true;
  }

  /**
   * Caches the encoding of a large value that is sent many times; `write` then reuses the bytes for this version. The
   * value must not be changed afterwards.
   */
  encodeAhead(value: InputOf<F>, version: number): void {
    runSteps(this.encodeAheadInSteps(value, version));
  }

  *encodeAheadInSteps(value: InputOf<F>, version: number): Steps<void> {
    const writer = new Writer();
    yield* this.writeInSteps(writer, value, version);
    (this.#encoded ??= new WeakMap()).set(value, { version, chunks: writer.finish() });
  }

  /** Returns undefined if `bytes` are malformed. Trailing bytes are ignored. */
  decode(bytes: Buffer, version = 0): DecodedOf<F> | undefined {
    const reader = new Reader(bytes);
    const value = this.read(reader, version);
    return reader.bad ? undefined : value;
  }

  encode(value: InputOf<F>, version = 0): Buffer {
    const writer = new Writer();
    this.write(writer, value, version);
    return writer.finishBuffer();
  }
}

/** The type that reading a record returns. */
export type Decoded<R> = R extends Schema<infer F> ? DecodedOf<F> : never;
/** The type that writing a record accepts: fields with a default may be omitted. */
export type Input<R> = R extends Schema<infer F> ? InputOf<F> : never;
