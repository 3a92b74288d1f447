import fs from "node:fs";
import { StringDecoder } from "node:string_decoder";
import { realTimers } from "../../host/real/clock.ts";
import { sleep } from "../../host/wait.ts";
import { isOperational } from "../../lib/error.ts";

/** What a node's process prints, one JSON object a line; older lines in FILE.1 to FILE.5. */

const BYTES_MAX = 10 * 1024 * 1024;
const OLD_FILES = 5;
const READ_BYTES = 64 * 1024;

/** Opens for appending, so that several processes can share the file and it can be truncated while open. */
export function openNodeLog(path: string): number {
  rotateNodeLog(path);
  return fs.openSync(path, "a");
}

/**
 * Moves a large file's content to FILE.1; lines written at that moment may be lost. If the disk is too full for the
 * copy, the file keeps growing, because the supervisor must not fail over it.
 */
export function rotateNodeLog(path: string): void {
  const copy = `${path}.copy`;
  try {
    const size = fs.statSync(path, { throwIfNoEntry: false })?.size ?? 0;
    if (size < BYTES_MAX) return;
    // Copied, not renamed: processes hold the file open.
    fs.copyFileSync(path, copy);
    for (let number = OLD_FILES - 1; number >= 1; number--)
      if (fs.existsSync(`${path}.${number}`)) fs.renameSync(`${path}.${number}`, `${path}.${number + 1}`);
    fs.renameSync(copy, `${path}.1`);
    fs.truncateSync(path);
  } catch (error) {
    if (!isOperational(error)) throw error;
    fs.rmSync(copy, { recursive: true, force: true });
  }
}

/** The last whole lines of the file, at most `count`. */
export function lastLines(path: string, count: number): string[] {
  const size = fs.statSync(path, { throwIfNoEntry: false })?.size ?? 0;
  // A client's text can make a line longer than one read, and that must not hide the lines before it.
  for (let length = READ_BYTES; ; length *= 4) {
    const from = Math.max(0, size - length);
    const parts = readFrom(path, from, size).toString("utf8").split("\n");
    const lines = parts.slice(from > 0 ? 1 : 0).filter((line) => line !== "");
    if (lines.length >= count || from === 0 || length >= BYTES_MAX) return lines.slice(-count);
  }
}

function partsOldestFirst(path: string): string[] {
  return [...Array.from({ length: OLD_FILES }, (_, index) => `${path}.${OLD_FILES - index}`), path];
}

/** Some lines from the beginning of each of the file's parts, oldest first. */
export function firstLines(path: string): string[] {
  return partsOldestFirst(path)
    .filter((file) => fs.existsSync(file))
    .flatMap((file) => readFrom(file, 0, READ_BYTES).toString("utf8").split("\n"));
}

/** The matching lines of the file and of its older parts, oldest first. */
export function matchingLines(path: string, matches: (line: string) => boolean): string[] {
  return partsOldestFirst(path).flatMap((file) => {
    const size = fs.statSync(file, { throwIfNoEntry: false })?.size ?? 0;
    // A file outgrows its limit only until the next rotation, or on a full disk.
    return readFrom(file, Math.max(0, size - 10 * BYTES_MAX), size)
      .toString("utf8")
      .split("\n")
      .filter(matches);
  });
}

function readFrom(path: string, from: number, to: number): Buffer {
  if (to <= from) return Buffer.alloc(0);
  const fd = fs.openSync(path, "r");
  try {
    const bytes = Buffer.alloc(to - from);
    return bytes.subarray(0, fs.readSync(fd, bytes, 0, bytes.length, from));
  } finally {
    fs.closeSync(fd);
  }
}

/** Reports the file's complete lines, and then new ones, until `signal` is aborted. */
export async function followNodeLog(
  path: string,
  onLine: (line: string) => void,
  options: { readonly fromEnd: boolean; readonly signal: AbortSignal; readonly pollMs: number },
): Promise<void> {
  let position = options.fromEnd ? (fs.statSync(path, { throwIfNoEntry: false })?.size ?? 0) : 0;
  let rest = "";
  const decoder = new StringDecoder();
  while (!options.signal.aborted) {
    const size = fs.statSync(path, { throwIfNoEntry: false })?.size ?? 0;
    // The file was rotated.
    if (size < position) position = 0;
    const bytes = readFrom(path, position, Math.min(size, position + READ_BYTES));
    position += bytes.length;
    const lines = (rest + decoder.write(bytes)).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) if (line !== "") onLine(line);
    if (bytes.length === 0) await sleep(realTimers(), options.pollMs, options.signal);
  }
}
