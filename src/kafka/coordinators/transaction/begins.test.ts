import { expect, test } from "vitest";
import { Begins, BEGINS_MAX } from "./begins.ts";

const T0 = { topic: "t", partition: 0 };

test("the latest begin counts, in whatever order they arrive", () => {
  const begins = new Begins();
  for (const [leaderEpoch, offset] of [
    [3, 110],
    [4, 90],
    [4, 100],
    [4, 95],
    [3, 120],
  ])
    begins.note(T0, { leaderEpoch, offset });
  expect(Begins.unpack(begins.pack()).of(T0)).toEqual({ leaderEpoch: 4, offset: 100 });
});

test("a transaction on very many partitions keeps only its first begins", () => {
  const begins = new Begins();
  const begin = { leaderEpoch: 1, offset: 2 ** 40 + 255 };
  for (let partition = 0; partition <= BEGINS_MAX; partition++) begins.note({ topic: "t", partition }, begin);
  const stored = Begins.unpack(begins.pack());
  expect([BEGINS_MAX - 1, BEGINS_MAX].map((partition) => stored.of({ ...T0, partition }))).toEqual([begin, undefined]);
});

test.each(["", "\0\0\x7f"])("text that cannot be read has no begins", (text) => {
  expect(Begins.unpack(text).of(T0)).toBeUndefined();
});
