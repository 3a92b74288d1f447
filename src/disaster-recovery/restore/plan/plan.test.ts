import { readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { replayScenario } from "../../../../test/support/harness/scenarios.ts";
import { RestoreScript } from "../testing/restore-script.ts";
import { assertOverwritesNothing } from "./plan.ts";

const DIRECTORY = join(import.meta.dirname, "testdata");

test.each(readdirSync(DIRECTORY))("%s", (name) => replayScenario(join(DIRECTORY, name), new RestoreScript()));

const target = { topic: "t", partition: 0 };

test.each([
  [{ kind: "create-topic", topic: "t" }, "only a missing topic"],
  [{ kind: "copy-topic", topic: { name: "t" } }, "only restored records"],
  [{ kind: "fill", target, from: 0 }, "from its end"],
  [{ kind: "fill", target, from: 5 }, "behind restored records"],
  [{ kind: "refill", target, overlap: { newerRecords: 1 }, mayReorder: false }, "only with --append"],
  [{ kind: "refill", target, overlap: { newerRecords: 1 }, mayReorder: true }, "keeps its order"],
])("a step that would overwrite records fails an assertion: %j", (step, message) => {
  const found = {
    used: [{ partition: 0, start: 0, end: 5, writer: "other" }],
    effective: { "cleanup.policy": "compact" },
  };
  expect(() => assertOverwritesNothing({ topics: new Map([["t", found]]) }, step)).toThrow(message);
});
