import { Reader } from "../../codec/reader.ts";
import type { DecodedOf, Fields } from "../../codec/model.ts";
import type { Schema } from "../../codec/schema.ts";

/**
 * Decodes records from an unframed stream that arrives in chunks: snapshots (from a file or a leader) and quorum
 * packets. Input is buffered until a record is complete. If none completes within `recordBytesMax`, the stream is
 * permanently malformed.
 */
export class RecordStream {
  readonly #recordBytesMax: number;
  #reader = new Reader(Buffer.alloc(0));
  #mark = 0;
  #malformed = false;

  constructor(recordBytesMax: number) {
    this.#recordBytesMax = recordBytesMax;
  }

  get malformed(): boolean {
    return this.#malformed;
  }

  /** Number of bytes received but not yet read. */
  get buffered(): number {
    return this.#reader.remaining;
  }

  /** Takes ownership of the chunk: decoded buffers are views of it. */
  push(chunk: Buffer): void {
    const rest = this.rest();
    this.#reader = new Reader(rest.length === 0 ? chunk : Buffer.concat([rest, chunk]));
    this.#mark = 0;
  }

  /** The next record, or undefined until more bytes arrive. */
  read<F extends Fields>(schema: Schema<F>): DecodedOf<F> | undefined {
    const reader = this.#reader;
    if (this.#malformed) return undefined;
    const at = reader.position;
    const value = schema.read(reader);
    if (!reader.bad) return value;
    this.#malformed = reader.end - at > this.#recordBytesMax;
    reader.bad = false;
    reader.position = at;
    return undefined;
  }

  /** The bytes read since the last call or `push`, whichever was later. */
  takeRead(): Buffer {
    const bytes = this.#reader.buffer.subarray(this.#mark, this.#reader.position);
    this.#mark = this.#reader.position;
    return bytes;
  }

  /** The bytes not read yet. */
  rest(): Buffer {
    return this.#reader.buffer.subarray(this.#reader.position);
  }
}
