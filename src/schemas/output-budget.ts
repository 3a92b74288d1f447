import { sizeText } from "../lib/text/wording.ts";
import type { DecodeResult } from "./jobs.ts";

const OWN_RATIO = 100;
const OWN_LENGTH_MIN = 1024;
const SHARED_LENGTH = 128 * 1024 ** 2;

export const OVER_BUDGET =
  `the record's JSON is over ${OWN_RATIO} times its size, and such records of one fetch may take ${sizeText(SHARED_LENGTH)} ` +
  "more together. Read again from this record's offset";

/**
 * Limits the text that the records of one fetch are decoded to. Each has its own allowance, and only what exceeds that comes
 * from a shared one. So an ordinary record is decoded whatever its neighbours are, and however many.
 */
export class OutputBudget {
  #sharedLeft: number;

  constructor(sharedLeft = SHARED_LENGTH) {
    this.#sharedLeft = sharedLeft;
  }

  get sharedLeft(): number {
    return this.#sharedLeft;
  }

  lengthMax(payload: Buffer): number {
    return ownLength(payload) + this.#sharedLeft;
  }

  /** Returns the result, or a problem if it does not fit. */
  charge(payload: Buffer, result: DecodeResult): DecodeResult {
    const excess = Math.max(0, lengthOf(result) - ownLength(payload));
    if (excess > this.#sharedLeft) return { problem: OVER_BUDGET };
    this.#sharedLeft -= excess;
    return result;
  }
}

function ownLength(payload: Buffer): number {
  return Math.max(OWN_LENGTH_MIN, payload.length * OWN_RATIO);
}

/** Problems and notes count, because their paths repeat the schema's names. */
function lengthOf(result: DecodeResult): number {
  if ("problem" in result) return result.problem.length;
  return result.value.length + (result.notes === undefined ? 0 : JSON.stringify(result.notes).length);
}
