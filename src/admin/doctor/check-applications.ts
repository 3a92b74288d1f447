import { counted, lineIf } from "../../lib/text/wording.ts";
import { applicationFindings, applicationGaps, type ApplicationFacts } from "../applications/survey.ts";
import type { CheckResult } from "../finding.ts";

/** A fault that many applications share must not bury the cluster's own findings. */
const FINDINGS_PER_CODE_MAX = 10;

/** It is never skipped and has only warnings, because it says nothing about the cluster's health. */
export function checkApplications(facts: ApplicationFacts): CheckResult {
  const all = applicationFindings(facts);
  const counts = new Map<string, number>();
  const findings = all.filter(({ code }) => {
    const count = counts.get(code) ?? 0;
    counts.set(code, count + 1);
    return count < FINDINGS_PER_CODE_MAX;
  });
  const more = all.length - findings.length;
  const notes = [
    ...lineIf(
      more > 0,
      `This list leaves out ${counted(more, "more finding")}. "odradek groups describe" and "odradek topics describe" show them.`,
    ),
    ...applicationGaps(facts),
  ];
  return { name: "applications", title: "Applications", skipped: undefined, findings, notes };
}
