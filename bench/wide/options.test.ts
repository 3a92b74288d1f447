import { expect, test } from "vitest";
import { optionsOf } from "./options.ts";

test("a selection keeps the table's order, creates the topics, and starts what it stops", () => {
  const { actions } = optionsOf(["--actions", "kill,configs"]);
  expect(actions.map(({ id }) => id)).toEqual(["create", "configs", "kill", "return"]);
});
