import { expect, test } from "vitest";
import { checkFloors } from "./floors.ts";

const planOf = (...kinds: string[]) => kinds.map((kind) => ({ kind, atMs: 0, forMs: 1, target: "any", dice: [] }));
const BUSY = { plan: planOf("rot", "kill"), injected: new Map([["kill", 1]]), work: { writes: 1, reads: 1 } };
const IDLE = { ...BUSY, injected: new Map(), work: { writes: 0, reads: 0 } };

test.each([
  ["did nothing", IDLE, "it had no writes, no reads, no faults"],
  ["lacks one kind of work", { ...BUSY, work: { writes: 9, reads: 0 } }, "it had no reads"],
  ["planned no faults", { ...BUSY, plan: [], injected: new Map() }, "it had no faults"],
])("a run that %s fails", (_, activity, message) => {
  expect(() => checkFloors(activity, {})).toThrow(message);
});

test.each([
  ["has one of everything", BUSY, {}],
  ["drew only faults that may find nothing to harm", { ...BUSY, plan: planOf("rot"), injected: new Map() }, {}],
  ["is being shrunk", IDLE, { only: [] }],
  ["leaves out a kind of fault", IDLE, { without: ["kill"] }],
])("a run that %s passes", (_, activity, part) => {
  expect(() => checkFloors(activity, part)).not.toThrow();
});
