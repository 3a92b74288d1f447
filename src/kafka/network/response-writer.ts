import type { Timer } from "../../host/clock.ts";
import type { Chunk, FileRange } from "../../host/file-range.ts";
import type { Host } from "../../host/host.ts";
import type { Connection } from "../../host/net.ts";
import { toError } from "../../lib/error.ts";

/**
 * When the socket is full, this much of a range is read and written, because only a write can wait for room. It doubles
 * while nothing else gets through, as on a file system without sendfile.
 */
const PIECE_BYTES = { min: 16 * 1024, max: 256 * 1024 } as const;
/** Upper bound on the wait of `end`, however slowly the peer reads. */
const END_MS_MAX = 30_000;

interface Queued {
  readonly chunk: Chunk;
  readonly taken: (() => void) | undefined;
}

export interface ResponseWriterOptions {
  readonly host: Pick<Host, "timers" | "fail">;
  readonly connection: Connection;
  /** Nothing is queued any more. */
  readonly onDrain: () => void;
  /** A range's bytes are gone, so its response cannot be completed. The connection has been destroyed. */
  readonly onLost: () => void;
}

/** Writes a connection's responses in order. Buffers go straight to the connection unless a file range precedes them. */
export class ResponseWriter {
  readonly #options: ResponseWriterOptions;
  /** What follows the chunk in progress. Undefined while no range is being sent. */
  #queue: Queued[] | undefined;
  #queuedBytes = 0;
  /** The part of them that is still in files. */
  #rangeBytes = 0;
  /** Set once `end` waits for the queue. */
  #endTimer: Timer | undefined;

  constructor(options: ResponseWriterOptions) {
    this.#options = options;
  }

  get unsentBytes(): number {
    const { connection } = this.#options;
    return connection.bufferedBytes + (connection.closed ? 0 : this.#queuedBytes);
  }

  /** The unsent bytes that take memory. */
  get bufferedBytes(): number {
    return this.#options.connection.closed ? 0 : this.unsentBytes - this.#rangeBytes;
  }

  /** `taken` is called once the kernel has all chunks, and maybe never if the connection closes. A buffer precedes each range. */
  write(chunks: readonly Chunk[], taken?: () => void): void {
    for (let index = 0; index < chunks.length; index++) {
      const chunk = chunks[index] as Chunk;
      const next = chunks[index + 1];
      const callback = next === undefined ? taken : undefined;
      if (this.#queue === undefined && Buffer.isBuffer(chunk) && (next === undefined || Buffer.isBuffer(next))) {
        this.#options.connection.write(chunk, callback);
        continue;
      }
      this.#queuedBytes += chunk.length;
      if (!Buffer.isBuffer(chunk)) this.#rangeBytes += chunk.length;
      if (this.#queue === undefined) this.#start();
      this.#queue?.push({ chunk, taken: callback });
    }
  }

  /** Closes the connection gracefully, after what has been written. */
  end(): void {
    const { host, connection } = this.#options;
    if (this.#queue === undefined || connection.closed) connection.end();
    else this.#endTimer ??= host.timers.after(END_MS_MAX, () => connection.destroy());
  }

  /** Called when the connection has closed. */
  closed(): void {
    this.#endTimer?.cancel();
  }

  #start(): void {
    const queue: Queued[] = (this.#queue = []);
    // Once the caller has queued its whole response.
    Promise.resolve()
      .then(() => this.#drain(queue))
      .catch((error: unknown) => this.#options.host.fail(toError(error)));
  }

  /** Never settles if the connection closes during a write. */
  async #drain(queue: Queued[]): Promise<void> {
    const { connection, onDrain } = this.#options;
    for (let first = queue.shift(); first !== undefined; first = queue.shift()) {
      const { chunk, taken } = first;
      const next = queue[0]?.chunk;
      if (Buffer.isBuffer(chunk) && (next === undefined || Buffer.isBuffer(next))) connection.write(chunk, taken);
      else {
        if (Buffer.isBuffer(chunk)) await this.#sendPrefix(chunk);
        else if (!(await this.#send(chunk))) return this.#abort();
        taken?.();
      }
      this.#queuedBytes -= chunk.length;
      if (!Buffer.isBuffer(chunk)) this.#rangeBytes -= chunk.length;
    }
    this.#queue = undefined;
    if (this.#endTimer === undefined) return onDrain();
    this.#endTimer.cancel();
    connection.end();
  }

  #sendPrefix(bytes: Buffer): Promise<void> | undefined {
    const { bufferedBytes, fileSender } = this.#options.connection;
    const sent = bufferedBytes === 0 ? (fileSender?.sendPrefix(bytes) ?? 0) : 0;
    return sent > 0 && sent === bytes.length ? undefined : this.#flush(bytes.subarray(sent));
  }

  /** Returns false if the connection has closed, or the range is gone. */
  async #send(range: FileRange): Promise<boolean> {
    const { connection } = this.#options;
    let pieceBytes: number = PIECE_BYTES.min;
    for (let at = 0; at < range.length;) {
      if (connection.closed) return false;
      const step = await range.use(async (file, start) => {
        const sent = (await connection.fileSender?.send(file, start + at, range.length - at)) ?? 0;
        if (at + sent === range.length) return { sent, piece: undefined };
        const piece = Buffer.allocUnsafe(Math.min(pieceBytes, range.length - at - sent));
        return (await file.read(piece, start + at + sent)) === piece.length ? { sent, piece } : undefined;
      });
      if (step === undefined) return false;
      if (step.piece === undefined) break;
      await this.#flush(step.piece);
      at += step.sent + step.piece.length;
      pieceBytes = step.sent > 0 ? PIECE_BYTES.min : Math.min(2 * pieceBytes, PIECE_BYTES.max);
    }
    return true;
  }

  #flush(bytes: Buffer): Promise<void> {
    return new Promise((resolve) => this.#options.connection.write(bytes, resolve));
  }

  #abort(): void {
    const { connection, onLost } = this.#options;
    if (connection.closed) return;
    connection.destroy();
    onLost();
  }
}
