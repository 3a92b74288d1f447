import { expect, test } from "vitest";
import { decodeSideFile, encodeSideFile } from "./side-format.ts";

// As release 0.6.0 encodes them. Never regenerate these.
const STATE =
  '1 d84ab6d9 {"identity":{"cluster":"22@1700000000000","topic":"54@1700000001000"},' +
  '"damage":{"isUnflushed":false,"isCorrupt":true,"from":26,"knownOffset":101,"holes":[{"from":30,' +
  '"to":32,"lost":"records","batches":[30]}],"isSalvaged":true,"epochs":[{"epoch":0,"startOffset":0}],' +
  '"hasAllEpochs":true},"suspects":[{"from":52,"to":76,"mayBeCompacted":false}],' +
  '"absentStart":{"from":0,"to":10},"undecided":[{"from":20,"to":26,"transactions":[{"producerId":7,' +
  '"producerEpoch":1,"coordinatorEpoch":2,"firstOffset":18}],"aborted":[],"continued":[]}]}\n';
const MANIFEST = '1 5b50dcfc {"segments":[[10,5968,0],[26,5999,68]],"isFinal":true}\n';

test("reads and writes version 1 of the side files", () => {
  expect(decodeSideFile(STATE)).toMatchObject({
    damage: { holes: [{ from: 30, to: 32 }] },
    undecided: [{ transactions: [{ producerId: 7 }] }],
  });
  expect(decodeSideFile(MANIFEST)).toEqual({
    segments: [
      [10, 5968, 0],
      [26, 5999, 68],
    ],
    isFinal: true,
  });
  for (const text of [STATE, MANIFEST]) expect(encodeSideFile(decodeSideFile(text) as never)).toBe(text);
});

test("ignores a side file that is cut short or has any character changed", () => {
  for (let at = 0; at < STATE.length; at++) {
    const changed = String.fromCodePoint(STATE.codePointAt(at)! ^ 1);
    expect(decodeSideFile(STATE.slice(0, at))).toBeUndefined();
    expect(decodeSideFile(STATE.slice(0, at) + changed + STATE.slice(at + 1))).toBeUndefined();
  }
});
