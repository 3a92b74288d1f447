import { expect, test } from "vitest";
import { placeDefaultReplicas } from "./default-replicas.ts";

/** Each broker is its id and an optional rack, as in "1a". */
const candidates = (text) => (text.match(/\w+/g) ?? []).map(([id, rack = null]) => ({ id: Number(id), rack }));

function place(live, absent, { factorMin = 1, onePerRack = false } = {}) {
  const cluster = { brokers: candidates(live), absent: candidates(absent), onePerRack };
  const placed = placeDefaultReplicas(cluster, 2, factorMin, { start: 0, firstPartition: 0 });
  return placed.replicas?.map((replicas) => replicas.join("")) ?? placed.failure.message;
}

test("absent brokers take turns at the replicas that no live one can take", () => {
  expect(place("1 2 3", "4")).toEqual(["123", "231"]);
  expect(place("1 2", "3 4")).toEqual(["123", "214"]);
  expect(place("1", "2 3")).toEqual(["123", "132"]);
  expect(place("1a 2b", "3")).toEqual(["123", "213"]);
});

test("with one replica for each rack, racks count instead of brokers", () => {
  const onePerRack = true;
  expect(place("1a 2a 3a", "", { onePerRack })).toEqual(["1", "2"]);
  expect(place("1a 2a", "3a 4b 5b 6", { onePerRack })).toEqual(["15", "25"]);
});

test("a minimum waits for brokers that have never joined, but not for those that are down", () => {
  expect(place("1 2", "", { factorMin: 3 })).toBe("3 replicas need as many brokers; 2 are available");
  expect(place("1 2", "3", { factorMin: 3 })).toEqual(["123", "213"]);
  expect(place("", "1 2 3")).toBe("3 replicas need as many brokers; 0 are available");
});
