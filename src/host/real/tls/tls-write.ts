import type { Socket } from "node:net";
import { must } from "../../../lib/assert.ts";

/** A separate write takes a turn of the event loop, which costs more than copying a smaller buffer. */
const ALONE_BYTES_MIN = 256 * 1024;

type Chunks = Parameters<NonNullable<Socket["_writev"]>>[0];

/** Node copies all buffers of a TLS write into a new one before it encrypts them. This writes large buffers alone. */
export function writeLargeBuffersAlone(socket: Socket): void {
  const writev = must(socket._writev?.bind(socket), "a socket's writev");
  socket._writev = (chunks, done) => {
    const groups = split(chunks);
    const next = (error?: Error | null): void => {
      const group = error ? undefined : groups.shift();
      if (group === undefined) done(error);
      else writev(group, next);
    };
    next();
  };
}

function split(chunks: Chunks): Chunks[] {
  const groups: Chunks[] = [];
  let wasLarge = true;
  for (const each of chunks) {
    const isLarge = (each.chunk as Buffer).length >= ALONE_BYTES_MIN;
    if (isLarge || wasLarge) groups.push([each]);
    else groups.at(-1)?.push(each);
    wasLarge = isLarge;
  }
  return groups;
}
