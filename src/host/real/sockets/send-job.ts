import { performance } from "node:perf_hooks";
import type { ThreadProgram } from "../../threads.ts";
import { libcFunction } from "../system-calls.ts";

const POLLOUT = 4;
const MSG_DONTWAIT = 0x40;
const MSG_NOSIGNAL = 0x4000;
/** The bytes wait for the next ones, so that a header needs no packet of its own. */
const MSG_MORE = 0x8000;

/** In place of a file's descriptor, for a part whose position is in `SendJob.bytes`. */
export const FROM_BYTES = -1;

export interface SendJob {
  /** It does not block. */
  readonly socket: number;
  /** Three numbers for each part: a file's descriptor, a position and a length. */
  readonly parts: readonly number[];
  readonly bytes: Buffer;
  /** For how long after its start the job may wait for room in the socket. */
  readonly waitMs: number;
}

function sendParts({ socket, parts, bytes, waitMs }: SendJob): number {
  const sendfile = libcFunction("long sendfile(int to, int from, void *position, size_t count)");
  const send = libcFunction("long send(int socket, const void *bytes, size_t count, int flags)");
  const untilMs = performance.now() + waitMs;
  const filePosition = new BigInt64Array(1);
  const sendSome = (file: number, position: number, length: number, isLast: boolean): number => {
    const flags = MSG_DONTWAIT | MSG_NOSIGNAL | (isLast ? 0 : MSG_MORE);
    if (file === FROM_BYTES) return Number(send(socket, bytes.subarray(position), length, flags));
    filePosition[0] = BigInt(position);
    return Number(sendfile(socket, file, filePosition, length));
  };
  let sent = 0;
  for (let index = 0; index < parts.length; index += 3) {
    const [file, position, length] = parts.slice(index, index + 3) as [number, number, number];
    const isLast = index + 3 === parts.length;
    for (let at = 0; at < length;) {
      let count = sendSome(file, position + at, length - at, isLast);
      if (count < 0 && awaitRoom(socket, untilMs)) count = sendSome(file, position + at, length - at, isLast);
      if (count <= 0) return sent;
      at += count;
      sent += count;
    }
  }
  return sent;
}

function awaitRoom(socket: number, untilMs: number): boolean {
  const ms = Math.floor(untilMs - performance.now());
  const poll = libcFunction("int poll(void *descriptors, ulong count, int ms)");
  return ms > 0 && poll(Int32Array.of(socket, POLLOUT), 1, ms) === 1;
}

/** Sends the parts until the socket stays full or a call fails. It may wait for a disk. */
export const program: ThreadProgram<SendJob, { readonly sent: number }> = {
  module: new URL("./send-job.js", import.meta.url),
  run: (job) => ({ sent: sendParts(job) }),
};
