import { writeFileSync } from "node:fs";
import process from "node:process";
import type * as Koffi from "koffi";
import { OperationalError, relayed } from "../../lib/error.ts";
import { nativeModule } from "../../lib/native-module.ts";

const F_DUPFD_CLOEXEC = 1030;
const MFD_CLOEXEC = 1;
const MSG_DONTWAIT = 0x40;
const MSG_NOSIGNAL = 0x4000;
const MSG_MORE = 0x8000;

/** Koffi's binary alone. Its main package has an install script, which some package managers refuse. */
export const koffi = nativeModule<
  Pick<typeof Koffi, "load" | "struct" | "proto" | "register" | "unregister" | "decode">
>(`@koromix/koffi-linux-${process.arch}`);

export interface LibcFunction {
  (...parameters: unknown[]): unknown;
  /** Runs on the thread pool. The last parameter is the callback. */
  async(...parameters: unknown[]): void;
}

const libcFunctions = new Map<string, LibcFunction>();

/** Declares a function of the C library at its first use. Throws ERR_NATIVE_MODULE. */
export function libcFunction(declaration: string): LibcFunction {
  const declared = libcFunctions.get(declaration) ?? koffi().load(null).func(declaration);
  libcFunctions.set(declaration, declared);
  return declared;
}

export const hasSystemCalls: boolean = process.platform === "linux" && ["x64", "arm64"].includes(process.arch);

/** What Node lacks. */
export interface SystemCalls {
  /** These return -1 on failure. */
  duplicate(fd: number): number;
  /** Tells the system that more bytes follow. Never waits. */
  sendMore(socket: number, bytes: Buffer): number;
  /** Runs on the thread pool. */
  sendfile(socket: number, file: number, position: number, length: number): Promise<number>;
  close(fd: number): void;
}

/** `enter` is called at the start of each callback. Throws ERR_NATIVE_MODULE. */
export function loadSystemCalls(enter: () => void): SystemCalls {
  const libc = koffi().load(null);
  // Koffi prepares a variadic call anew each time. Linux on x64 and arm64 passes a fixed integer in the same way.
  const fcntl = libc.func("int fcntl(int fd, int command, int lowest)");
  const sendfile = libc.func("long sendfile(int to, int from, int64_t *position, size_t count)");
  const send = libc.func("long send(int socket, const void *bytes, size_t count, int flags)");
  const close = libc.func("int close(int fd)");
  return {
    duplicate: (fd) => Number(fcntl(fd, F_DUPFD_CLOEXEC, 0)),
    sendMore: (socket, bytes) => Number(send(socket, bytes, bytes.length, MSG_MORE | MSG_DONTWAIT | MSG_NOSIGNAL)),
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

/** `struct statvfs` has 112 bytes, and begins with f_bsize and f_frsize. */
const STATVFS_WORDS = 16;
let statvfs: ReturnType<ReturnType<typeof Koffi.load>["func"]> | undefined;

/** The unit of a file system's block counts, or undefined if the call fails. Rejects with ERR_NATIVE_MODULE. */
export function fragmentSize(path: string): Promise<number | undefined> {
  return new Promise((resolve) => {
    statvfs ??= koffi().load(null).func("int statvfs(const char *path, void *result)");
    const result = new BigUint64Array(STATVFS_WORDS);
    statvfs.async(path, result, (_error: unknown, status: number) => {
      resolve(status === 0 ? Number(result[1]) : undefined);
    });
  });
}

/** Ends the process without waiting for its threads. Throws ERR_NATIVE_MODULE. */
export function exitAtOnce(code: number): void {
  koffi().load(null).func("void _exit(int status)")(code);
}

/** Returns the path of a new file in memory, which lasts as long as the process. Throws an OperationalError. */
export function memoryFile(content: Buffer): string {
  const fd = Number(koffi().load(null).func("int memfd_create(const char *name, uint flags)")("odradek", MFD_CLOEXEC));
  if (fd < 0)
    throw new OperationalError(relayed("EMFILE"), "cannot create a file in memory: raise the open-file limit");
  writeFileSync(fd, content);
  return `/proc/self/fd/${fd}`;
}
