import { must } from "../../../src/lib/assert.ts";
import { RELEASES } from "../../releases.ts";
import { readPage } from "./docs-blocks.ts";
import { fileAt } from "./history.ts";
import { namesInUpgradeSteps } from "./upgrade-steps.ts";

export const LAST_RELEASE = must(RELEASES.at(-1), "a release");

export function readReleasedFile(path: string): string {
  return fileAt(LAST_RELEASE.commit, path);
}

/** The names for which CHANGELOG.md has an upgrade step since the last release. */
export function announcedNames(): Set<string> {
  return namesInUpgradeSteps(readPage("CHANGELOG.md"), LAST_RELEASE.version);
}
