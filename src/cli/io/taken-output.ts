import type { ReaderState } from "../../host/real/pipe-reader.ts";
import { nextTurn, sleep } from "../../host/wait.ts";
import type { ByteOutput, ToolIo } from "./tool-io.ts";

/** A reader that waits for input takes it within a few turns of the event loop. */
const QUICK_TURNS = 50;
const PAUSE_MS_MAX = 20;

/** Each write resolves only when the reader has taken it out of the pipe, or with false if the reader has left it there. */
export function takenOutput({ host, output }: ToolIo, readerState: () => ReaderState, signal: AbortSignal): ByteOutput {
  return {
    async write(bytes) {
      if (!(await output.write(bytes))) return false;
      for (let turn = 1; !signal.aborted; turn++) {
        const state = readerState();
        if (state !== "has-unread") return state === "has-taken-all";
        if (turn <= QUICK_TURNS) await nextTurn(host.timers);
        else await sleep(host.timers, Math.min(turn - QUICK_TURNS, PAUSE_MS_MAX), signal);
      }
      return false;
    },
  };
}
