import { expect, test } from "vitest";
import { TopicMap } from "./topic-names.ts";

test("finds the colliding names while topics come and go", () => {
  const topics = new TopicMap<number>();
  for (const name of ["a.b_c", "a_b.c", "a_b_c", "a.b_c", "a-b.c"]) topics.set(name, 1);
  expect(topics.colliding("a.b.c")).toEqual(["a.b_c", "a_b.c", "a_b_c"]);
  for (const name of ["a.b_c", "a_b_c", "a.b.c"]) topics.delete(name);
  expect(topics.colliding("a_b_c")).toEqual(["a_b.c"]);
  topics.clear();
  expect(topics.colliding("a_b.c")).toEqual([]);
});
