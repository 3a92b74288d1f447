import type { MessagePort } from "node:worker_threads";

const BLOCK_BYTES = 512 * 1024;
/** Shared memory is kept for good. If the other thread lags by this much, further bytes travel in their packets. */
const BLOCKS_MAX = 16;
/** So do fewer bytes than this, for which it would not pay to have the block returned. */
const SHARED_BYTES_MIN = 8 * 1024;

interface Packet<Message> {
  /** Pairs of a connection's id, and either a message or the number of its bytes that follow in `bytes`. */
  readonly items: (number | Message)[];
  /** The number of one of the sender's blocks, or a copy. */
  readonly bytes: number | ArrayBuffer | undefined;
  /** The blocks that the sender has allocated since its last packet. */
  readonly added: readonly SharedArrayBuffer[];
  /** The receiver's blocks that the sender has finished reading. */
  readonly returned: readonly number[];
}

export interface ChannelHandlers<Message> {
  /** Called at the start of each callback. */
  enter(): void;
  message(id: number, message: Message): void;
  /** The chunk is valid only during the call. */
  bytes(id: number, chunk: Buffer): void;
}

/**
 * Carries the bytes and messages of many connections between two threads, in order. What one turn of the event loop
 * sends travels together. The connections limit how much they send. The bytes go through shared blocks, because V8 counts
 * a transferred buffer as a new allocation, and would run a full collection for every few dozen megabytes.
 */
export class Channel<Sent extends object, Received extends object> {
  readonly #port: Pick<MessagePort, "postMessage">;
  readonly #handlers: ChannelHandlers<Received>;
  readonly #own: Buffer<SharedArrayBuffer>[] = [];
  readonly #free: number[] = [];
  readonly #theirs: SharedArrayBuffer[] = [];
  /** Gathers a packet's bytes while no block is free. */
  #overflow: Buffer | undefined;
  #isScheduled = false;

  // The next packet.
  #items: (number | Sent)[] = [];
  #added: SharedArrayBuffer[] = [];
  #returned: number[] = [];
  #block: number | undefined;
  #filled = 0;

  constructor(port: Pick<MessagePort, "postMessage">, handlers: ChannelHandlers<Received>) {
    this.#port = port;
    this.#handlers = handlers;
  }

  send(id: number, message: Sent): void {
    this.#items.push(id, message);
    this.#schedule();
  }

  /** Copies bytes[start, end). */
  sendBytes(id: number, bytes: Buffer, start = 0, end = bytes.length): void {
    for (let at = start; at < end;) {
      if (this.#filled === 0) this.#block ??= this.#free.pop() ?? this.#addBlock();
      const count = bytes.copy(this.#memory(), this.#filled, at, end);
      at += count;
      this.#filled += count;
      const items = this.#items;
      const last = items.at(-1);
      if (typeof last === "number" && items.at(-2) === id) items[items.length - 1] = last + count;
      else items.push(id, count);
      if (this.#filled === BLOCK_BYTES) this.#post();
    }
    this.#schedule();
  }

  /** Takes what the port has received. */
  receive({ items, bytes, added, returned }: Packet<Received>): void {
    this.#handlers.enter();
    this.#theirs.push(...added);
    this.#free.push(...returned);
    const memory = (typeof bytes === "number" ? this.#theirs[bytes] : bytes) as ArrayBufferLike;
    for (let index = 0, at = 0; index < items.length; index += 2) {
      const id = items[index] as number;
      const item = items[index + 1] as number | Received;
      if (typeof item !== "number") this.#handlers.message(id, item);
      else {
        this.#handlers.bytes(id, Buffer.from(memory, at, item));
        at += item;
      }
    }
    // Usually they go back with the next message.
    if (typeof bytes === "number" && this.#returned.push(bytes) >= BLOCKS_MAX / 4) this.#schedule();
  }

  #addBlock(): number | undefined {
    if (this.#own.length === BLOCKS_MAX) return undefined;
    const memory = new SharedArrayBuffer(BLOCK_BYTES);
    this.#added.push(memory);
    return this.#own.push(Buffer.from(memory)) - 1;
  }

  #memory(): Buffer {
    if (this.#block === undefined) return (this.#overflow ??= Buffer.allocUnsafeSlow(BLOCK_BYTES));
    return this.#own[this.#block] as Buffer;
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(this.#flush);
  }

  readonly #flush = (): void => {
    this.#isScheduled = false;
    if (this.#items.length > 0 || this.#returned.length > 0) this.#post();
  };

  #post(): void {
    const block = this.#filled >= SHARED_BYTES_MIN ? this.#block : undefined;
    const isCopied = block === undefined && this.#filled > 0;
    const copy = isCopied ? new Uint8Array(this.#memory().subarray(0, this.#filled)).buffer : undefined;
    const packet: Packet<Sent> = {
      items: this.#items,
      bytes: block ?? copy,
      added: this.#added,
      returned: this.#returned,
    };
    this.#port.postMessage(packet, copy === undefined ? [] : [copy]);
    if (block !== undefined) this.#block = undefined;
    this.#items = [];
    this.#added = [];
    this.#returned = [];
    this.#filled = 0;
  }
}
