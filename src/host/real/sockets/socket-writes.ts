import { writeSync, writevSync } from "node:fs";
import type { Socket } from "node:net";
import { errorCode, toError } from "../../../lib/error.ts";

/** Smaller writes are concatenated: Node's overhead per buffer exceeds the cost of copying them. */
const COALESCE_BELOW_BYTES = 2048;
/** Maximum size of a concatenated buffer. */
const COALESCED_BYTES_MAX = 64 * 1024;

/** Writes that fit in this together are copied into it, which saves `writev` and a new buffer for each response. */
const scratch = Buffer.allocUnsafeSlow(16 * 1024);

export interface PendingWrite {
  readonly bytes: Buffer;
  readonly taken: (() => void) | undefined;
}

/** Concatenates runs of small writes into fewer buffers. */
export function coalesce(writes: readonly PendingWrite[]): readonly PendingWrite[] {
  if (writes.length === 1) return writes;
  const merged: PendingWrite[] = [];
  let small: Buffer[] = [];
  let smallBytes = 0;
  const closeSmall = (): void => {
    if (small.length > 0)
      merged.push({
        bytes: small.length === 1 ? (small[0] as Buffer) : Buffer.concat(small, smallBytes),
        taken: undefined,
      });
    small = [];
    smallBytes = 0;
  };
  for (const write of writes) {
    const { bytes, taken } = write;
    const alone = taken !== undefined || bytes.length >= COALESCE_BELOW_BYTES;
    if (alone || smallBytes + bytes.length > COALESCED_BYTES_MAX) closeSmall();
    if (alone) merged.push(write);
    else {
      small.push(bytes);
      smallBytes += bytes.length;
    }
  }
  closeSmall();
  return merged;
}

/**
 * The descriptor of a TCP socket, or -1 if the system has none for it. It is valid until the socket is destroyed, and
 * costs a call into Node.
 */
export function descriptorOf(socket: Socket): number {
  return (socket as { _handle?: { fd?: number } | null })._handle?.fd ?? -1;
}

/**
 * Passes to the kernel what it takes at once, and returns the rest. That is usually nothing, which saves the objects and
 * ticks of a write through Node's stream. Only for a socket without TLS.
 */
export function writeDirectly(socket: Socket, fd: number, writes: readonly PendingWrite[]): readonly PendingWrite[] {
  if (fd < 0 || socket.writableLength > 0 || socket.writableEnded) return writes;
  let written: number;
  try {
    written = writeAll(fd, writes);
  } catch (error) {
    if (errorCode(error) !== "EAGAIN") socket.destroy(toError(error));
    return writes;
  }
  for (let at = 0; at < writes.length; at++) {
    const { bytes, taken } = writes[at] as PendingWrite;
    if (written < bytes.length) return [{ bytes: bytes.subarray(written), taken }, ...writes.slice(at + 1)];
    written -= bytes.length;
    taken?.();
  }
  return [];
}

/** Returns how many bytes the kernel has taken. */
function writeAll(fd: number, writes: readonly PendingWrite[]): number {
  if (writes.length === 1) return writeSync(fd, (writes[0] as PendingWrite).bytes);
  let length = 0;
  for (const { bytes } of writes) length += bytes.length;
  if (length > scratch.length)
    return writevSync(
      fd,
      coalesce(writes).map(({ bytes }) => bytes),
    );
  let at = 0;
  for (const { bytes } of writes) {
    scratch.set(bytes, at);
    at += bytes.length;
  }
  return writeSync(fd, scratch, 0, length);
}
