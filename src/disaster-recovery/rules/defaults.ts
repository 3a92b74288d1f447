import type { Configs } from "../backup/topic-configs.ts";
import { isDeletionLimit, topicKeys } from "../../kafka/config/topic-config.ts";

/** How the brokers' configs relate to those of topics, and which of them a cluster can take from a backup. */

const TOPIC_KEYS: ReadonlyMap<string, string> = new Map(
  Object.entries(topicKeys).flatMap(([key, { brokerKey }]) =>
    brokerKey === undefined ? [] : [[brokerKey, key] as const],
  ),
);
/** They name the source's listeners, addresses or classes, or would turn the restored batches into an old format. */
const NEVER_RESTORED =
  /^(listener\.name\.|max\.connections\.per\.ip|metric\.reporters$|log\.message\.format\.version$)/;

/** The defaults that these broker configs give to topics. */
export function asTopicConfigs(brokerConfigs: Configs): Configs {
  const entries = Object.entries(brokerConfigs).flatMap(([brokerKey, value]) => {
    const key = TOPIC_KEYS.get(brokerKey);
    return key === undefined ? [] : [[key, value] as const];
  });
  return Object.fromEntries(entries);
}

/** Whether a topic config's `value` may delete records that the `present` one keeps. */
export function mayDeleteMore(key: string, value: string, present: string | undefined): boolean {
  if (key === "cleanup.policy") return value.split(",").some((policy) => present?.includes(policy.trim()) !== true);
  if (!isDeletionLimit(key)) return false;
  const limitOf = (text: string): number => (Number(text) < 0 ? Infinity : Number(text));
  return present === undefined || limitOf(value) < limitOf(present);
}

/** The same for a broker config, in a cluster whose topics have these `defaults`. */
export function defaultMayDeleteMore(brokerKey: string, value: string, defaults: Configs): boolean {
  const key = TOPIC_KEYS.get(brokerKey);
  return key !== undefined && mayDeleteMore(key, value, defaults[key]);
}

/** Whether a cluster can have this default at all. */
export function fitsCluster(
  { refusedDefaults, replicasMax }: { readonly refusedDefaults: readonly string[]; readonly replicasMax: number },
  key: string,
  value: string | undefined,
): boolean {
  if (NEVER_RESTORED.test(key) || refusedDefaults.includes(key)) return false;
  return key !== "min.insync.replicas" || Number(value) <= replicasMax;
}

export function configsText(configs: Configs): string {
  return Object.entries(configs)
    .map(([key, value]) => `${key}=${value}`)
    .join(", ");
}
