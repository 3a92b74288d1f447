import { fstatSync } from "node:fs";
import { hasSystemCalls, libcFunction } from "./system-calls.ts";

const FIONREAD = 0x541b;
const SIOCOUTQ = 0x5411;
const POLLERR = 0x8;
const POLLHUP = 0x10;

export type ReaderState = "has-taken-all" | "has-unread" | "has-left-unread";

/**
 * For the writing end of a pipe, or of the socket that Node.js gives a child in its place. Undefined for any other
 * file, and on systems that do not tell. The function throws ERR_NATIVE_MODULE.
 */
export function watchReader(fd: number): (() => ReaderState) | undefined {
  const stats = fstatSync(fd);
  const isSocket = stats.isSocket();
  if (!hasSystemCalls || !(isSocket || stats.isFIFO())) return undefined;
  const unread = new Int32Array(1);
  // `struct pollfd` is the descriptor, the wanted events and the reported ones.
  const polled = new Int32Array(2);
  return () => {
    libcFunction("int ioctl(int fd, unsigned long request, void *count)")(fd, isSocket ? SIOCOUTQ : FIONREAD, unread);
    polled.set([fd, 0]);
    libcFunction("int poll(void *descriptors, unsigned long count, int timeout)")(polled, 1, 0);
    const events = (polled[1] ?? 0) >>> 16;
    // Closing a socket drops its unread bytes, and leaves an error only if there were any.
    if (isSocket && (events & POLLERR) !== 0) return "has-left-unread";
    if (unread[0] === 0) return "has-taken-all";
    return (events & (POLLERR | POLLHUP)) === 0 ? "has-unread" : "has-left-unread";
  };
}
