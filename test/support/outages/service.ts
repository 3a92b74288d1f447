import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync, readFileSync } from "node:fs";
import { childEnvironment } from "../harness/processes.ts";

/** RestartSec of the shipped units. */
const RESTART_MS = 2000;
const FAILURES_MAX = 3;

/** A process that is restarted when it fails by itself, as under systemd. It does not outlive this process. */
export class Service {
  readonly #command: readonly string[];
  readonly #log: string;
  #child: ChildProcess | undefined;
  #failures = 0;
  #restart: NodeJS.Timeout | undefined;

  constructor(command: readonly string[], log: string) {
    this.#command = command;
    this.#log = log;
  }

  get pid(): number | undefined {
    return this.#child?.pid;
  }

  start(): void {
    if (this.#child !== undefined) return;
    clearTimeout(this.#restart);
    const log = openSync(this.#log, "a");
    this.#child = spawn("setpriv", ["--pdeathsig", "KILL", ...this.#command], {
      env: childEnvironment(),
      stdio: ["ignore", log, log],
      detached: true,
    });
    closeSync(log);
    this.#child.on("exit", (code) => {
      this.#child = undefined;
      if (code !== 0 && code !== null) this.#failures++;
      if (code !== 0) this.#restart = setTimeout(() => this.start(), RESTART_MS);
    });
  }

  throwIfFailing(): void {
    if (this.#failures >= FAILURES_MAX)
      throw new Error(
        `A process keeps failing. ${this.#log} ends with:\n${readFileSync(this.#log, "utf8").slice(-1000)}`,
      );
  }

  signal(signal: NodeJS.Signals): void {
    this.#child?.kill(signal);
  }

  /** It stays down until `start`. A process that waits for a frozen disk ends only after the thaw. */
  async kill(signal: NodeJS.Signals = "SIGKILL"): Promise<void> {
    this.signal(signal);
    if (this.#child !== undefined) await once(this.#child, "exit");
    clearTimeout(this.#restart);
  }
}
