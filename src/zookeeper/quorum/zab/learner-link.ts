import type { Timers } from "../../../host/clock.ts";
import type { Connection } from "../../../host/net.ts";
import { errorCode, isOperational, OperationalError, toError } from "../../../lib/error.ts";
import { pushAll } from "../../../lib/collections/lists.ts";
import { TaskGroup } from "../../../lib/async/task-group.ts";
import type { JuteLimits } from "../../jute/limits.ts";
import { PacketStream, type LearnerPacket } from "./packets.ts";

export interface LearnerLinkOptions {
  readonly timers: Timers;
  readonly limits: JuteLimits;
  received(packet: LearnerPacket): void;
  /** The connection has accepted another part of a stream and can take more. */
  streamed(): void;
  /** Called once, as the last event, unless `close` was called first. */
  closed(reason: string): void;
  /** A stream threw an unexpected error. */
  failed(error: Error): void;
}

/** A learner with more unsent bytes than this is disconnected, because sending it a snapshot later is cheaper. */
const UNSENT_BYTES_MAX = 256 * 1024 * 1024;

/** Writes to the learner and resolves when it can take more. Rejects with ECANCELED once the link is closed. */
export type Output = (chunks: readonly Buffer[]) => Promise<void>;

/**
 * The leader's end of a learner connection. Output stays in order: packets queue behind a stream (a snapshot or part of
 * the log) until it finishes. Source: LearnerHandler.
 */
export class LearnerLink {
  readonly #options: LearnerLinkOptions;
  readonly #connection: Connection;
  readonly #packets: PacketStream<LearnerPacket>;
  readonly #tasks: TaskGroup;
  #streaming = false;
  #waiting: Buffer[] = [];
  #waitingBytes = 0;
  /** Resumes a stream that is waiting for the socket to drain. */
  #wake: (() => void) | undefined;
  #closed = false;

  constructor(connection: Connection, options: LearnerLinkOptions) {
    this.#options = options;
    this.#connection = connection;
    this.#packets = PacketStream.ofLearner(options.limits);
    this.#tasks = new TaskGroup((error) => options.failed(error));
    connection.start({
      data: (chunk) => this.#received(chunk),
      drain: () => this.#continue(),
      close: (error) => this.#lost(error === undefined ? "the learner closed the connection" : error.message),
    });
  }

  get remoteHost(): string {
    return this.#connection.remoteHost;
  }

  get isClosed(): boolean {
    return this.#closed;
  }

  send(packet: readonly Buffer[]): void {
    if (this.#closed) return;
    if (this.#streaming) {
      for (const chunk of packet) this.#waitingBytes += chunk.length;
      pushAll(this.#waiting, packet);
    } else for (const chunk of packet) this.#connection.write(chunk);
    if (this.#waitingBytes + this.#connection.bufferedBytes > UNSENT_BYTES_MAX)
      this.#lost("the learner is not reading fast enough: too much unsent data");
  }

  /** Sends the stream's output next. Packets passed to `send` in the meantime follow it. */
  stream(write: (output: Output) => Promise<void>): void {
    this.#streaming = true;
    this.#tasks.run(async () => {
      try {
        await write((chunks) => this.#output(chunks));
      } catch (error) {
        if (!isOperational(error)) throw error;
        this.#lost(toError(error).message);
        return;
      }
      this.#streaming = false;
      for (const chunk of this.#waiting) this.#connection.write(chunk);
      this.#waiting = [];
      this.#waitingBytes = 0;
    });
  }

  /** Stops sending and receiving. A stream in progress is canceled at its next write. */
  close(): void {
    this.#closed = true;
    this.#waiting = [];
    this.#connection.destroy();
    this.#continue();
  }

  settled(): Promise<void> {
    return this.#tasks.settled();
  }

  async #output(chunks: readonly Buffer[]): Promise<void> {
    let room = true;
    for (const chunk of chunks) room = this.#connection.write(chunk);
    await new Promise<void>((resolve) => {
      if (room || this.#closed) this.#options.timers.soon(resolve);
      else this.#wake = resolve;
    });
    if (this.#closed) throw new OperationalError("ECANCELED", "the learner's connection is closed");
    this.#options.streamed();
  }

  #continue(): void {
    this.#wake?.();
    this.#wake = undefined;
  }

  #received(chunk: Buffer): void {
    this.#packets.push(chunk);
    try {
      while (!this.#closed) {
        const packet = this.#packets.next();
        if (packet === undefined) return;
        this.#options.received(packet);
      }
    } catch (error) {
      if (errorCode(error) !== "ZK_PACKET") throw error;
      this.#lost(toError(error).message);
    }
  }

  #lost(reason: string): void {
    if (this.#closed) return;
    this.close();
    this.#options.closed(reason);
  }
}
