import type { ClusterAdmin } from "../kafka/client/admin/cluster-admin.ts";
import { ErrorCode } from "../kafka/protocol/error-codes.ts";
import { PROTECTED_CONFIG, PROTECTION_KEY } from "../kafka/protocol/extensions.ts";
import { isProtected } from "../kafka/config/protection.ts";
import { STANDBY_CONFIG } from "../kafka/marks/standby.ts";
import { describeTopicKeys, ownTopicConfigs } from "./retention/topic-configs.ts";

/**
 * What the brokers make of a topic's `odradek.protected`:
 * - enforced: all live brokers refuse to destroy the topic's records.
 * - ignored: they store it, but one does not enforce it, as in a cluster for tests.
 * - unsupported: one refuses it as an unknown config, as Apache Kafka does.
 * - unknown: this user may not describe the brokers' configs.
 */
export type ProtectionSupport = "enforced" | "ignored" | "unsupported" | "unknown";

export async function protectionSupport(cluster: ClusterAdmin): Promise<ProtectionSupport> {
  const results = await cluster.describeBrokers({ synonyms: false, keys: [PROTECTION_KEY] });
  if (results.some(({ code }) => code !== ErrorCode.NONE)) return "unknown";
  // Apache Kafka lists a key of its file that it does not know, but without the value.
  const values = results.map(({ entries }) => entries.find(({ name }) => name === PROTECTION_KEY)?.value ?? undefined);
  if (values.includes(undefined)) return "unsupported";
  return values.every((value) => value === "true") ? "enforced" : "ignored";
}

/** Those of the topics that the brokers protect, as far as this user can see. */
export async function protectedAmong(cluster: ClusterAdmin, names: readonly string[]): Promise<Set<string>> {
  const topics = names.map((name) => ({ name }));
  const results = await describeTopicKeys(cluster, topics, [PROTECTED_CONFIG, STANDBY_CONFIG]);
  const marked = results.filter(({ entries }) => isProtected(new Map(Object.entries(ownTopicConfigs(entries)))));
  if (marked.length === 0 || (await protectionSupport(cluster)) === "ignored") return new Set();
  return new Set(marked.map(({ resource }) => resource.name));
}
