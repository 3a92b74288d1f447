import { realTimers } from "../host/real/clock.ts";
import { within } from "../host/wait.ts";

/** How long an aborted startup may take to close its logs and its session. Log recovery cannot be interrupted. */
const ABORT_MS_MAX = 5000;

/** The startup of a process's server, which a request to stop can interrupt. */
export class Startup<Server> {
  readonly server: Promise<Server>;
  readonly #abort = new AbortController();

  constructor(start: (signal: AbortSignal) => Promise<Server>) {
    this.server = start(this.#abort.signal);
  }

  /** Resolves with the server if it has started, and with undefined if the startup was undone or is taking too long. */
  abort(): Promise<Server | undefined> {
    this.#abort.abort();
    return within(realTimers(), ABORT_MS_MAX, this.server).catch(() => undefined);
  }
}
