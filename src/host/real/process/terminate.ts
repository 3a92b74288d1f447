import type { ChildProcess } from "node:child_process";
import { connect, createServer } from "node:net";
import process from "node:process";
import { errorCode } from "../../../lib/error.ts";
import { IS_WINDOWS } from "../system.ts";

/** SIGTERM between our own processes. Windows would kill the process at once, so there a named pipe carries it. */

const EXIT_CODE_SIGTERM = 143;
/** What a user types before a process id to kill it. */
export const KILL_COMMAND: string = IS_WINDOWS ? "taskkill /f /pid" : "kill -9";

function pipeOf(pid: number): string {
  return String.raw`\\.\pipe\odradek-terminate-${pid}`;
}

let isListening = false;

/** Makes `terminate` reach this process's SIGTERM listeners on every system. */
export function acceptTermination(): void {
  if (!IS_WINDOWS || isListening) return;
  isListening = true;
  const server = createServer((socket) => {
    socket.unref().on("error", () => undefined);
    // Anyone may connect to a pipe, but only its creator and administrators may write to it.
    socket.once("data", () => {
      socket.end();
      if (!process.emit("SIGTERM", "SIGTERM")) process.exit(EXIT_CODE_SIGTERM);
    });
  });
  // Without the pipe, `terminate` kills this process.
  server.on("error", () => undefined);
  server.listen(pipeOf(process.pid)).unref();
}

/** Asks a process to stop. Succeeds if it has already exited. */
export async function terminate(pid: number): Promise<void> {
  if (IS_WINDOWS && (await sendToPipe(pid))) return;
  try {
    process.kill(pid, "SIGTERM");
  } catch (error) {
    if (errorCode(error) !== "ESRCH") throw error;
  }
}

function sendToPipe(pid: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(pipeOf(pid)).on("error", () => resolve(false));
    socket.end("\n").on("finish", () => resolve(true));
    socket.resume();
  });
}

/** Like `child.kill`, but SIGTERM goes through `terminate`. */
export function signalChild(child: ChildProcess, signal: NodeJS.Signals): void {
  if (!IS_WINDOWS || signal !== "SIGTERM" || child.pid === undefined) return void child.kill(signal);
  void sendToPipe(child.pid).then((isSent) => isSent || child.kill(signal));
}
