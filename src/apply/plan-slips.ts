import { slipText, type SlipHints } from "../admin/rules/slip-texts.ts";
import { aclSlip, loginSlip, quotaSlip, withJavaHost, type PlacedSlip } from "../admin/rules/slips.ts";
import { aclKey, quotaEntityText } from "../disaster-recovery/backup/access-keys.ts";
import { QUOTA_KEYS } from "../kafka/protocol/quotas.ts";
import type { Declared } from "./declared.ts";
import type { Plan } from "./steps.ts";
import type { Survey } from "./survey.ts";

/** A rule that matches nobody is refused, unless the cluster has it already, so that an exported file applies unchanged. */

export const FILE_HINTS: SlipHints = {
  prefix: "prefix: true",
  user: "defaultUser: true",
  clientId: "defaultClientId: true",
};

/** Returns the file's content without the refused rules. The addresses of its new ACLs are spelled as brokers compare them. */
export function checkSlips(
  { obstacles, notes }: Pick<Plan, "obstacles" | "notes">,
  declared: Declared,
  survey: Pick<Survey, "users" | "acls" | "quotas">,
): Declared {
  const isAccepted = (place: string, slip: PlacedSlip | undefined, isStored: boolean): boolean => {
    if (slip === undefined) return true;
    const text = `${place}: ${slipText(slip, FILE_HINTS)}`;
    if (isStored) notes.push(`${text}. The cluster has this already`);
    else obstacles.push({ text });
    return isStored;
  };
  const users = new Set(survey.users.map(({ name }) => name));
  const acls = new Set(survey.acls.map(aclKey));
  const quotas = new Map(survey.quotas.map(({ entity, values }) => [quotaEntityText(entity), values]));
  return {
    ...declared,
    users: declared.users.filter(({ name, place }) => isAccepted(place, loginSlip(name), users.has(name))),
    acls: declared.acls.flatMap((entry) => {
      const isStored = acls.has(aclKey(entry.acl));
      const acl = isStored ? entry.acl : withJavaHost(entry.acl);
      const slip = aclSlip(acl);
      const whole = slip?.kind === "subjectPart" ? entry.splitSubjects.get(acl.principal) : undefined;
      const explained = slip && whole !== undefined ? { ...slip, meant: whole } : slip;
      return isAccepted(entry.place, explained, isStored) ? [{ ...entry, acl }] : [];
    }),
    quotas: declared.quotas.filter(({ entity, values, place }) => {
      const stored = quotas.get(quotaEntityText(entity));
      const isStored = QUOTA_KEYS.every((key) => values[key] === undefined || values[key] === stored?.[key]);
      return isAccepted(place, quotaSlip(entity), isStored);
    }),
  };
}
