import { expect, test } from "vitest";
import { planLoad, tornWritesFrom } from "./load-plan.ts";

const CLEAN = { clean: true, repair: undefined, recoveryPoint: 50, damage: undefined, lacksHistory: false };
const damage = { from: 20, isCorrupt: true };

test.each([
  ["a clean shutdown", {}, { kind: "none" }],
  ["a crash", { clean: false }, { kind: "unflushed", from: 50 }],
  ["a restart during a repair", { damage }, { kind: "none" }],
  ["a step of a repair", { repair: "continues", damage }, { kind: "none" }],
  ["the last step of a repair", { repair: "ends", damage }, { kind: "repaired", from: 20 }],
  ["the loss of the epoch history", { lacksHistory: true }, { kind: "all" }],
  ["a repair without an epoch history", { repair: "ends", damage, lacksHistory: true }, { kind: "all" }],
])("what is recovered after %s", (_, facts, range) => {
  expect(planLoad({ ...CLEAN, ...facts }).recovers).toEqual(range);
});

test.each([
  ["a recovery point", {}, 50],
  ["no checkpoint", { recoveryPoint: 0 }, undefined],
  ["damage at its start", { recoveryPoint: 0, damage }, 0],
  ["files that a repair has changed", { repair: "continues", damage }, undefined],
])("the expected end of a log with %s", (_, facts, offset) => {
  expect(planLoad({ ...CLEAN, ...facts }).expectedEndOffset).toBe(offset);
});

test.each([
  [undefined, { manifest: "compare", checksHeaders: true, recordsHoles: true, settlesDamage: false }],
  ["continues", { manifest: "replace", checksHeaders: false, recordsHoles: false, settlesDamage: false }],
  ["ends", { manifest: "replace", checksHeaders: false, recordsHoles: false, settlesDamage: true }],
])("a repair's own changes are not damage, and only its last step clears any (repair: %s)", (repair, plan) => {
  expect(planLoad({ ...CLEAN, damage, repair })).toMatchObject(plan);
});

test.each([
  ["any segment after a crash", { clean: false }, false, 50],
  ["the last segment after a clean shutdown", {}, true, 50],
  ["an earlier segment after a clean shutdown", {}, false, Infinity],
  ["a corrupt log", { clean: false, damage }, true, Infinity],
  ["a sound log with holes", { clean: false, damage: { isCorrupt: false } }, true, 50],
])("where a torn write may be cut from %s", (_, facts, isLast, offset) => {
  expect(tornWritesFrom({ ...CLEAN, ...facts }, { isLast })).toBe(offset);
});
