import { isUtf8 } from "node:buffer";
import { BinaryReader } from "@bufbuild/protobuf/wire";

/** Reads the pieces of Avro's binary encoding. Its integers are Protobuf's sint64, whose reader keeps all 64 bits. */
export class AvroReader {
  readonly #payload: Buffer;
  readonly #reader: BinaryReader;
  readonly #fail: (problem: string) => Error;

  constructor(payload: Buffer, fail: (problem: string) => Error) {
    this.#payload = payload;
    this.#reader = new BinaryReader(payload);
    this.#fail = fail;
  }

  get left(): number {
    return this.#payload.length - this.#reader.pos;
  }

  long(): bigint {
    try {
      return BigInt(this.#reader.sint64());
    } catch {
      throw this.#fail("the record ends early, or has an invalid number");
    }
  }

  take(length: number): Buffer {
    if (length < 0 || length > this.left) throw this.#fail("the record ends early");
    this.#reader.pos += length;
    return this.#payload.subarray(this.#reader.pos - length, this.#reader.pos);
  }

  bytes(): Buffer {
    return this.take(Number(this.long()));
  }

  string(): string {
    const bytes = this.bytes();
    if (!isUtf8(bytes)) throw this.#fail("the string is not UTF-8");
    return bytes.toString();
  }

  blocks<T>(item: (index: number) => T): T[] {
    const items: T[] = [];
    for (let count = Number(this.long()); count !== 0; count = Number(this.long())) {
      // A negative count is followed by the block's size.
      if (count < 0) this.long();
      for (let left = Math.abs(count); left > 0; left--) items.push(item(items.length));
    }
    return items;
  }
}
