import {
  ANY_PRINCIPAL,
  byPattern,
  CLUSTER_NAME,
  WILDCARD,
  type Acl,
  type Operation,
  type ResourceType,
} from "../../../kafka/protocol/acls.ts";
import { AclIndex, operationBit } from "../../../kafka/security/acl/acl-index.ts";
import type { Properties } from "../../../lib/java/properties.ts";
import { printable } from "../../../lib/text/printable.ts";
import { warning, type EngineProblem } from "./problem.ts";

/** Before Kafka 2.8 (KIP-679), an idempotent producer needs IdempotentWrite on the cluster as well as Write on its topic. */

const NEEDS =
  "Apache Kafka 2.7 stops an idempotent producer, which is Java's default, unless it has IdempotentWrite on the cluster";
const GRANT = "kafka-acls.sh --add --cluster --operation IdempotentWrite --allow-principal PRINCIPAL";

/** For a change to Apache Kafka 2.7. `settings` are a broker's. */
export function idempotentWriteProblem(
  settings: Properties,
  acls: readonly Acl[] | "unknown",
): EngineProblem | undefined {
  const setting = (key: string): string => settings.get(key)?.value.trim() ?? "";
  if (setting("authorizer.class.name") === "") return undefined;
  if (acls === "unknown") return warning(`${NEEDS}. The ACLs could not be listed: check them with odradek acls list`);

  const superUsers = new Set(setting("super.users").split(/\s*;\s*/));
  const allowsWithoutAcls = setting("allow.everyone.if.no.acl.found").toLowerCase() === "true";
  const stopped = stoppedPrincipals(acls, allowsWithoutAcls).filter((principal) => !superUsers.has(principal));
  if (stopped.length === 0) return undefined;
  const names = stopped.map(printable).join(", ");
  return warning(`${NEEDS}. These principals may write, but lack it: ${names}. First grant it with ${GRANT}`);
}

function stoppedPrincipals(acls: readonly Acl[], allowsWithoutAcls: boolean): string[] {
  const index = new AclIndex();
  for (const { pattern, entries } of byPattern(acls)) index.set(pattern, entries);
  // The wildcards stand for the principals and hosts that no ACL names.
  const principals = new Set([ANY_PRINCIPAL, ...acls.map(({ principal }) => principal)]);
  const hosts = [...new Set([WILDCARD, ...acls.map(({ host }) => host)])];

  const wouldStop = (principal: string): boolean => {
    const may = (host: string, operation: Operation, type: ResourceType, name: string): boolean => {
      const allowed = index.allowed(principal, host, type, name);
      return allowed === undefined ? allowsWithoutAcls : (allowed & operationBit(operation)) !== 0;
    };
    const topics = index.samples(principal, "Topic");
    const refusedHosts = hosts.filter((host) => !may(host, "IdempotentWrite", "Cluster", CLUSTER_NAME));
    return refusedHosts.some((host) => topics.some((topic) => may(host, "Write", "Topic", topic)));
  };
  return [...principals].filter(wouldStop).toSorted();
}
