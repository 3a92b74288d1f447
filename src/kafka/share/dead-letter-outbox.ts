import type { Host } from "../../host/host.ts";
import { Backoff, Sleeper } from "../../host/wait.ts";
import { toError } from "../../lib/error.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import type { DeadLetter } from "../records/dead-letter-batch.ts";
import type { Partition } from "../replication/partition.ts";
import type { SavedWindow, Sequence } from "./saved-window.ts";
import type { ShareWindow } from "./share-window.ts";
import type { OffsetRange } from "./spans.ts";

const RETRY = { firstMs: 100, maxMs: 5000 } as const;
/** The pauses between them add up to a minute, which outlasts a failover. */
const ATTEMPTS_MAX = 18;
/** For this long after giving up, letters get one attempt. Otherwise each round would hold up the good jobs for a minute. */
const OUTAGE_MS = 300_000;
const SAVE_TIMEOUT_MS = 5000;
const LETTERS_PER_BATCH = 1000;

export interface LetterSource {
  readonly groupId: string;
  readonly partition: Partition;
}

export interface LetterProblem {
  /** `refused` is final, and `offline` is after a minute. `blocked` is no fault of the topic, so the letters wait. */
  readonly kind: "refused" | "offline" | "blocked";
  readonly reason: string;
  readonly action: string;
}

export interface LetterOutcome {
  /** The outcome applies to the letters below this offset. */
  readonly endOffset: number;
  readonly problem: LetterProblem | undefined;
}

export interface LetterWriter {
  /** Makes one attempt to write the first letters. It calls `take` only when it has memory for them. */
  write(source: LetterSource, failures: number, take: () => readonly DeadLetter[]): Promise<LetterOutcome>;
  reportDelay(source: LetterSource, problem: LetterProblem): void;
  reportLoss(source: LetterSource, problem: LetterProblem, offsets: OffsetRange): void;
}

interface OutboxOptions {
  readonly host: Pick<Host, "clock" | "timers" | "fail">;
  readonly source: LetterSource;
  readonly saved: SavedWindow;
  readonly sequence: Sequence;
  readonly writer: LetterWriter;
  onProgress(): void;
}

/** Writes the dead letters of one window, a batch at a time, and finishes their records. */
export class DeadLetterOutbox {
  readonly #options: OutboxOptions;
  readonly #sleeper: Sleeper;
  /** Since the last letter that was written. */
  #failures = 0;
  #gaveUpMs = -Infinity;
  #isBusy = false;
  #isClosed = false;

  constructor(options: OutboxOptions) {
    this.#options = options;
    this.#sleeper = new Sleeper(options.host.timers);
  }

  start(window: ShareWindow): void {
    if (this.#isBusy) return;
    this.#isBusy = true;
    this.#work(window).catch((error: unknown) => this.#options.host.fail(toError(error)));
  }

  /** The next leader finds the remaining letters in the stored state. */
  close(): void {
    this.#isClosed = true;
    this.#sleeper.close();
  }

  /** Records that are dropped meanwhile share the next round. */
  async #work(window: ShareWindow): Promise<void> {
    const awaiting = window.awaitingLetters();
    let from = 0;
    // A function, because a list of scattered records is too large to keep during a write.
    const due = (): OffsetRange[] => awaiting({ from, to: Infinity });
    while (due().length > 0 && this.#isCurrent(window)) {
      const outcome = await this.#writeFirst(window, due);
      if (outcome === undefined) break;
      this.#settle(window, awaiting({ from, to: outcome.endOffset }), outcome.problem);
      from = Math.max(from, outcome.endOffset);
    }
    this.#isBusy = false;
    this.#options.onProgress();
  }

  #settle(window: ShareWindow, settled: readonly OffsetRange[], problem: LetterProblem | undefined): void {
    window.settleLetters(settled, problem === undefined ? "dead_lettered" : "dead_letter_failed");
    const offsets = { from: settled[0]?.from ?? 0, to: settled.at(-1)?.to ?? 0 };
    if (problem !== undefined) this.#options.writer.reportLoss(this.#options.source, problem, offsets);
    this.#options.onProgress();
  }

  /** Resolves with undefined if the window has been closed or replaced. */
  async #writeFirst(window: ShareWindow, due: () => OffsetRange[]): Promise<LetterOutcome | undefined> {
    const { host, saved, sequence, source, writer } = this.#options;
    const backoff = new Backoff(RETRY.firstMs, RETRY.maxMs);
    let attemptsLeft = host.clock.monotonicMs() - this.#gaveUpMs < OUTAGE_MS ? 1 : ATTEMPTS_MAX;
    while (this.#isCurrent(window)) {
      // A replaced leader fails this write. And while it fails, an outage of the whole cluster uses up no attempts.
      if ((await saved.save(sequence.next(), SAVE_TIMEOUT_MS)) !== ErrorCode.NONE) continue;
      const outcome = await writer.write(source, this.#failures, () => window.lettersOf(due(), LETTERS_PER_BATCH));
      if (!this.#isCurrent(window)) break;
      const { problem } = outcome;
      if (problem === undefined) [this.#failures, this.#gaveUpMs] = [0, -Infinity];
      if (problem === undefined || problem.kind === "refused") return outcome;
      if (problem.kind === "offline") this.#failures++;
      if (problem.kind === "offline" && --attemptsLeft === 0) {
        this.#gaveUpMs = host.clock.monotonicMs();
        return { endOffset: Infinity, problem };
      }
      const pauseMs = backoff.next();
      if (pauseMs === RETRY.maxMs) writer.reportDelay(source, problem);
      await this.#sleeper.sleep(pauseMs);
    }
    return undefined;
  }

  #isCurrent(window: ShareWindow): boolean {
    return !this.#isClosed && this.#options.saved.window === window;
  }
}
