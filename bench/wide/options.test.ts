import { expect, test } from "vitest";
import { optionsOf } from "./options.ts";

test("a selection keeps the table's order, creates the topics, and starts what it stops", () => {
  const { actions } = optionsOf(["--actions", "kill,configs"]);
  expect(actions.map(({ id }) => id)).toEqual(["create", "configs", "kill", "return"]);
});

test("figures of another checkout or with a profiler are not published", () => {
  expect(optionsOf([]).isPublishable).toBe(true);
  expect(optionsOf(["--profiles", "profiles"]).isPublishable).toBe(false);
  expect(() => optionsOf(["--checkout", "other", "--docs"])).toThrow("--docs cannot be combined");
});
