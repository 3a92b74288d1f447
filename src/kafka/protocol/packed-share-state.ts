import { packBytes, pushVarint, VarintReader } from "../../lib/bytes/packed-varints.ts";
import {
  AWAITED_LETTERS,
  DeliveryState,
  EPOCH_STARTS_MAX,
  STATE_BATCHES_MAX,
  UNRESOLVED_START_OFFSET,
  type ShareProgress,
  type StateBatch,
  type StateBatches,
  type StateWriter,
} from "./share-state.ts";

const DELIVERY_COUNT_MAX = 0x7fff;
/** Kafka has five delivery states. */
const STATE_VALUES = 8;
/** So few batches are not worth packing. */
const PLAIN_BATCHES_MAX = 8;

/** A valid state in a form that may wait in memory: a batch takes about three bytes instead of an object. */
export function withPackedBatches<T extends ShareProgress>(progress: T): Omit<T, "stateBatches"> & ShareProgress {
  if (progress.stateBatches.length <= PLAIN_BATCHES_MAX) return progress;
  return { ...progress, stateBatches: new PackedBatches(progress) };
}

class PackedBatches implements StateBatches {
  readonly length: number;
  readonly #startOffset: number;
  readonly #batches: string;
  readonly #letters: string;

  constructor(progress: ShareProgress) {
    this.length = progress.stateBatches.length;
    this.#startOffset = progress.startOffset;
    this.#batches = packBatches(progress);
    this.#letters = packLetters(progress);
  }

  [Symbol.iterator](): Iterator<StateBatch> {
    return unpackBatches(this.#startOffset, this.#batches, this.#letters).values();
  }
}

export function isValidProgress({
  startOffset,
  stateBatches,
  redeliveries,
  dropped,
  deadLetters,
}: ShareProgress): boolean {
  if (Math.min(redeliveries, dropped, deadLetters) < 0 || stateBatches.length > STATE_BATCHES_MAX) return false;
  if (startOffset < 0) return startOffset === UNRESOLVED_START_OFFSET && stateBatches.length === 0;
  let nextOffset = startOffset;
  for (const { firstOffset, lastOffset, deliveryState, deliveryCount, awaitedLetter = 0 } of stateBatches) {
    if (awaitedLetter < 0 || awaitedLetter >= AWAITED_LETTERS.length) return false;
    if (firstOffset < nextOffset || lastOffset < firstOffset) return false;
    if (deliveryState !== DeliveryState.available && deliveryState !== DeliveryState.finished) return false;
    if (deliveryCount < 0 || deliveryCount > DELIVERY_COUNT_MAX) return false;
    nextOffset = lastOffset + 1;
  }
  return Number.isSafeInteger(nextOffset);
}

export function isValidWriter({ leaderEpoch, epochStarts }: StateWriter): boolean {
  if (leaderEpoch < 0 || epochStarts.length > EPOCH_STARTS_MAX) return false;
  return epochStarts.every(({ epoch, startOffset }) => epoch >= 0 && startOffset >= 0);
}

/** `to` is exclusive. */
export function countFinished(batches: StateBatches, from = 0, to = Infinity): number {
  let count = 0;
  for (const { firstOffset, lastOffset, deliveryState } of batches)
    if (deliveryState === DeliveryState.finished)
      count += Math.max(0, Math.min(lastOffset + 1, to) - Math.max(firstOffset, from));
  return count;
}

/** Packs each batch as three unsigned varints: the gap before it, its length minus one, and its count and state. */
export function packBatches({ startOffset, stateBatches }: ShareProgress): string {
  const bytes: number[] = [];
  let nextOffset = startOffset;
  for (const { firstOffset, lastOffset, deliveryState, deliveryCount } of stateBatches) {
    pushVarint(bytes, firstOffset - nextOffset);
    pushVarint(bytes, lastOffset - firstOffset);
    pushVarint(bytes, deliveryCount * STATE_VALUES + deliveryState);
    nextOffset = lastOffset + 1;
  }
  return packBytes(bytes);
}

/** One byte for each batch, or none if no batch awaits dead letters. */
export function packLetters({ stateBatches }: ShareProgress): string {
  const letters = [...stateBatches].map(({ awaitedLetter = 0 }) => awaitedLetter);
  return letters.every((letter) => letter === 0) ? "" : packBytes(letters);
}

export function unpackBatches(startOffset: number, packed: string, packedLetters = ""): StateBatch[] {
  const varints = new VarintReader(packed);
  const batches: StateBatch[] = [];
  let nextOffset = startOffset;
  while (varints.hasMore) {
    const firstOffset = nextOffset + varints.read();
    const lastOffset = firstOffset + varints.read();
    const countAndState = varints.read();
    const deliveryCount = Math.floor(countAndState / STATE_VALUES);
    const batch = { firstOffset, lastOffset, deliveryState: countAndState % STATE_VALUES, deliveryCount };
    const awaitedLetter = packedLetters.codePointAt(batches.length) ?? 0;
    batches.push(awaitedLetter === 0 ? batch : { ...batch, awaitedLetter });
    nextOffset = lastOffset + 1;
  }
  return batches;
}

export function packEpochs({ epochStarts }: StateWriter): string {
  const bytes: number[] = [];
  for (const { epoch, startOffset } of epochStarts) {
    pushVarint(bytes, epoch);
    pushVarint(bytes, startOffset);
  }
  return packBytes(bytes);
}

export function unpackEpochs(packed: string): StateWriter["epochStarts"] {
  const varints = new VarintReader(packed);
  const epochStarts = [];
  while (varints.hasMore) epochStarts.push({ epoch: varints.read(), startOffset: varints.read() });
  return epochStarts;
}
