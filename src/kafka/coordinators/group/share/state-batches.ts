import {
  DeliveryState,
  STATE_BATCHES_MAX,
  UNRESOLVED_START_OFFSET,
  type ShareProgress,
  type StateBatch,
} from "../../../protocol/share-state.ts";

const DELIVERY_COUNT_MAX = 0x7fff;
/** Kafka has five delivery states. */
const STATE_VALUES = 8;
const VARINT_BASE = 0x80;

export function isValidProgress({ startOffset, stateBatches, redeliveries }: ShareProgress): boolean {
  if (redeliveries < 0 || stateBatches.length > STATE_BATCHES_MAX) return false;
  if (startOffset < 0) return startOffset === UNRESOLVED_START_OFFSET && stateBatches.length === 0;
  let nextOffset = startOffset;
  for (const { firstOffset, lastOffset, deliveryState, deliveryCount } of stateBatches) {
    if (firstOffset < nextOffset || lastOffset < firstOffset) return false;
    if (deliveryState !== DeliveryState.available && deliveryState !== DeliveryState.finished) return false;
    if (deliveryCount < 0 || deliveryCount > DELIVERY_COUNT_MAX) return false;
    nextOffset = lastOffset + 1;
  }
  return Number.isSafeInteger(nextOffset);
}

export function countFinished(batches: readonly StateBatch[]): number {
  let count = 0;
  for (const { firstOffset, lastOffset, deliveryState } of batches)
    if (deliveryState === DeliveryState.finished) count += lastOffset - firstOffset + 1;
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

export function unpackBatches(startOffset: number, packed: string): StateBatch[] {
  let position = 0;
  const readVarint = (): number => {
    let value = 0;
    for (let scale = 1; position < packed.length; scale *= VARINT_BASE) {
      const byte = packed.charCodeAt(position++);
      value += (byte % VARINT_BASE) * scale;
      if (byte < VARINT_BASE) break;
    }
    return value;
  };
  const batches: StateBatch[] = [];
  let nextOffset = startOffset;
  while (position < packed.length) {
    const firstOffset = nextOffset + readVarint();
    const lastOffset = firstOffset + readVarint();
    const countAndState = readVarint();
    const deliveryCount = Math.floor(countAndState / STATE_VALUES);
    batches.push({ firstOffset, lastOffset, deliveryState: countAndState % STATE_VALUES, deliveryCount });
    nextOffset = lastOffset + 1;
  }
  return batches;
}

/** The codec's varints have 32 bits, and a gap in a compacted log can be wider. */
function pushVarint(bytes: number[], value: number): void {
  let rest = value;
  for (; rest >= VARINT_BASE; rest = Math.floor(rest / VARINT_BASE)) bytes.push(VARINT_BASE + (rest % VARINT_BASE));
  bytes.push(rest);
}
