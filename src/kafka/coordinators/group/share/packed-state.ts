import {
  AWAITED_LETTERS,
  DeliveryState,
  EPOCH_STARTS_MAX,
  STATE_BATCHES_MAX,
  UNRESOLVED_START_OFFSET,
  type ShareProgress,
  type StateBatch,
  type StateWriter,
} from "../../../protocol/share-state.ts";

const DELIVERY_COUNT_MAX = 0x7fff;
/** Kafka has five delivery states. */
const STATE_VALUES = 8;
const VARINT_BASE = 0x80;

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
export function countFinished(batches: readonly StateBatch[], from = 0, to = Infinity): number {
  let count = 0;
  for (const { firstOffset, lastOffset, deliveryState } of batches)
    if (deliveryState === DeliveryState.finished)
      count += Math.max(0, Math.min(lastOffset + 1, to) - Math.max(firstOffset, from));
  return count;
}

/**
 * Packs each batch as three unsigned varints: the gap before it, its length minus one, and its count and state.
 * The bytes are kept as a Latin-1 string, because a small Buffer would keep a whole slab alive.
 */
export function packBatches({ startOffset, stateBatches }: ShareProgress): string {
  if (stateBatches.length === 0) return "";
  const bytes: number[] = [];
  let nextOffset = startOffset;
  for (const { firstOffset, lastOffset, deliveryState, deliveryCount } of stateBatches) {
    pushVarint(bytes, firstOffset - nextOffset);
    pushVarint(bytes, lastOffset - firstOffset);
    pushVarint(bytes, deliveryCount * STATE_VALUES + deliveryState);
    nextOffset = lastOffset + 1;
  }
  return Buffer.from(bytes).toString("latin1");
}

/** One byte for each batch, or none if no batch awaits dead letters. */
export function packLetters({ stateBatches }: ShareProgress): string {
  if (stateBatches.every(({ awaitedLetter = 0 }) => awaitedLetter === 0)) return "";
  return Buffer.from(stateBatches.map(({ awaitedLetter = 0 }) => awaitedLetter)).toString("latin1");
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
  return Buffer.from(bytes).toString("latin1");
}

export function unpackEpochs(packed: string): StateWriter["epochStarts"] {
  const varints = new VarintReader(packed);
  const epochStarts = [];
  while (varints.hasMore) epochStarts.push({ epoch: varints.read(), startOffset: varints.read() });
  return epochStarts;
}

class VarintReader {
  readonly #packed: string;
  #position = 0;

  constructor(packed: string) {
    this.#packed = packed;
  }

  get hasMore(): boolean {
    return this.#position < this.#packed.length;
  }

  read(): number {
    let value = 0;
    for (let scale = 1; this.hasMore; scale *= VARINT_BASE) {
      const byte = this.#packed.charCodeAt(this.#position++);
      value += (byte % VARINT_BASE) * scale;
      if (byte < VARINT_BASE) break;
    }
    return value;
  }
}

/** The codec's varints have 32 bits, and a gap in a compacted log can be wider. */
function pushVarint(bytes: number[], value: number): void {
  let rest = value;
  for (; rest >= VARINT_BASE; rest = Math.floor(rest / VARINT_BASE)) bytes.push(VARINT_BASE + (rest % VARINT_BASE));
  bytes.push(rest);
}
