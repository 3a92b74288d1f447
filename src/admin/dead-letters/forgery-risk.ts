import { ANY_PRINCIPAL, byPattern, CLUSTER_NAME, WILDCARD, type Acl } from "../../kafka/protocol/acls.ts";
import { AclIndex, EVERY_OPERATION, operationBit } from "../../kafka/security/acl/acl-index.ts";
import { errorCode, ignoreOperational, isOperational, toError } from "../../lib/error.ts";
import { aclsThroughBrokers, listAcls } from "../acls.ts";
import type { Admin } from "../admin.ts";
import { OPEN_KEY, readOpenSetting } from "../rules/openings.ts";

/** A retry writes with the operator's rights. So whoever may write dead letters could use it to write the queue's topic. */

interface Topics {
  readonly topic: string;
  readonly deadLetterTopic: string;
}

export type ForgeryRisk = Topics &
  /** These principals may write the dead-letter topic, but not the queue's. */
  (
    | { readonly kind: "untrustedWriters"; readonly principals: string[] }
    | { readonly kind: "unknownWriters"; readonly reason: string }
  );

interface AccessRules {
  readonly acls: readonly Acl[];
  /** Undefined if the brokers do not tell. Apache's hide it. */
  readonly allowsWithoutAcls: boolean | undefined;
}

/** Undefined if nobody would gain from forging a letter. */
export async function checkForgeryRisk(admin: Admin, topics: Topics): Promise<ForgeryRisk | undefined> {
  try {
    return forgeryRiskOf(await readRules(admin, topics), topics);
  } catch (error) {
    if (!isOperational(error)) throw error;
    if (errorCode(error) === "SECURITY_DISABLED") return undefined;
    return { kind: "unknownWriters", ...topics, reason: toError(error).message };
  }
}

async function readRules(admin: Admin, { topic, deadLetterTopic }: Topics): Promise<AccessRules> {
  const acls = await listAcls(aclsThroughBrokers(admin.client), [
    { resourceType: "Topic", name: topic, patternType: "Match" },
    { resourceType: "Topic", name: deadLetterTopic, patternType: "Match" },
    { resourceType: "Cluster" },
  ]);
  return { acls, allowsWithoutAcls: await readAllowsWithoutAcls(admin).catch(ignoreOperational) };
}

/** Undefined if the brokers do not show it. */
export async function readAllowsWithoutAcls(admin: Admin): Promise<boolean | undefined> {
  const setting = await readOpenSetting(admin);
  return setting === "on" || setting === "off" ? setting === "on" : undefined;
}

export function forgeryRiskOf(rules: AccessRules, topics: Topics): ForgeryRisk | undefined {
  const principals = untrustedWriters(rules, topics);
  if (principals.length > 0) return { kind: "untrustedWriters", ...topics, principals };
  if (rules.allowsWithoutAcls !== undefined) return undefined;
  if (untrustedWriters({ ...rules, allowsWithoutAcls: true }, topics).length === 0) return undefined;
  return { kind: "unknownWriters", ...topics, reason: `it has no ACLs, and the brokers do not show ${OPEN_KEY}` };
}

function untrustedWriters({ acls, allowsWithoutAcls = false }: AccessRules, topics: Topics): string[] {
  const index = new AclIndex();
  for (const { pattern, entries } of byPattern(acls)) index.set(pattern, entries);
  const withoutAcls = allowsWithoutAcls ? EVERY_OPERATION : 0;

  const isUntrusted = (principal: string, host: string): boolean => {
    const mayWrite = (topic: string): boolean =>
      ((index.allowed(principal, host, "Topic", topic) ?? withoutAcls) & operationBit("Write")) !== 0;
    // Brokers write the real letters, and need no Write on the queue's topic.
    const isBroker =
      ((index.allowed(principal, host, "Cluster", CLUSTER_NAME) ?? 0) & operationBit("ClusterAction")) !== 0;
    return mayWrite(topics.deadLetterTopic) && !mayWrite(topics.topic) && !isBroker;
  };
  // The wildcards stand for the principals and hosts that no ACL names.
  const hosts = [...new Set([WILDCARD, ...acls.map(({ host }) => host)])];
  return [...new Set([ANY_PRINCIPAL, ...acls.map(({ principal }) => principal)])]
    .filter((principal) => hosts.some((host) => isUntrusted(principal, host)))
    .toSorted();
}
