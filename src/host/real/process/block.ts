const NEVER_NOTIFIED = new Int32Array(new SharedArrayBuffer(4));

/** Blocks this thread, and its event loop. */
export function blockFor(ms: number): void {
  Atomics.wait(NEVER_NOTIFIED, 0, 0, ms);
}
