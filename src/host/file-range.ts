import type { File } from "./disk.ts";

/** Bytes of a file that a response refers to instead of holding them. It keeps nothing open, so it needs no release. */
export interface FileRange {
  readonly isDeferred: true;
  readonly length: number;
  /**
   * Runs `task` with the open file and the range's start in it. The task must not wait for a peer, because changes of
   * the file wait for the task. Returns undefined if the file no longer has the bytes, or the task met an I/O error.
   */
  use<T>(task: (file: File, start: number) => Promise<T>): Promise<T | undefined>;
}

/** A part of a response. */
export type Chunk = Buffer | FileRange;

/** Sends a file's bytes over one connection without copying them through the process, as sendfile(2) does. */
export interface FileSender {
  /** Whether a range of this size should be sent so. */
  readonly accepts: (bytes: number) => boolean;
  /**
   * Like `send`, for the bytes just before a range. The system may hold them back until more are sent, so that they
   * need no packet of their own.
   */
  sendPrefix(bytes: Buffer): number;
  /**
   * Sends as many of the bytes as the socket takes at once, and returns their number. It never waits for the peer. 0
   * means that the socket is full or that the call failed; an ordinary read and write then wait, or report the error.
   * The connection must have no buffered bytes, and must not be written to until this resolves.
   */
  send(file: File, position: number, length: number): Promise<number>;
}
