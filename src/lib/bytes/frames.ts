import type { BufferPool } from "./buffer-pool.ts";

/**
 * Limit on what is allocated for a frame before its bytes arrive, so that a peer that announces a large frame and sends
 * nothing holds little memory.
 */
const PREALLOCATED_BYTES_MAX = 1024 * 1024;
/** A pool is used only for a broker's Fetch responses, and this fits the largest with default settings. */
const POOLED_PREALLOCATED_BYTES_MAX = 16 * 1024 * 1024;

/** Bytes that were read straight into their frame need no copy. */
export function copyUnlessInPlace(from: Buffer, fromAt: number, to: Buffer, toAt: number, count: number): void {
  if (from.byteOffset + fromAt !== to.byteOffset + toAt || from.buffer !== to.buffer)
    from.copy(to, toAt, fromAt, fromAt + count);
}

/**
 * Splits a byte stream into frames with a big-endian int32 length prefix, as both Kafka and ZooKeeper use. A frame
 * within a single chunk is a view of that chunk; other frames are copied. With a pool, every frame is copied so that no
 * chunk is retained, and the receiver owns the reference to a large frame's pooled buffer.
 */
export class FrameDecoder {
  readonly #frameBytesMax: number;
  readonly #buffers: BufferPool | undefined;
  readonly #header = Buffer.alloc(4);
  #headerFilled = 0;
  /** The incomplete frame. Grows as its bytes arrive. */
  #frame: Buffer | undefined;
  #frameBytes = 0;
  #frameFilled = 0;
  /** The invalid length, after `push` has returned false. */
  refusedLength: number | undefined;

  constructor(options: { readonly frameBytesMax: number; readonly buffers?: BufferPool }) {
    this.#frameBytesMax = options.frameBytesMax;
    this.#buffers = options.buffers;
  }

  /** Where the next bytes of an incomplete frame belong. For `ConnectionHandlers.space`. */
  get space(): Buffer | undefined {
    return this.#frame?.subarray(this.#frameFilled);
  }

  /**
   * Passes each complete frame to `onFrame`, in order. Returns false if a length is negative or too large; the stream
   * is then unusable.
   */
  push(chunk: Buffer, onFrame: (frame: Buffer) => void): boolean {
    let at = 0;
    while (at < chunk.length) {
      if (this.#frame !== undefined) {
        const take = Math.min(this.#frameBytes - this.#frameFilled, chunk.length - at);
        const frame = this.#ensureCapacity(this.#frame, this.#frameFilled + take);
        copyUnlessInPlace(chunk, at, frame, this.#frameFilled, take);
        this.#frameFilled += take;
        at += take;
        if (this.#frameFilled < this.#frameBytes) return true;
        this.#frame = undefined;
        onFrame(frame.subarray(0, this.#frameBytes));
        continue;
      }
      let length: number;
      if (this.#headerFilled === 0 && chunk.length - at >= 4) {
        length = chunk.readInt32BE(at);
        at += 4;
      } else {
        const take = Math.min(4 - this.#headerFilled, chunk.length - at);
        chunk.copy(this.#header, this.#headerFilled, at, at + take);
        this.#headerFilled += take;
        at += take;
        if (this.#headerFilled < 4) return true;
        this.#headerFilled = 0;
        length = this.#header.readInt32BE(0);
      }
      if (length < 0 || length > this.#frameBytesMax) {
        this.refusedLength = length;
        return false;
      }
      if (length === 0) {
        onFrame(Buffer.alloc(0));
      } else if (length <= chunk.length - at && this.#buffers === undefined) {
        onFrame(chunk.subarray(at, at + length));
        at += length;
      } else {
        const bytesMax = this.#buffers === undefined ? PREALLOCATED_BYTES_MAX : POOLED_PREALLOCATED_BYTES_MAX;
        this.#frame = this.#allocate(Math.min(length, bytesMax));
        this.#frameBytes = length;
        this.#frameFilled = 0;
      }
    }
    return true;
  }

  #allocate(bytes: number): Buffer {
    return this.#buffers?.take(bytes) ?? Buffer.allocUnsafeSlow(bytes);
  }

  /** Doubles the buffer when it is full, which bounds the amortised cost at two copies per byte. */
  #ensureCapacity(frame: Buffer, bytes: number): Buffer {
    if (bytes <= frame.length) return frame;
    const grown = this.#allocate(Math.min(this.#frameBytes, Math.max(bytes, 2 * frame.length)));
    frame.copy(grown, 0, 0, this.#frameFilled);
    this.#buffers?.release(frame);
    this.#frame = grown;
    return grown;
  }
}
