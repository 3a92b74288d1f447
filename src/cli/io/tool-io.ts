import type { Host } from "../../host/host.ts";
import type { ReaderState } from "../../host/real/pipe-reader.ts";
import type { Printable } from "../../lib/text/printable.ts";

/** The environment of a streaming command, injected so that it can be tested without a process. */
export interface ToolIo {
  readonly host: Host;
  readonly input: AsyncIterable<Buffer>;
  /** Whether the input is a regular file, so that all of it exists already. */
  readonly isInputComplete?: boolean;
  readonly output: ByteOutput;
  /** Set if the output is a pipe whose unread bytes the system reports. */
  readonly readerState?: (() => ReaderState) | undefined;
  readonly err: (line: Printable) => void;
  /** Aborted when the user interrupts the command. The reason is the signal's name. */
  readonly interrupt: AbortSignal;
  /** Whether both input and output are terminals. */
  readonly interactive: boolean;
}

/** Runs a command on the given streams and resolves with its exit code. */
export type ToolRun = (io: ToolIo) => Promise<number>;

export interface ByteOutput {
  /**
   * Call once at a time. Resolves with true once the system has taken every byte, or with false if the reader has closed
   * the output. Any other failure rejects with an OutputError and closes the output.
   */
  write(bytes: Buffer): Promise<boolean>;
}

/** The shell convention: 128 plus the signal's number. */
export function interruptExitCode({ reason }: AbortSignal): number {
  return reason === "SIGTERM" ? 143 : 130;
}

/** The promise's outcome, or undefined as soon as the signal aborts. */
export function unlessAborted<T>(promise: Promise<T>, signal: AbortSignal): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const onAbort = (): void => resolve(undefined);
    if (signal.aborted) onAbort();
    else signal.addEventListener("abort", onAbort, { once: true });
    promise.then(resolve, reject).finally(() => signal.removeEventListener("abort", onAbort));
  });
}

/** Yields items until the signal aborts, even if that happens while waiting for the next item. */
export async function* untilAborted<T>(
  items: AsyncIterable<T>,
  signal: AbortSignal,
): AsyncGenerator<T, void, undefined> {
  const iterator = items[Symbol.asyncIterator]();
  for (;;) {
    const next = await unlessAborted(iterator.next(), signal);
    if (next === undefined || next.done === true) return;
    yield next.value;
  }
}
