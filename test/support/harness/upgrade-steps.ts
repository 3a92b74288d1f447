import { codeSpansOf, sectionsOf } from "./markdown.ts";

/** An item of a list, with its indented lines. */
const LIST_ITEM = /^(?:-|\d+\.) .*(?:\n+ .*)*/gm;

/** What the upgrade steps of the releases after `version` have in backticks. A changelog has its newest release first. */
export function namesInUpgradeSteps(changelog: string, version: string): Set<string> {
  const releases = sectionsOf(changelog, 2);
  const index = releases.findIndex(({ heading }) => heading === version);
  if (index === -1) throw new Error(`The changelog has no section "## ${version}"`);
  const steps = releases
    .slice(0, index)
    .flatMap(({ text }) => sectionsOf(text, 3))
    .filter(({ heading }) => heading === "Upgrade steps")
    .flatMap(({ text }) => text.match(LIST_ITEM) ?? []);
  return new Set(steps.flatMap((step) => codeSpansOf(step)));
}
