import fs from "node:fs";
import { isOperational } from "../../../lib/error.ts";

/**
 * Counts an injection's hits across processes: a node appends its id as one byte, and the first `times` bytes win.
 * Asking the test's process instead would stall the broker whenever the test blocks, as it does in `execSync`.
 */

export function createTally(path: string): void {
  fs.writeFileSync(path, "", { flag: "wx" });
}

/** False if the hits are used up, or the tally has been removed. */
export function claimHit(path: string, node: number, times = Infinity): boolean {
  let fd: number | undefined;
  try {
    fd = fs.openSync(path, fs.constants.O_WRONLY | fs.constants.O_APPEND);
    if (fs.fstatSync(fd).size >= times) return false;
    fs.writeSync(fd, Uint8Array.of(node));
    return fs.fstatSync(fd).size <= times || fs.readFileSync(path).lastIndexOf(node) < times;
  } catch (error) {
    if (!isOperational(error)) throw error;
    return false;
  } finally {
    if (fd !== undefined) fs.closeSync(fd);
  }
}

export function countHits(path: string, times = Infinity): number {
  return Math.min(fs.statSync(path, { throwIfNoEntry: false })?.size ?? 0, times);
}
