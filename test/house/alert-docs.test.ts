import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { packageRoot } from "../support/harness/package-root.ts";
import { shippedRules } from "../support/monitoring/prometheus.ts";

const manual = readFileSync(join(packageRoot, "docs/operate/alerts.md"), "utf8");

test("the manual has each alert's severity and remedy, where the alert points", () => {
  const sections = manual.split(/^### /m).slice(1);
  const rules = shippedRules();
  expect(sections.map((section) => section.split("\n")[0])).toEqual(rules.map(({ alert }) => alert));
  for (const [index, { alert, labels, annotations }] of rules.entries()) {
    expect(sections[index]).toMatch(
      new RegExp(`^${alert}\n\n${labels.severity}\\. .+\n\n\\*\\*Remedy:\\*\\* \\S`, "is"),
    );
    expect(annotations.runbook).toBe(`docs/operate/alerts.md#${alert.toLowerCase()}`);
  }
});
