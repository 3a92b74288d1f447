import { SingleBar } from "cli-progress";
import type { AdminIo } from "../connection/admin-session.ts";

const LINE_INTERVAL_MS = 5000;
const BAR_STEPS = 1000;

/** Shows progress as a bar on a terminal, and otherwise as a line every few seconds. */
export class ProgressBar {
  readonly #io: AdminIo;
  #bar: SingleBar | undefined;
  #last = { text: "", atMs: -Infinity };

  constructor(io: AdminIo) {
    this.#io = io;
  }

  show(fraction: number, text: string, isLast: boolean): void {
    const { terminal, host, out } = this.#io;
    if (terminal === undefined) {
      const atMs = host.clock.monotonicMs();
      if (text === this.#last.text || (!isLast && atMs - this.#last.atMs < LINE_INTERVAL_MS)) return;
      this.#last = { text, atMs };
      out(text);
      return;
    }
    const steps = Math.floor(BAR_STEPS * fraction);
    if (this.#bar === undefined) {
      // `linewrap` leaves the terminal's modes alone, so Ctrl-C has nothing to restore.
      this.#bar = new SingleBar({
        stream: terminal,
        format: "[{bar}] {percentage}% {text}",
        barsize: 20,
        linewrap: true,
      });
      this.#bar.start(BAR_STEPS, steps, { text });
    }
    this.#bar.update(steps, { text });
  }

  /** Ends the bar's line, so that other text can follow. The next `show` starts a new one. */
  stop(): void {
    this.#bar?.stop();
    this.#bar = undefined;
  }
}
