import { types } from "node:util";
import type { OperationalCode, RelayedCode } from "./error-codes.ts";
import { multiline, printable, type Formatted, type Printable } from "./text/printable.ts";

/** An operational failure: `code` for programs, the message for people (what is wrong, where, what to do). */
export class OperationalError extends Error {
  override readonly name: string = "OperationalError";
  readonly code: OperationalCode;
  readonly #formatted: Formatted | undefined;

  /** A message is printed as one line, unless it is `Formatted`. */
  constructor(code: OperationalCode, message: Printable, options?: { cause?: unknown }) {
    super(message.toString(), options);
    this.code = code;
    this.#formatted = typeof message === "string" ? undefined : message;
  }

  get text(): Printable {
    return this.#formatted ?? this.message;
  }
}

/** An invalid option, argument or setting. The message names it. */
export class UsageError extends OperationalError {
  constructor(message: Printable, options?: { cause?: unknown }) {
    super("ERR_USAGE", message, options);
  }
}

/** `instanceof Error` misses Node's own errors when this code runs in another realm, as it does under jest. */
export function isError(value: unknown): value is Error {
  return value instanceof Error || types.isNativeError(value);
}

/** For telling errors apart. Bugs have codes too, so whether an error is expected is for `isOperational` to say. */
export function errorCode(error: unknown): RelayedCode | undefined {
  return isError(error) && "code" in error && typeof error.code === "string" ? relayed(error.code) : undefined;
}

/** Marks a code that originates elsewhere. A new code of our own goes into error-codes.ts instead. */
export function relayed(code: string): RelayedCode {
  return code as RelayedCode;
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

/** Node's `ERR_` codes report a mistake of the caller, except for these, which a peer or the machine can cause. */
const EXTERNAL_NODE_CODES = new RegExp(
  "^ERR_(SSL_|OSSL_|TLS_|SOCKET_CLOSED|SOCKET_CONNECTION_TIMEOUT|STREAM_DESTROYED|STREAM_PREMATURE_CLOSE|" +
    "STREAM_WRITE_AFTER_END|IPC_CHANNEL_CLOSED|SYSTEM_ERROR|FS_EISDIR|FS_FILE_TOO_LARGE|ACCESS_DENIED|" +
    "MEMORY_ALLOCATION_FAILED|WORKER_INIT_FAILED|WORKER_OUT_OF_MEMORY)",
);

/**
 * Whether correct code can meet this error, so that it may be retried or reported without a stack trace. That is an
 * OperationalError, or an error of the system, DNS, OpenSSL, zlib, a native codec or an abort. Anything else is a bug.
 */
export function isOperational(error: unknown): boolean {
  if (error instanceof OperationalError) return true;
  const code = errorCode(error);
  if (code !== undefined) return !code.startsWith("ERR_") || EXTERNAL_NODE_CODES.test(code);
  // The reason of an aborted signal is a DOMException, whose code is a number.
  return isError(error) && (error.name === "AbortError" || error.name === "TimeoutError");
}

export function isDiskFull(error: unknown): boolean {
  return errorCode(error) === "ENOSPC" || errorCode(error) === "EDQUOT";
}

/** An operational error of the machine, such as EIO or ENOSPC, as opposed to one with an `ERR_` code of our own. */
export function isSystemError(error: unknown): boolean {
  return isOperational(error) && errorCode(error)?.startsWith("ERR_") === false;
}

/**
 * For a `catch` that only drops the error: a bug is thrown again. Use it where the caller handles the undefined result, or
 * say why the failure does not matter. Otherwise log the error, with host/condition.ts if it can repeat.
 */
export function ignoreOperational(error: unknown): undefined {
  if (!isOperational(error)) throw error;
  return undefined;
}

/** For a `catch` that expects errors with these codes: `(await readdir(path).catch(ignoreCodes("ENOENT"))) ?? []`. */
export function ignoreCodes(...codes: readonly string[]): (error: unknown) => undefined {
  return (error) => {
    if (!codes.includes(errorCode(error) ?? "")) throw error;
    return undefined;
  };
}

/**
 * Resolves when `promise` settles, and marks its rejection as handled. Only for a promise whose error reaches someone
 * else, such as the previous task of a queue, or a read-ahead that is awaited later.
 */
export function settled(promise: Promise<unknown> | undefined): Promise<unknown> {
  return promise?.catch(() => undefined) ?? Promise.resolve();
}

/** The error's message, with a remedy added for a system error. */
export function plainMessage(error: Error): string {
  const advice = error instanceof OperationalError ? undefined : ADVICE[errorCode(error) ?? ""];
  return advice === undefined ? error.message : `${error.message} (${advice})`;
}

/** What to print for an error: its message if it is operational, and otherwise its stack trace. */
export function errorText(error: Error): Printable {
  if (error instanceof OperationalError) return error.text;
  if (isOperational(error)) return plainMessage(error);
  const { stack = error.message, message } = error;
  return multiline(stack.replace(message, () => printable(message)));
}

export function toError(thrown: unknown): Error {
  return isError(thrown) ? thrown : new Error(String(thrown));
}
