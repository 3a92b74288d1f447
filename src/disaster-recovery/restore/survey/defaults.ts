import { MIN_ISR } from "../../../kafka/config/replication-defaults.ts";
import type { Admin } from "../../../admin/admin.ts";
import { describeBroker, valuesFrom } from "../../backup/cluster-reads.ts";
import { POLICIES } from "../../rules/policies.ts";
import { orFailure } from "../../backup/save/attempts.ts";
import type { Configs } from "../../backup/topic-configs.ts";
import type { ConfigChange } from "../../../kafka/client/admin/cluster-admin.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import { changesBetween } from "../plan/configs.ts";
import type { TargetSurvey } from "../plan/survey.ts";
import { asTopicConfigs } from "../../rules/defaults.ts";
import { withKeys } from "../../rules/merge.ts";
import type { Selection } from "../select/selection.ts";

export const CLUSTER_DEFAULTS = { type: "broker", name: "" } as const;

type FoundDefaults = Pick<TargetSurvey, "defaults" | "dynamicDefaults" | "refusedDefaults">;

const UNKNOWN: FoundDefaults = { defaults: {}, dynamicDefaults: undefined, refusedDefaults: [] };

/** The first broker that responds stands for all. */
export async function surveyDefaults(
  admin: Admin,
  { way, clusterDefaults = {} }: Pick<Selection, "way" | "clusterDefaults">,
  brokers: readonly number[],
): Promise<FoundDefaults> {
  if (POLICIES[way].defaults === "none") return UNKNOWN;
  const shared = await orFailure(describeBroker(admin, ""));
  if (shared instanceof Error && !admin.client.isRetriable(shared)) return UNKNOWN;
  if (shared instanceof Error) throw shared;
  const dynamicDefaults = valuesFrom(shared, "DYNAMIC_DEFAULT_BROKER_CONFIG");
  const defaults = { ...(await readTopicDefaults(admin, brokers)), ...asTopicConfigs(dynamicDefaults) };

  const missing = changesBetween(
    {},
    withKeys(clusterDefaults, (key) => !(key in dynamicDefaults)),
  );
  const validate = async (changes: readonly ConfigChange[]): Promise<number> =>
    (await admin.cluster.alterConfigs(CLUSTER_DEFAULTS, changes, { validateOnly: true })).code;
  const code = missing.length === 0 ? ErrorCode.NONE : await validate(missing);
  if (code === ErrorCode.CLUSTER_AUTHORIZATION_FAILED) return { ...UNKNOWN, defaults };
  const accepted: ConfigChange[] = [];
  const refusedDefaults: string[] = [];
  for (const change of code === ErrorCode.NONE ? [] : missing)
    if ((await validate([...accepted, change])) === ErrorCode.NONE) accepted.push(change);
    else refusedDefaults.push(change.name);
  return { defaults, dynamicDefaults, refusedDefaults };
}

async function readTopicDefaults(admin: Admin, brokers: readonly number[]): Promise<Configs> {
  for (const id of brokers) {
    // A broker that has left meanwhile would cost the whole timeout.
    if (!(await admin.cluster.cluster()).brokers.some((broker) => broker.id === id)) continue;
    const entries = await orFailure(describeBroker(admin, String(id)));
    if (entries instanceof Error) continue;
    // Unless it is configured, the minimum suits each topic's replicas.
    const configs = valuesFrom(entries.filter(({ name, source }) => name !== MIN_ISR || source !== "DEFAULT_CONFIG"));
    const minutes = Number(configs["log.retention.minutes"] ?? 60 * Number(configs["log.retention.hours"]));
    const retention = Number.isNaN(minutes) ? {} : { "retention.ms": String(Math.max(-1, minutes * 60_000)) };
    return { ...retention, ...asTopicConfigs(configs) };
  }
  return {};
}
