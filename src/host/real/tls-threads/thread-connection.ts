import process from "node:process";
import type { Connection, ConnectionHandlers } from "../../net.ts";
import { END_MS_MAX } from "../net.ts";
import type { PendingWrite } from "../socket-writes.ts";
import type { Channel } from "./channel.ts";
import { WRITTEN_STEP_BYTES, type Command, type Report } from "./messages.ts";

/** How far the thread may read beyond the memory that the receiver has reserved. A paused connection holds that much. */
const READ_AHEAD_BYTES = 256 * 1024;
const ALLOW_STEP_BYTES = 64 * 1024;
/** How much the thread may hold that the kernel has not taken. */
const WRITE_AHEAD_BYTES = 3 * WRITTEN_STEP_BYTES;
const HIGH_WATER_BYTES = 64 * 1024;

/** A connection whose socket belongs to another thread. A write is `taken` once that thread has a copy. */
export class ThreadConnection implements Connection {
  readonly remoteHost: string;
  readonly remotePort: number;
  readonly localHost: string;
  readonly localPort: number;
  bufferedBytes = 0;
  closed = false;
  readonly #id: number;
  readonly #channel: Channel<Command, Report>;
  #handlers: ConnectionHandlers | undefined;
  /** Set once the socket is gone. */
  #outcome: { readonly error: Error | undefined } | undefined;

  /** What has arrived during a pause. */
  #held: (Buffer | "end")[] = [];
  #isPaused = false;
  #deliveredBytes = 0;
  #allowedBytes = 0;

  #writes: PendingWrite[] = [];
  /** Of the first write. */
  #writeAt = 0;
  #sentBytes = 0;
  #writtenBytes = 0;
  #isFull = false;
  #ending: "no" | "after the writes" | "sent" = "no";
  #endTimer: NodeJS.Timeout | undefined;

  constructor(id: number, channel: Channel<Command, Report>, addresses: Connection) {
    this.#id = id;
    this.#channel = channel;
    this.remoteHost = addresses.remoteHost;
    this.remotePort = addresses.remotePort;
    this.localHost = addresses.localHost;
    this.localPort = addresses.localPort;
  }

  start(handlers: ConnectionHandlers): void {
    this.#handlers = handlers;
    const outcome = this.#outcome;
    if (outcome === undefined) this.resume();
    else process.nextTick(() => handlers.close(outcome.error));
  }

  write(bytes: Buffer, taken?: () => void): boolean {
    if (this.closed || this.#ending !== "no") return false;
    if (this.#writes.push({ bytes, taken }) === 1) process.nextTick(this.#sendWrites);
    this.bufferedBytes += bytes.length;
    if (this.bufferedBytes >= HIGH_WATER_BYTES) this.#isFull = true;
    return !this.#isFull;
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    if (this.#held.length > 0) process.nextTick(this.#deliverHeld);
    this.#allowMore();
  }

  end(): void {
    if (this.closed || this.#ending !== "no") return;
    this.#ending = "after the writes";
    // A peer that does not read must not hold the socket and its queued bytes forever.
    this.#endTimer = setTimeout(() => this.destroy(), END_MS_MAX).unref();
    this.resume();
    process.nextTick(this.#sendWrites);
  }

  destroy(): void {
    this.#abort("destroy");
  }

  reset(): void {
    this.#abort("reset");
  }

  #abort(kind: "destroy" | "reset"): void {
    if (this.closed) return;
    this.closed = true;
    this.#channel.send(this.#id, { kind });
  }

  // ---- from the thread

  /** The chunk is borrowed. */
  received(chunk: Buffer | "end"): void {
    if (this.closed) return;
    if (this.#handlers === undefined || this.#isPaused || this.#held.length > 0)
      this.#held.push(chunk === "end" ? chunk : Buffer.from(chunk));
    else this.#deliver(chunk === "end" || this.#handlers.chunksAreBorrowed === true ? chunk : Buffer.from(chunk));
  }

  written(totalBytes: number): void {
    this.#writtenBytes = totalBytes;
    this.#sendWrites();
  }

  socketClosed(error: Error | undefined): void {
    this.closed = true;
    this.#outcome = { error };
    clearTimeout(this.#endTimer);
    this.#held = [];
    this.bufferedBytes = 0;
    for (const { taken } of this.#writes.splice(0)) taken?.();
    this.#handlers?.close(error);
  }

  readonly #deliverHeld = (): void => {
    while (this.#handlers !== undefined && !this.#isPaused && !this.closed && this.#held.length > 0)
      this.#deliver(this.#held.shift() as Buffer | "end");
  };

  #deliver(chunk: Buffer | "end"): void {
    const handlers = this.#handlers;
    if (chunk === "end") return handlers?.end === undefined ? this.end() : handlers.end();
    this.#deliveredBytes += chunk.length;
    if (this.#ending === "no") handlers?.data(chunk);
    return this.#allowMore();
  }

  #allowMore(): void {
    if (this.#handlers === undefined || this.#isPaused || this.closed) return;
    const bytes = this.#deliveredBytes + READ_AHEAD_BYTES + (this.#handlers.space?.()?.length ?? 0);
    if (bytes - this.#allowedBytes < ALLOW_STEP_BYTES) return;
    this.#allowedBytes = bytes;
    this.#channel.send(this.#id, { kind: "allow", bytes });
  }

  readonly #sendWrites = (): void => {
    if (this.closed) return;
    const writes = this.#writes;
    let done = 0;
    for (; done < writes.length; done++) {
      const { bytes } = writes[done] as PendingWrite;
      const count = Math.min(bytes.length - this.#writeAt, this.#writtenBytes + WRITE_AHEAD_BYTES - this.#sentBytes);
      this.#channel.sendBytes(this.#id, bytes, this.#writeAt, this.#writeAt + count);
      this.#sentBytes += count;
      this.bufferedBytes -= count;
      this.#writeAt += count;
      if (this.#writeAt < bytes.length) break;
      this.#writeAt = 0;
    }
    for (const { taken } of writes.splice(0, done)) taken?.();
    if (writes.length > 0) return;
    if (this.#ending === "after the writes") {
      this.#ending = "sent";
      this.#channel.send(this.#id, { kind: "end" });
    } else if (this.#isFull && this.#ending === "no") {
      this.#isFull = false;
      this.#handlers?.drain?.();
    }
  };
}
