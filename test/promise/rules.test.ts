import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { copyCheckout } from "../support/harness/checkout.ts";
import { temporaryDirectory } from "../support/harness/processes.ts";
import { problemsOf } from "./judge.ts";
import { blackBoxTests, withoutRepeats } from "./selection.ts";

const EXCEPTION = { files: [], title: "lists", failure: /old text/, kind: "wording", reason: "" } as const;
const STALE = '"lists" does not fail as its exception says';
const excused = { title: "lists topics", failure: "expected the old text" };

test.each([
  ["the excused failure", [excused], false, []],
  ["an exception that passes", [{ ...excused, failure: undefined }], false, [STALE]],
  ["another failure of that test", [{ ...excused, failure: "crash" }], false, ['"lists topics" failed: crash', STALE]],
  ["that failure in another test", [excused, { title: "b", failure: "old text" }], false, ['"b" failed: old text']],
  ["a failed hook", [excused], true, ["Something failed outside the tests"]],
  ["no test", [], false, ["No test ran", STALE]],
])("judges a run with %s", (_, tests, hasOtherError, problems) => {
  expect(problemsOf({ tests, hasOtherError, output: "" }, [EXCEPTION])).toEqual(problems);
});

test("an exception that may pass excuses only its own failure", () => {
  const problems = [undefined, "old text", "crash"].map((failure) =>
    problemsOf({ tests: [{ title: "lists", failure }], hasOtherError: false, output: "" }, [
      { ...EXCEPTION, mayPass: true },
    ]),
  );
  expect(problems).toEqual([[], [], ['"lists" failed: crash']]);
});

const file = (path: string, fingerprint: string, helper: string) => ({ path, fingerprint, helpers: [helper] });

test("runs each version of a test, and of a helper, once", () => {
  const released = [
    file("as today", "a", "new"),
    file("its helper runs with another", "a", "old"),
    file("changed", "b", "old"),
    file("as in a later release", "b", "old"),
    file("changed helper", "a", "oldest"),
  ];
  const chosen = withoutRepeats(released, [file("today", "a", "new")]);
  expect(chosen.map(({ path }) => path)).toEqual(["changed", "changed helper"]);
});

test("runs the examples of a released manual once one of their pages has changed", async () => {
  const copy = temporaryDirectory();
  onTestFinished(() => copy.remove());
  await copyCheckout(copy.path);
  const released = blackBoxTests(copy.path);
  appendFileSync(join(copy.path, "docs/develop/queues.md"), "```sh\nodradek status\n```\n");
  const chosen = withoutRepeats(released, blackBoxTests(copy.path));
  expect(chosen.map(({ path }) => path)).toEqual(["test/system/newcomer.test.ts"]);
});
