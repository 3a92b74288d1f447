// @tier release
import { beforeAll, describe, expect, test } from "vitest";
import { RELEASES } from "../releases.ts";
import { linesWith, requireHistory } from "../support/harness/history.ts";
import { isBroken, linksOf, mentionsOf } from "../support/harness/links.ts";
import { packageRoot } from "../support/harness/package-root.ts";

/** Operators follow the links of an earlier release from old logs, alert rules and their own notes. */

/** The release of this format, 0.6.0, sorted the manual into folders. */
const FIRST_FORMAT_WITH_FOLDERS = 4;
/** Of the releases before it, only these files count. Operators copy them, so they outlast an upgrade. */
const COPIED_FILE = /^(config\/monitoring\/alerts\.yml|systemd\/)/;
const SHIPPED_FILE = /^(src|bin|charts|config|container|python|systemd)\/(?!.*\.test\.ts$)/;
const CODE_COMMENT = /^\s*(\/\/|\/?\*)/;
const RUNBOOK =
  /^docs\/.*\b(?<!internals\/)(backup|backup-\w+|damage|disaster|disk-space|failures|recover|restore-offsets|sites|standby)\.md/;

const broken = (targets: string[]): string[] => [...new Set(targets)].filter((target) => isBroken(packageRoot, target));

beforeAll(requireHistory);

describe.each(RELEASES)("release $commit", ({ commit, format }) => {
  const hasFolders = format >= FIRST_FORMAT_WITH_FOLDERS;

  test("the pages and headings that its messages, alerts, units and chart name still exist", async () => {
    const targets = (await linesWith(commit, ".md"))
      .filter(({ path, line }) => (hasFolders ? SHIPPED_FILE : COPIED_FILE).test(path) && !CODE_COMMENT.test(line))
      .flatMap(({ line }) => mentionsOf(line));
    if (hasFolders) expect(targets).toContain("docs/operate/servers.md");
    expect(broken(targets), 'keep the heading, or leave an <a id="…"></a> with a link in its place').toEqual([]);
  });

  test.runIf(hasFolders)("the links from its manual into the runbooks still lead somewhere", async () => {
    const targets = (await linesWith(commit, "]("))
      .filter(({ path }) => path.endsWith(".md"))
      .flatMap(({ path, line }) => linksOf(path, line))
      .filter((target) => RUNBOOK.test(target));
    expect(targets).toContain("docs/operate/recover.md");
    expect(broken(targets), 'keep the heading, or leave an <a id="…"></a> with a link in its place').toEqual([]);
  });
});
