import type { Disk } from "../../../host/disk.ts";
import { replaceTextFile } from "../../../host/durable-file.ts";
import { readTextFile } from "../files/checkpoint.ts";
import type { Segment } from "../segments/segment.ts";
import type { OffsetRange } from "./damage-file.ts";

/** A plain file in the partition's directory, which Apache Kafka ignores. */
export const COMPACTION_FILE = "compaction.json";

export interface Compaction {
  /** The cleaner has not touched the segments from this offset on. */
  readonly below: number;
  /** The segments that must exist, with their least sizes. Outdated if the cleaner's checkpoint has neither offset. */
  readonly pass?: {
    readonly from: number;
    readonly cleanerOffset: number;
    readonly segments: readonly (readonly [baseOffset: number, sizeBytes: number])[];
  };
}

/** Undefined if the file is missing or malformed. */
export async function readCompaction(disk: Disk, directory: string): Promise<Compaction | undefined> {
  const text = await readTextFile(disk, `${directory}/${COMPACTION_FILE}`);
  try {
    const found = JSON.parse(text) as Compaction;
    const { below, pass } = found;
    const numbers = [below, ...(pass ? [pass.from, pass.cleanerOffset, ...pass.segments.flat()] : [])];
    return numbers.every((one) => Number.isSafeInteger(one)) ? found : undefined;
  } catch {
    return undefined;
  }
}

/**
 * The gaps that a log may have between one segment's last batch and the next segment's base offset. Any other such gap
 * is damage: a lost write or a lost file. Neither can leave a gap inside a segment, which is therefore always allowed.
 */
export class KnownGaps {
  readonly #disk: Disk;
  readonly #directory: { readonly path: string };
  readonly #lost: readonly OffsetRange[];
  #compactedBelow: number;
  /** Where the pass began that has not recorded its result. */
  #unfinishedFrom: number | undefined;

  /** `lost`: the offsets that no replica had when the log was repaired. */
  constructor(disk: Disk, directory: { readonly path: string }, compactedBelow = 0, lost: readonly OffsetRange[] = []) {
    this.#disk = disk;
    this.#directory = directory;
    this.#compactedBelow = compactedBelow;
    this.#lost = lost;
  }

  get compactedBelow(): number {
    return this.#compactedBelow;
  }

  explains({ from, to }: OffsetRange): boolean {
    return to <= from || to <= this.#compactedBelow || this.#lost.some((lost) => lost.from <= from && to <= lost.to);
  }

  /** The same, and the holes of a repair in progress. */
  including(holes: readonly OffsetRange[]): KnownGaps {
    return new KnownGaps(this.#disk, this.#directory, this.#compactedBelow, [...this.#lost, ...holes]);
  }

  /**
   * Must be awaited before the cleaner replaces a segment below `offset`, and again before it merges one of `remaining`
   * into its predecessor.
   */
  beginCompaction(from: number, offset: number, remaining: readonly Segment[]): Promise<void> {
    this.#compactedBelow = Math.max(this.#compactedBelow, offset);
    this.#unfinishedFrom = from;
    const segments = this.#cleaned(remaining).map(({ baseOffset }) => [baseOffset, 0] as const);
    return this.save({ from, cleanerOffset: from, segments });
  }

  /** Lists the segments that a pass has left. Without `cleanerOffset`, only if a pass was interrupted. */
  async endCompaction(segments: readonly Segment[], cleanerOffset = this.#unfinishedFrom): Promise<void> {
    const from = this.#unfinishedFrom;
    if (from === undefined || cleanerOffset === undefined) return;
    this.#unfinishedFrom = undefined;
    const sizes = this.#cleaned(segments).map(({ baseOffset, sizeBytes }) => [baseOffset, sizeBytes] as const);
    await this.save({ from, cleanerOffset, segments: sizes });
  }

  #cleaned(segments: readonly Segment[]): Segment[] {
    return segments.filter(({ baseOffset }) => baseOffset < this.#compactedBelow);
  }

  /** Records appended after a truncation have not been compacted. */
  async truncated(activeBase: number): Promise<void> {
    if (activeBase >= this.#compactedBelow) return;
    this.#compactedBelow = activeBase;
    await this.save();
  }

  save(pass?: Compaction["pass"]): Promise<void> {
    const text = `${JSON.stringify({ below: this.#compactedBelow, pass })}\n`;
    return replaceTextFile(this.#disk, this.#directory.path, COMPACTION_FILE, text);
  }
}
