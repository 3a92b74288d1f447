import { expect, test } from "vitest";
import { brokerKeys } from "./broker-keys.ts";
import { splitList } from "./listeners.ts";
import { topicKeys } from "./topic-config.ts";

// A pattern that backtracks needs minutes for each of these values, and the test then times out.
const VALUES = ["1", " ", ".", ":"].map((unit) => `1${unit.repeat(300_000)}x`);

test("every key parses a long value in linear time", () => {
  const keys = Object.values({ ...brokerKeys, ...topicKeys });
  const outcomes = VALUES.flatMap((value) => keys.map((key) => key.parse(value)));
  expect(outcomes).toHaveLength(VALUES.length * keys.length);
  expect(VALUES.map(splitList)).toEqual(VALUES.map((value) => [value]));
});
