import { counted, lineIf, someOf } from "../../lib/text/wording.ts";
import { warning, type CheckResult } from "../finding.ts";
import type { IdleRules } from "../rules/idle-rules.ts";
import { FLAG_HINTS, slipText } from "../rules/slip-texts.ts";

const FINDINGS_MAX = 20;

export function checkRules({ acls, quotas }: IdleRules): CheckResult {
  const check = { name: "rules", title: "ACLs and quotas" };
  if (acls === undefined && quotas === undefined)
    return { ...check, skipped: "the brokers did not list them for this login", findings: [] };
  // An idle denial lets somebody in, so those come first.
  const ordered = (acls ?? []).toSorted((a, b) => b.acl.permission.localeCompare(a.acl.permission));
  const bySlip = Map.groupBy(ordered, ({ slip }) => slipText(slip, FLAG_HINTS));
  const ofAcls = [...bySlip].map(([text, idle]) => {
    const rules = idle.map(({ acl }) => `${acl.permission} ${acl.principal} on ${acl.resourceType} ${acl.name}`);
    return warning(
      "acl-matches-nobody",
      `${counted(idle.length, "ACL")} without effect (${someOf([...new Set(rules)])}), because ${text}.`,
      'Add what was meant with "odradek acls add", and remove the rest with "odradek acls remove" or in the console.',
    );
  });
  const ofQuotas = (quotas ?? []).map(({ slip }) =>
    warning(
      "quota-matches-nobody",
      `A quota has no effect, because ${slipText(slip, FLAG_HINTS)}.`,
      'Set what was meant with "odradek quotas set", and remove this one with "odradek quotas remove" or in the console.',
    ),
  );
  const more = ofAcls.length + ofQuotas.length - FINDINGS_MAX;
  const notes = [
    ...lineIf(more > 0, `This list leaves out ${counted(more, "more finding")}. The console marks all such rules.`),
    ...lineIf(acls === undefined, "The brokers did not list the ACLs for this login."),
    ...lineIf(quotas === undefined, "The brokers did not list the quotas for this login."),
  ];
  return { ...check, skipped: undefined, findings: [...ofAcls, ...ofQuotas].slice(0, FINDINGS_MAX), notes };
}
