import { describe, expect, test } from "vitest";
import { examplesOf, pagesInReadingOrder } from "../support/harness/docs-examples.ts";
import { requireHistory } from "../support/harness/history.ts";
import { announcedNames, LAST_RELEASE, readReleasedFile } from "../support/harness/last-release.ts";
import { canFollowManual, followManual } from "./follow-manual.ts";

/** A failure is a break. Fix it, or write an upgrade step: see docs/internals/testing.md#the-last-releases-manual. */

await requireHistory();

test(`the manual of ${LAST_RELEASE.version} has examples in each language`, () => {
  const examples = pagesInReadingOrder(readReleasedFile).flatMap((page) => examplesOf(readReleasedFile(page)));
  expect(new Set(examples.map(({ language }) => language))).toEqual(new Set(["sh", "js", "python"]));
});

describe.runIf(canFollowManual)(
  `the manual of ${LAST_RELEASE.version}, on today's build,`,
  { timeout: 300_000 },
  () => {
    followManual(readReleasedFile, announcedNames());
  },
);
