import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { brokenLinks, linksOf, mentionsOf, isBroken } from "../support/harness/links.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { projectFiles } from "../support/harness/project-files.ts";

const files = projectFiles();
const read = (path: string): string => readFileSync(join(packageRoot, path), "utf8");

test("every link between pages leads to a file and a heading", () => {
  expect(brokenLinks(packageRoot, files)).toEqual([]);
});

test("every page that a message, alert, unit, script or comment names exists, with its heading", () => {
  const mentions = files
    .filter((path) => path !== "CHANGELOG.md")
    .flatMap((path) => mentionsOf(read(path)).map((target) => ({ path, target })));
  expect(mentions).toContainEqual({ path: "systemd/kafka.service", target: "docs/operate/servers.md" });
  expect(mentions.filter(({ target }) => isBroken(packageRoot, target))).toEqual([]);
});

test("a missing page and a missing heading count as broken", () => {
  const targets = ["README.md#license", "README.md#licence", "README.zh.md#性能", "READ.md"];
  expect(targets.map((target) => isBroken(packageRoot, target))).toEqual([false, true, false, true]);
});

test("the index lists every page of the manual", () => {
  const listed = linksOf("docs/README.md", read("docs/README.md"));
  const pages = files.filter((path) => /^docs\/.+\/.+\.md$/.test(path));
  expect(pages.filter((page) => !listed.includes(page))).toEqual([]);
});
