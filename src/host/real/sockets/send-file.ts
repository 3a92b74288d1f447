import { toError } from "../../../lib/error.ts";
import { Slots } from "../../../lib/async/slots.ts";
import type { FileSender } from "../../file-range.ts";
import type { Logger } from "../../log.ts";
import { hasSystemCalls, loadSystemCalls, type SystemCalls } from "../system-calls.ts";

/** Less is cheaper to read and write, in one system call with the rest of its response. */
const RANGE_BYTES_MIN = 64 * 1024;
/** Each call holds a descriptor, and a thread of the pool while the disk is read. */
const CALLS_MAX = 4;

/** sendfile(2) on the thread pool. The library is loaded for the first range that is large enough. */
export class SendFile {
  readonly #enter: () => void;
  readonly #log: Logger | undefined;
  readonly #slots = new Slots(CALLS_MAX);
  #calls: SystemCalls | "unavailable" | undefined;

  constructor(enter: () => void, log?: Logger) {
    this.#enter = enter;
    this.#log = log;
    if (!hasSystemCalls) this.#calls = "unavailable";
  }

  /** `socketOf` returns the descriptor of a plaintext socket, or -1 if nothing may be sent any more. */
  senderFor(socketOf: () => number): FileSender {
    return {
      accepts: (bytes) => bytes >= RANGE_BYTES_MIN && this.#load() !== undefined,
      sendPrefix: (bytes) => {
        const fd = socketOf();
        return fd < 0 ? 0 : Math.max(0, this.#load()?.sendMore(fd, bytes) ?? 0);
      },
      send: (file, position, length) =>
        this.#slots.run(
          async () => (await file.withDescriptor?.((fd) => this.#send(socketOf(), fd, position, length))) ?? 0,
        ),
    };
  }

  async #send(socket: number, file: number, position: number, length: number): Promise<number> {
    const calls = this.#load();
    // The socket may be closed before a thread runs the call, and its number given to another connection or file.
    const own = socket < 0 ? -1 : (calls?.duplicate(socket) ?? -1);
    if (calls === undefined || own < 0) return 0;
    try {
      return Math.max(0, await calls.sendfile(own, file, position, length));
    } finally {
      calls.close(own);
    }
  }

  #load(): SystemCalls | undefined {
    try {
      this.#calls ??= loadSystemCalls(this.#enter);
    } catch (error) {
      this.#calls = "unavailable";
      this.#log?.warn("Failed to load sendfile; consumers that catch up cost more CPU time", {
        reason: toError(error).message,
      });
    }
    return this.#calls === "unavailable" ? undefined : this.#calls;
  }
}
