import { realTimers } from "../../host/real/clock.ts";
import { within } from "../../host/wait.ts";
import { ignoreOperational } from "../../lib/error.ts";

/** How long an aborted startup may take to close its logs and its session. Log recovery cannot be interrupted. */
const ABORT_MS_MAX = 5000;

/** The startup of a process's server, which a request to stop can interrupt. */
export class Startup<Server> {
  readonly server: Promise<Server>;
  readonly #abort = new AbortController();
  readonly #abortMsMax: number;

  /** Only a process that exits after `abort` can leave a startup behind: others pass Infinity. */
  constructor(start: (signal: AbortSignal) => Promise<Server>, abortMsMax = ABORT_MS_MAX) {
    this.#abortMsMax = abortMsMax;
    this.server = start(this.#abort.signal);
  }

  /** Resolves with the server if it has started, and with undefined if the startup was undone or is taking too long. */
  abort(): Promise<Server | undefined> {
    this.#abort.abort();
    // The caller gets a failed start from `server`.
    const server = this.server.catch(ignoreOperational);
    return this.#abortMsMax === Infinity ? server : within(realTimers(), this.#abortMsMax, server);
  }
}
