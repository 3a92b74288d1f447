import { performance } from "node:perf_hooks";
import type { ThreadProgram } from "../../threads.ts";
import { libcFunction } from "../system-calls.ts";

const POLLOUT = 4;
const MSG_DONTWAIT = 0x40;
const MSG_NOSIGNAL = 0x4000;
const IPPROTO_TCP = 6;
const TCP_CORK = 3;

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
  const sendSome = (file: number, position: number, length: number): number => {
    if (file === FROM_BYTES) return Number(send(socket, bytes.subarray(position), length, MSG_DONTWAIT | MSG_NOSIGNAL));
    filePosition[0] = BigInt(position);
    return Number(sendfile(socket, file, filePosition, length));
  };
  let sent = 0;
  for (let index = 0; index < parts.length; index += 3) {
    const [file, position, length] = parts.slice(index, index + 3) as [number, number, number];
    for (let at = 0; at < length;) {
      let count = sendSome(file, position + at, length - at);
      if (count < 0 && awaitRoom(socket, untilMs)) count = sendSome(file, position + at, length - at);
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

/** A corked socket sends only full packets. Otherwise each header and each small range would get its own. */
function setCork(socket: number, isOn: boolean): void {
  const setOption = libcFunction("int setsockopt(int socket, int level, int name, const void *value, uint size)");
  setOption(socket, IPPROTO_TCP, TCP_CORK, Int32Array.of(isOn ? 1 : 0), Int32Array.BYTES_PER_ELEMENT);
}

/** Sends the parts until the socket stays full or a call fails. It may wait for a disk. */
export const program: ThreadProgram<SendJob, { readonly sent: number }> = {
  module: new URL("./send-job.js", import.meta.url),
  run(job) {
    setCork(job.socket, true);
    const sent = sendParts(job);
    setCork(job.socket, false);
    return { sent };
  },
};
