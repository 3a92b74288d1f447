// @tier release
import { beforeAll, expect, test } from "vitest";
import { readPage } from "../support/harness/docs-blocks.ts";
import { isInHistory, requireHistory } from "../support/harness/history.ts";
import { projectFiles } from "../support/harness/project-files.ts";

/** The benchmarks write "Commit A or B" above a table whose cells come from several runs. */
function commitsCitedIn(text: string): string[] {
  const citations = text.match(/\bcommits?(?:(?:,|\s+or|\s+and)?\s+`?[\da-f]{7,40}\b`?)+/gi) ?? [];
  return citations.flatMap((citation) => citation.match(/\b[\da-f]{7,40}\b/g) ?? []);
}

beforeAll(requireHistory);

test("every commit that a page cites is in the history", async () => {
  const cited = projectFiles()
    .filter((path) => path.endsWith(".md"))
    .flatMap((page) => commitsCitedIn(readPage(page)).map((commit) => ({ page, commit })));
  expect(cited.map(({ page }) => page)).toContain("docs/reference/benchmarks.md");
  const missing = [];
  for (const citation of cited) if (!(await isInHistory(citation.commit))) missing.push(citation);
  expect(missing, "after a rebase, cite the commit that has the measured code now").toEqual([]);
});

test("a citation is found in each of its forms, and an unknown commit counts as missing", async () => {
  const commits = commitsCitedIn(
    "Commit 00a12fcf or fa2ccbb, on 2 cores. From commit\n`5b67834`. A commit of 1048576 bytes.",
  );
  expect(commits).toEqual(["00a12fcf", "fa2ccbb", "5b67834"]);
  expect(await Promise.all(commits.map(isInHistory))).toEqual([false, true, true]);
});
