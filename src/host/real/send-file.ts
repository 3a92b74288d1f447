import type { Socket } from "node:net";
import process from "node:process";
import type * as Koffi from "koffi";
import { toError } from "../../lib/error.ts";
import { nativeModule } from "../../lib/native-module.ts";
import { Slots } from "../../lib/slots.ts";
import type { FileSender } from "../file-range.ts";
import type { Logger } from "../log.ts";

/** Less is cheaper to read and write, in one system call with the rest of its response. */
const RANGE_BYTES_MIN = 64 * 1024;
/** Each call holds a descriptor, and a thread of the pool while the disk is read. */
const CALLS_MAX = 4;
const F_DUPFD_CLOEXEC = 1030;

/** Koffi's binary alone. Its main package has an install script, which some package managers refuse. */
const koffi = nativeModule<Pick<typeof Koffi, "load">>(`@koromix/koffi-linux-${process.arch}`);

interface SystemCalls {
  /** These return -1 on failure. */
  duplicate(fd: number): number;
  sendfile(socket: number, file: number, position: number, length: number): Promise<number>;
  close(fd: number): void;
}

function loadSystemCalls(enter: () => void): SystemCalls {
  const libc = koffi().load(null);
  const fcntl = libc.func("int fcntl(int fd, int command, ...)");
  const sendfile = libc.func("long sendfile(int to, int from, int64_t *position, size_t count)");
  const close = libc.func("int close(int fd)");
  return {
    duplicate: (fd) => Number(fcntl(fd, F_DUPFD_CLOEXEC, "int", 0)),
    sendfile: (socket, file, position, length) =>
      new Promise((resolve) => {
        sendfile.async(socket, file, [position], length, (error: unknown, sent: number) => {
          enter();
          resolve(error === null || error === undefined ? sent : -1);
        });
      }),
    close: (fd) => void close(fd),
  };
}

/** sendfile(2) on the thread pool. The library is loaded for the first range that is large enough. */
export class SendFile {
  readonly #enter: () => void;
  readonly #log: Logger | undefined;
  readonly #slots = new Slots(CALLS_MAX);
  #calls: SystemCalls | "unavailable" | undefined;

  constructor(enter: () => void, log?: Logger) {
    this.#enter = enter;
    this.#log = log;
    if (process.platform !== "linux" || !["x64", "arm64"].includes(process.arch)) this.#calls = "unavailable";
  }

  /** `socketOf` returns a plaintext socket, or undefined if nothing may be sent any more. */
  senderFor(socketOf: () => Socket | undefined): FileSender {
    return {
      accepts: (bytes) => bytes >= RANGE_BYTES_MIN && this.#load() !== undefined,
      send: (file, position, length) =>
        this.#slots.run(
          async () => (await file.withDescriptor?.((fd) => this.#send(socketOf(), fd, position, length))) ?? 0,
        ),
    };
  }

  async #send(socket: Socket | undefined, file: number, position: number, length: number): Promise<number> {
    const calls = this.#load();
    const fd = (socket as { _handle?: { fd?: number } | null } | undefined)?._handle?.fd ?? -1;
    // The socket may be closed before a thread runs the call, and its number given to another connection or file.
    const own = fd < 0 ? -1 : (calls?.duplicate(fd) ?? -1);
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
