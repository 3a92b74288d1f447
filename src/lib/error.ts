import { types } from "node:util";
import { multiline, printable, type Formatted, type Printable } from "./printable.ts";

/** An operational failure: `code` for programs, the message for people (what is wrong, where, what to do). */
export class OperationalError extends Error {
  override readonly name: string = "OperationalError";
  readonly code: string;
  readonly #formatted: Formatted | undefined;

  /** A message is printed as one line, unless it is `Formatted`. */
  constructor(code: string, message: Printable, options?: { cause?: unknown }) {
    super(message.toString(), options);
    this.code = code;
    this.#formatted = typeof message === "string" ? undefined : message;
  }

  get text(): Printable {
    return this.#formatted ?? this.message;
  }
}

/** `instanceof Error` misses Node's own errors when this code runs in another realm, as it does under jest. */
export function isError(value: unknown): value is Error {
  return value instanceof Error || types.isNativeError(value);
}

export function errorCode(error: unknown): string | undefined {
  return isError(error) && "code" in error && typeof error.code === "string" ? error.code : undefined;
}

/** The cause and remedy of a system error, by its code. */
const ADVICE: Readonly<Record<string, string>> = {
  ENOSPC: "the disk is full: free some space",
  EDQUOT: "this user's disk quota is exceeded: free some space or raise the quota",
  EROFS: "the file system is read-only: remount it read-write",
  EACCES: "permission denied: for a file, check its owner and mode",
  EPERM: "permission denied: for a file, check its owner and mode",
  EMFILE: "the open-file limit is reached: raise it with ulimit -n, or LimitNOFILE in the unit",
  EIO: "the disk is failing: replace it",
  ENOTDIR: "a file is in the place of a directory: move it or choose another path",
  EEXIST: "a file is in the place of a directory: move it or choose another path",
};

/** Whether the message alone explains the error, with no stack trace: an OperationalError or a system error. */
export function isOperational(error: Error): boolean {
  return error instanceof OperationalError || errorCode(error)?.startsWith("ERR_") === false;
}

/** The error's message, with a remedy added for a system error. */
export function plainMessage(error: Error): string {
  const advice = error instanceof OperationalError ? undefined : ADVICE[errorCode(error) ?? ""];
  return advice === undefined ? error.message : `${error.message} (${advice})`;
}

/** What to print for an error: its message if it has a code, and otherwise its stack trace. */
export function errorText(error: Error): Printable {
  if (error instanceof OperationalError) return error.text;
  if (errorCode(error) !== undefined) return plainMessage(error);
  const { stack = error.message, message } = error;
  return multiline(stack.replace(message, () => printable(message)));
}

export function toError(thrown: unknown): Error {
  return isError(thrown) ? thrown : new Error(String(thrown));
}
