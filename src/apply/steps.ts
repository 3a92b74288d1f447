import { aclText, quotaEntityText } from "../disaster-recovery/backup/access-keys.ts";
import type { Values } from "../disaster-recovery/rules/merge.ts";
import type { Acl } from "../kafka/protocol/acls.ts";
import type { QuotaEntity } from "../kafka/protocol/quotas.ts";
import { counted, durationText, lineIf, sizeText } from "../lib/text/wording.ts";
import type { DeclaredTopic, DeclaredUser } from "./declared.ts";

/** Undefined stands for a key that is not set. */
export interface Change<T> {
  readonly key: string;
  readonly from: T | undefined;
  readonly to: T | undefined;
}

export type Step = { readonly place?: string | undefined } & (
  | { readonly kind: "create-topic"; readonly topic: DeclaredTopic }
  | { readonly kind: "configure-topic"; readonly name: string; readonly changes: readonly Change<string>[] }
  | { readonly kind: "add-partitions"; readonly name: string; readonly from: number; readonly to: number }
  | {
      readonly kind: "add-replicas" | "remove-replicas";
      readonly name: string;
      /** The same as `to` if an earlier run was interrupted. */
      readonly from: number;
      readonly to: number;
    }
  | { readonly kind: "protect-topic" | "unprotect-topic" | "delete-topic" | "delete-user"; readonly name: string }
  | { readonly kind: "create-user" | "change-user"; readonly user: DeclaredUser }
  | { readonly kind: "set-quotas"; readonly entity: QuotaEntity; readonly changes: readonly Change<number>[] }
  | { readonly kind: "add-acl" | "remove-acl"; readonly acl: Acl }
);

export interface Plan {
  readonly steps: Step[];
  /** While there is one, nothing is changed. */
  readonly obstacles: { readonly text: string; readonly code?: string | undefined }[];
  /** The differences that stay, although the rest is applied. */
  readonly skipped: string[];
  readonly notes: string[];
}

export function changesBetween<T>(before: Values<T>, after: Values<T>): Change<T>[] {
  const [from, to] = [new Map(Object.entries(before)), new Map(Object.entries(after))];
  return [...new Set([...from.keys(), ...to.keys()])]
    .toSorted()
    .map((key) => ({ key, from: from.get(key), to: to.get(key) }))
    .filter((change) => change.from !== change.to);
}

export function stepText(step: Step): string {
  switch (step.kind) {
    case "create-topic": {
      const { name, partitions, replicationFactor, isProtected, configs } = step.topic;
      const details = [
        partitions === undefined ? [] : counted(partitions, "partition"),
        replicationFactor === undefined ? [] : counted(replicationFactor, "replica"),
        lineIf(isProtected === true, "protected"),
        Object.entries(configs).map(([key, value]) => `${key}=${valueText(key, value)}`),
      ].flat();
      return `create topic ${name}${details.length === 0 ? "" : `: ${details.join(", ")}`}`;
    }
    case "configure-topic":
      return `change topic ${step.name}: ${changesText(step.changes)}`;
    case "add-partitions":
      return `add partitions to topic ${step.name}: ${step.from} -> ${step.to}`;
    case "add-replicas":
    case "remove-replicas":
      return step.from === step.to
        ? `finish changing the replicas of topic ${step.name} to ${step.to}`
        : `change the replicas of topic ${step.name}: ${step.from} -> ${step.to}`;
    case "protect-topic":
      return `protect topic ${step.name}`;
    case "unprotect-topic":
      return `lift the protection of topic ${step.name}`;
    case "delete-topic":
      return `delete topic ${step.name}`;
    case "create-user":
      return `create user ${step.user.name}`;
    case "change-user":
      return `set the password of user ${step.user.name} for ${step.user.mechanisms.join(" and ")}`;
    case "delete-user":
      return `delete user ${step.name}`;
    case "set-quotas":
      return `change the quotas of ${quotaEntityText(step.entity)}: ${changesText(step.changes)}`;
    case "add-acl":
      return `add ACL: ${aclText(step.acl)}`;
    case "remove-acl":
      return `remove ACL: ${aclText(step.acl)}`;
  }
}

function changesText(changes: readonly Change<string | number>[]): string {
  return changes.map(({ key, from, to }) => `${key} ${valueText(key, from)} -> ${valueText(key, to)}`).join(", ");
}

/** With a unit, so that a reader notices a missing zero. */
function valueText(key: string, value: string | number | undefined): string {
  if (value === undefined) return "(default)";
  const number = Number(value);
  if (!Number.isSafeInteger(number) || number <= 0) return String(value);
  if (key.endsWith(".ms")) return `${value} (${durationText(number)})`;
  return /\.bytes$|_byte_rate$/.test(key) ? `${value} (${sizeText(number)})` : String(value);
}
