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
const SAVE_TIMEOUT_MS = 5000;
const LETTERS_PER_BATCH = 1000;

export interface LetterSource {
  readonly groupId: string;
  readonly partition: Partition;
}

export interface LetterProblem {
  readonly reason: string;
  readonly action: string;
}

export type LetterOutcome =
  /** The letters below `endOffset` are written. */
  | { readonly kind: "written"; readonly endOffset: number }
  /** The group no longer names a dead-letter topic. */
  | { readonly kind: "unwanted" }
  | { readonly kind: "failed"; readonly problem: LetterProblem };

export interface LetterWriter {
  /** Makes one attempt to write the first letters. It calls `take` only when it has memory for them. */
  write(source: LetterSource, failures: number, take: () => readonly DeadLetter[]): Promise<LetterOutcome>;
  reportDelay(source: LetterSource, problem: LetterProblem): void;
}

interface OutboxOptions {
  readonly host: Pick<Host, "timers" | "fail">;
  readonly source: LetterSource;
  readonly saved: SavedWindow;
  readonly sequence: Sequence;
  readonly writer: LetterWriter;
  onProgress(): void;
}

/** Writes the dead letters of one window, a batch at a time, and finishes their records. It never gives up on one. */
export class DeadLetterOutbox {
  readonly #options: OutboxOptions;
  readonly #sleeper: Sleeper;
  /** Since the last letter that was written. */
  #failures = 0;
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
      const endOffset = outcome.kind === "written" ? outcome.endOffset : Infinity;
      window.settleLetters(awaiting({ from, to: endOffset }), outcome.kind);
      this.#options.onProgress();
      from = Math.max(from, endOffset);
    }
    this.#isBusy = false;
    this.#options.onProgress();
  }

  /** Resolves with undefined if the window has been closed or replaced. */
  async #writeFirst(
    window: ShareWindow,
    due: () => OffsetRange[],
  ): Promise<Exclude<LetterOutcome, { kind: "failed" }> | undefined> {
    const { saved, sequence, source, writer } = this.#options;
    const backoff = new Backoff(RETRY.firstMs, RETRY.maxMs);
    while (this.#isCurrent(window)) {
      // A replaced leader fails this write.
      if ((await saved.save(sequence.next(), SAVE_TIMEOUT_MS)) !== ErrorCode.NONE) continue;
      const outcome = await writer.write(source, this.#failures, () => window.lettersOf(due(), LETTERS_PER_BATCH));
      if (!this.#isCurrent(window)) break;
      if (outcome.kind !== "failed") {
        this.#failures = 0;
        return outcome;
      }
      this.#failures++;
      const pauseMs = backoff.next();
      // A failover or the topic's creation explains the first attempts.
      if (pauseMs === RETRY.maxMs) {
        writer.reportDelay(source, outcome.problem);
        window.countFailedLetters(due());
        this.#options.onProgress();
      }
      await this.#sleeper.sleep(pauseMs);
    }
    return undefined;
  }

  #isCurrent(window: ShareWindow): boolean {
    return !this.#isClosed && this.#options.saved.window === window;
  }
}
