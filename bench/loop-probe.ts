import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { readFileSync } from "node:fs";
import process from "node:process";
import { isMainThread } from "node:worker_threads";

/**
 * Loaded into a server with --import. On SIGUSR2 it prints the longest hold of the event loop since the last signal, by
 * the clock and in CPU time of the main thread. The second does not grow when other processes compete for the machine.
 * It adds the memory in use, after a collection if the server runs with --expose-gc. It also prints when the server exits.
 */

/** A hold is overstated by up to this long. */
const INTERVAL_MS = Number(process.env["LOOP_PROBE_INTERVAL_MS"] ?? 1);

const cpuMs = (): number => Number(readFileSync("/proc/thread-self/schedstat", "latin1").split(" ")[0]) / 1e6;

if (isMainThread) {
  let last = { clockMs: performance.now(), cpuMs: cpuMs() };
  let longest = { clockMs: 0, cpuMs: 0 };
  const sample = (): void => {
    const now = { clockMs: performance.now(), cpuMs: cpuMs() };
    longest.clockMs = Math.max(longest.clockMs, now.clockMs - last.clockMs);
    longest.cpuMs = Math.max(longest.cpuMs, now.cpuMs - last.cpuMs);
    last = now;
  };
  setInterval(sample, INTERVAL_MS).unref();
  const reset = (): void => {
    sample();
    longest = { clockMs: 0, cpuMs: 0 };
  };
  // Loading the program holds up nobody: a broker has no session and no clients before it connects to ZooKeeper.
  const onFirstConnection = (): void => {
    unsubscribe("net.client.socket", onFirstConnection);
    reset();
  };
  subscribe("net.client.socket", onFirstConnection);
  const report = (): void => {
    sample();
    globalThis.gc?.();
    const { heapUsed, arrayBuffers } = process.memoryUsage();
    process.stderr.write(`loop-probe ${JSON.stringify({ ...longest, heapUsed, arrayBuffers })}\n`);
    reset();
  };
  process.on("SIGUSR2", report).on("exit", report);
}
