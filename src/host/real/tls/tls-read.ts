import type { Socket } from "node:net";

/**
 * Makes a TLS socket decrypt into `nextMemory()`, instead of allocating a buffer for each record. Node offers that
 * (`onread`) only for sockets that it connects itself, so this sets the same private fields. If a version of Node lacks
 * them, nothing changes. Either way the caller must also listen for "data", which delivers what arrives during a pause.
 */
export function decryptInto(
  socket: Socket,
  shared: Buffer,
  nextMemory: () => Buffer,
  received: (chunk: Buffer) => void,
): void {
  const [buffer, callback, generator] = ["kBuffer", "kBufferCb", "kBufferGen"].map((name) =>
    Object.getOwnPropertySymbols(socket).find((symbol) => symbol.description === name),
  );
  const handle = (socket as unknown as { _handle?: { useUserBuffer?(memory: Buffer): void } | null })._handle;
  if (buffer === undefined || callback === undefined || generator === undefined) return;
  if (handle?.useUserBuffer === undefined) return;
  // A pause stops the reading, but not the decryption of the records that were read already.
  const isQueueing = (): boolean => socket.isPaused() || socket.readableLength > 0;
  Object.assign(socket, {
    [buffer]: shared,
    [generator]: (): Buffer => (isQueueing() ? shared : nextMemory()),
    [callback]: (bytes: number, memory: Buffer): boolean => {
      const chunk = memory.subarray(0, bytes);
      if (isQueueing()) return socket.push(Buffer.from(chunk));
      received(chunk);
      return true;
    },
  });
  handle.useUserBuffer(shared);
}

/**
 * Call for a new socket that was not created in a read callback. Node counts its first write as finished only after the
 * next poll for I/O. If it reads and refuses the client's reply in that poll, it closes without the alert that says why.
 */
export function readAfterFirstWrite(socket: Socket): void {
  const internal = socket as unknown as { _handle?: { readStop?(): void; readStart?(): void } | null };
  // The socket starts to read in the next tick, which comes before microtasks.
  queueMicrotask(() => internal._handle?.readStop?.());
  setImmediate(() => internal._handle?.readStart?.());
}
