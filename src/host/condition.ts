import type { Timer } from "./clock.ts";
import type { Host } from "./host.ts";
import type { LogFields, Logger } from "./log.ts";

export interface ConditionReport {
  readonly message: string;
  /** The cause, as far as this node can tell. */
  readonly reason: string;
  /** What the operator can do. */
  readonly action: string;
  readonly fields?: LogFields;
}

export interface ConditionOptions {
  /** For a state that healthy nodes pass through: nothing is logged if it ends within this time. */
  readonly graceMs?: number;
  /** For a state that may last for days while the node does its other work: the repeats slow down to one an hour. */
  readonly lasting?: boolean;
  /** For an event instead of a state: a report is repeated only once `holds` has been called again. */
  readonly recurring?: boolean;
  readonly level?: "warn" | "error";
}

const REPEAT_MS_FIRST = 5000;
const REPEAT_MS_MAX = 60_000;
const LASTING_REPEAT_MS_MAX = 3_600_000;

interface Episode {
  readonly sinceWallMs: number;
  readonly sinceMs: number;
  describe: () => ConditionReport;
  subject: string;
  reported: boolean;
  timer: Timer | undefined;
  /** Whether `holds` was called since the last report. */
  renewed: boolean;
  /** Set while a repeat waits for `holds`: the interval that follows it. */
  dueNextMs: number | undefined;
}

/**
 * A state that keeps a node from working. It is logged when it begins, again at doubling intervals so that the end of
 * the log always shows it, and when it ends.
 */
export class Condition {
  readonly #host: Pick<Host, "clock" | "timers">;
  readonly #log: Logger;
  readonly #options: ConditionOptions;
  #episode: Episode | undefined;
  #closed = false;

  constructor(host: Pick<Host, "clock" | "timers">, log: Logger, options: ConditionOptions = {}) {
    this.#host = host;
    this.#log = log;
    this.#options = options;
  }

  /**
   * The state has begun or goes on. `describe` is called for each report. A change of `subject`, which names what is
   * affected, is reported at once.
   */
  holds(describe: () => ConditionReport, subject = ""): void {
    if (this.#closed) return;
    const { clock, timers } = this.#host;
    if (this.#episode !== undefined) {
      const changed = this.#episode.reported && this.#episode.subject !== subject;
      this.#episode.describe = describe;
      this.#episode.subject = subject;
      this.#episode.renewed = true;
      const nextMs = changed ? REPEAT_MS_FIRST : this.#episode.dueNextMs;
      if (nextMs !== undefined) this.#report(this.#episode, nextMs);
      return;
    }
    const episode: Episode = {
      sinceWallMs: clock.wallMs(),
      sinceMs: clock.monotonicMs(),
      describe,
      subject,
      reported: false,
      timer: undefined,
      renewed: false,
      dueNextMs: undefined,
    };
    this.#episode = episode;
    const { graceMs } = this.#options;
    if (graceMs === undefined) this.#report(episode, REPEAT_MS_FIRST);
    else episode.timer = timers.after(graceMs, () => this.#report(episode, REPEAT_MS_FIRST));
  }

  /** Logs `message` if the state was reported. It may begin again. */
  end(message: string, fields?: LogFields): void {
    const episode = this.#episode;
    if (episode === undefined) return;
    this.#episode = undefined;
    episode.timer?.cancel();
    if (episode.reported)
      this.#log.info(message, { ...fields, lastedMs: Math.round(this.#host.clock.monotonicMs() - episode.sinceMs) });
  }

  /** Stops reporting for good, without claiming that the state has ended. */
  close(): void {
    this.#closed = true;
    this.#episode?.timer?.cancel();
    this.#episode = undefined;
  }

  #report(episode: Episode, nextMs: number): void {
    const { level = "warn", lasting = false, recurring = false } = this.#options;
    const { message, reason, action, fields } = episode.describe();
    this.#log[level](message, { ...fields, since: new Date(episode.sinceWallMs).toISOString(), reason, action });
    episode.reported = true;
    episode.renewed = false;
    episode.dueNextMs = undefined;
    episode.timer?.cancel();
    const laterMs = Math.min(2 * nextMs, lasting ? LASTING_REPEAT_MS_MAX : REPEAT_MS_MAX);
    episode.timer = this.#host.timers.after(nextMs, () => {
      if (recurring && !episode.renewed) episode.dueNextMs = laterMs;
      else this.#report(episode, laterMs);
    });
  }
}
