import { readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { replayScenario } from "../../../../test/support/harness/scenarios.ts";
import { RestoreScript } from "../testing/restore-script.ts";
import { assertOverwritesNothing } from "./plan.ts";

const DIRECTORY = join(import.meta.dirname, "testdata");

test.each(readdirSync(DIRECTORY))("%s", (name) => replayScenario(join(DIRECTORY, name), new RestoreScript()));

const target = { topic: "t", partition: 0 };

const fill = (from: number) => ({ kind: "renumber", fills: [{ target, from }] });
const refill = (mayReorder: boolean) => ({ kind: "refill", refills: [{ overlap: { newerRecords: 1 }, mayReorder }] });

test.each([
  [{ kind: "copy", setUp: { kind: "create" } }, "only a missing topic"],
  [{ kind: "copy" }, "only restored records"],
  [fill(0), "from its end"],
  [fill(5), "behind restored records"],
  [refill(false), "only with --append"],
  [refill(true), "keeps its order"],
])("an action that would overwrite records fails an assertion: %j", (action, message) => {
  const plan = { topics: [{ topic: { name: "t" }, setUp: { kind: "alter" }, ...action }] };
  const found = {
    used: [{ partition: 0, start: 0, end: 5, writer: "other" }],
    effective: { "cleanup.policy": "compact" },
  };
  expect(() => assertOverwritesNothing({ topics: new Map([["t", found]]) }, plan)).toThrow(message);
});
