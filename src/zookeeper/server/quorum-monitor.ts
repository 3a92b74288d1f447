import type { Timer } from "../../host/clock.ts";
import type { Host } from "../../host/host.ts";
import { voters, type Ensemble, type Member } from "../config/ensemble.ts";

export interface QuorumMonitorOptions {
  readonly self: Member;
  readonly ensemble: Ensemble;
  /** The ids of the members with an open election connection. */
  connected(): readonly number[];
}

const FIRST_REPORT_MS = 2000;
const REPORT_MS = 5000;

/** While a member is not serving, logs a warning every few seconds with what it is waiting for and since when. */
export class QuorumMonitor {
  readonly #host: Host;
  readonly #options: QuorumMonitorOptions;
  #since = 0;
  #leader: number | undefined;
  #timer: Timer | undefined;

  constructor(host: Host, options: QuorumMonitorOptions) {
    this.#host = host;
    this.#options = options;
  }

  /** The member is not serving and has started an election. */
  looking(): void {
    this.#leader = undefined;
    if (this.#timer !== undefined) return;
    this.#since = this.#host.clock.wallMs();
    this.#reportAfter(FIRST_REPORT_MS);
  }

  /** A leader was elected. The member serves once it and a quorum have synced with that leader. */
  elected(leader: number): void {
    this.#leader = leader;
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #reportAfter(delayMs: number): void {
    this.#timer = this.#host.timers.after(delayMs, () => {
      this.#report();
      this.#reportAfter(REPORT_MS);
    });
  }

  #report(): void {
    const { log } = this.#host;
    const since = new Date(this.#since).toISOString();
    const leader = this.#leader;
    if (leader === undefined) log.warn("No quorum", { since, reason: this.#noQuorumReason() });
    else if (leader === this.#options.self.id)
      log.warn("Not serving: elected leader, waiting for a quorum of followers to sync", { since });
    else log.warn("Not serving: syncing with the elected leader", { since, leader });
  }

  #noQuorumReason(): string {
    const { self, ensemble } = this.#options;
    const connected = new Set(this.#options.connected());
    const missing = ensemble.members
      .filter(({ id }) => id !== self.id && !connected.has(id))
      .map(({ id, host, electionPort }) => `member ${id} (${host}:${electionPort})`);
    const voting = voters(ensemble).length;
    const detail =
      missing.length === 0
        ? "all members are connected but have not agreed on a leader yet"
        : `waiting for ${missing.join(" and ")}`;
    return `${Math.floor(voting / 2) + 1} of ${voting} voting members are needed: ${detail}`;
  }
}
