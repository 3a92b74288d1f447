// @tier release
import { expect, test } from "vitest";
import { shortOrFull } from "../test/support/harness/iterations.ts";
import { playWide } from "./wide/play.ts";

const SIZE = shortOrFull(
  { brokers: 6, topics: 4, partitionsPerTopic: 6, eventMs: 1 },
  { brokers: 30, topics: 100, partitionsPerTopic: 30, eventMs: 0.1 },
);

test(
  `${SIZE.brokers} brokers on two cores stay calm through growth, a lost rack and a rolling restart`,
  { timeout: 3_600_000 },
  async () => expect(await playWide(SIZE)).toBeGreaterThan(100),
);
