import { assert } from "../../lib/assert.ts";
import type { Brand } from "../../lib/brand.ts";

/**
 * A transaction id: the leader's epoch in the upper 32 bits and a counter in the lower 32. It is a safe integer while
 * the epoch is below 2^21.
 */
export type Zxid = Brand<number, "Zxid">;
export type SessionId = Brand<bigint, "SessionId">;

const COUNTER_RANGE = 0x1_0000_0000;
/** When the counter reaches this value, the leader steps down to force a new epoch. Source: Leader.propose. */
export const COUNTER_MAX = COUNTER_RANGE - 1;

export function zxid(value: number): Zxid {
  if (!Number.isSafeInteger(value)) assert(false, `zxid ${value} is not a safe integer`);
  return value as Zxid;
}

export const ZXID_ZERO = zxid(0);
/** Used in packets and replies that have no zxid. */
export const NO_ZXID = zxid(-1);

export function makeZxid(epoch: number, counter: number): Zxid {
  assert(counter >= 0 && counter <= COUNTER_MAX, "zxid counter is out of range");
  return zxid(epoch * COUNTER_RANGE + counter);
}

export function epochOf(id: Zxid): number {
  return Math.floor(id / COUNTER_RANGE);
}

export function counterOf(id: Zxid): number {
  return id - epochOf(id) * COUNTER_RANGE;
}

export function sessionId(value: bigint): SessionId {
  return BigInt.asIntN(64, value) as SessionId;
}

export const NO_SESSION = sessionId(0n);

/** Formats 64 bits as unsigned hexadecimal without a prefix, as in logs, four-letter words and file names. */
export function toHex(value: number | bigint): string {
  return BigInt.asUintN(64, BigInt(value)).toString(16);
}
