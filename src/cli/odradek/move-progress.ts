import { SingleBar } from "cli-progress";
import { sizeText } from "../../admin/doctor/wording.ts";
import type { Progress } from "../../admin/rebalance/execute.ts";
import type { AdminIo } from "../admin-session.ts";

const LINE_INTERVAL_MS = 5000;
const BAR_STEPS = 1000;

/** Shows the progress of moves as a bar on a terminal, and otherwise as a line every few seconds. */
export class MoveProgress {
  readonly #io: AdminIo;
  #bar: SingleBar | undefined;
  #last = { text: "", atMs: -Infinity };

  constructor(io: AdminIo) {
    this.#io = io;
  }

  show({ movesDone, moves, bytesDone, bytes, waitingFor }: Progress): void {
    const { terminal, host, out } = this.#io;
    const text =
      `${movesDone} of ${moves} partitions, ${sizeText(bytesDone)} of ${sizeText(bytes)}` +
      (waitingFor.length === 0 ? "" : `; waiting for broker ${waitingFor.join(", ")}, which is down`);
    if (terminal === undefined) {
      const atMs = host.clock.monotonicMs();
      if (text === this.#last.text || (movesDone < moves && atMs - this.#last.atMs < LINE_INTERVAL_MS)) return;
      this.#last = { text, atMs };
      out(text);
      return;
    }
    const steps = Math.floor(BAR_STEPS * (bytes > 0 ? bytesDone / bytes : movesDone / moves));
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
