import { readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { ConnectionTag, PauseTag, RefusalTag, ShareTag } from "../../src/kafka/protocol/extensions.ts";
import { readPage } from "../support/harness/docs-blocks.ts";
import { packageRoot } from "../support/harness/package-root.ts";

/** The first cell of each row, in the first table whose header is at or after `start`. */
function firstColumn(page: string, start: string): string[] {
  const rows = /\|---.*\n((?:\|.*\n)+)/.exec(readPage(page).split(start)[1])[1];
  return rows.match(/(?<=^\| ).*?(?= \|)/gm);
}

const namesIn = (cells: string[]): string[] => cells.flatMap((cell) => cell.replaceAll("`", "").split(", "));

test.each(["src/", "src/kafka/", "src/zookeeper/", "src/run/", "src/disaster-recovery/"])(
  "ARCHITECTURE.md has a row for each folder in %s",
  (parent) => {
    const folders = readdirSync(join(packageRoot, parent), { withFileTypes: true })
      .filter((entry) => entry.isDirectory())
      .map(({ name }) => name);
    expect(namesIn(firstColumn("ARCHITECTURE.md", `| In \`${parent}\``)).toSorted()).toEqual(folders.toSorted());
  },
);

test.each([
  ["The state of share groups", ShareTag],
  ["Pausing transactions", PauseTag],
  ["Refused writes", RefusalTag],
  ["A user's connections", ConnectionTag],
])("protocol-extensions.md lists each tagged field under %s", (heading, tags) => {
  expect(firstColumn("docs/internals/protocol-extensions.md", `## ${heading}`).map(Number)).toEqual(
    Object.values(tags),
  );
});
