import { expect, test } from "vitest";
import { ProducerConnections } from "./producer-connections.ts";

test("a key keeps its newest connection while it is in use, and an idle key is forgotten", () => {
  const connections = new ProducerConnections(10_000);
  connections.record("idle", 5);
  connections.record("busy", 4);
  expect(connections.record("busy", 5)).toBe(4);
  for (let other = 0; other < 1000; other++) {
    expect(connections.record(`other-${other}`, 9)).toBeUndefined();
    expect(connections.record("busy", 1)).toBe(5);
  }
  expect(connections.record("idle", 1)).toBeUndefined();
});

test("long keys count by their size", () => {
  const connections = new ProducerConnections(10_000);
  for (const letter of "abc") connections.record(letter.repeat(2000), 5);
  expect(connections.record("b".repeat(2000), 1)).toBe(5);
  expect(connections.record("a".repeat(2000), 1)).toBeUndefined();
});
