import type {
  ClusterAdmin,
  ConfigResult,
  ConfigChange,
  ConfigResource,
  ConfigResourceType,
  DescribedConfig,
} from "../kafka/client/admin/cluster-admin.ts";
import { must } from "../lib/assert.ts";
import { OperationalError, UsageError } from "../lib/error.ts";
import { hideSecrets } from "../lib/text/secrets.ts";
import { throwIfFailed } from "./admin.ts";

/** The logic of the config commands. Source: core/…/admin/ConfigCommand.scala of Apache Kafka 2.7.1. */

export interface ConfigTarget {
  readonly type: ConfigResourceType;
  /** If undefined: all topics, all groups that have configs, or all brokers and the cluster-wide default. */
  readonly name?: string | undefined;
}

/** Topics are sorted by name; brokers by id, followed by the cluster-wide default. */
export async function describeConfigs(admin: ClusterAdmin, target: ConfigTarget): Promise<ConfigResult[]> {
  return await admin.describeConfigs(await resourcesOf(admin, target), { synonyms: true });
}

async function resourcesOf(admin: ClusterAdmin, { type, name }: ConfigTarget): Promise<ConfigResource[]> {
  if (name !== undefined) return [{ type, name }];
  if (type === "topic") return (await admin.topics({ internal: true })).map((topic) => ({ type, name: topic.name }));
  if (type === "group") return (await admin.configuredGroups()).map((group) => ({ type, name: group }));
  const { brokers } = await admin.cluster();
  return [...brokers.map(({ id }) => ({ type, name: String(id) })), { type, name: "" }];
}

/** Sorted by name. Rejects with the resource's error. */
export async function configsOf(admin: ClusterAdmin, resource: ConfigResource): Promise<DescribedConfig[]> {
  const result = must((await admin.describeConfigs([resource], { synonyms: false }))[0], "described configs");
  throwIfFailed(result);
  return result.entries.toSorted((a, b) => (a.name < b.name ? -1 : 1));
}

export interface ConfigEdit {
  readonly set: ReadonlyMap<string, string>;
  readonly unset: readonly string[];
}

/**
 * Applies all changes or none. Throws if a config to unset is not set on this resource, or if the broker rejects the
 * request.
 */
export async function alterConfigs(
  admin: ClusterAdmin,
  resource: ConfigResource,
  { set, unset }: ConfigEdit,
  options: { readonly validateOnly?: boolean } = {},
): Promise<void> {
  const entries = await configsOf(admin, resource);
  const loggers = resource.type === "broker-logger";
  const present = new Set(
    entries.filter(({ source }) => loggers || source === ownSource(resource)).map(({ name }) => name),
  );
  const missing = [...unset, ...(loggers ? set.keys() : [])].filter((name) => !present.has(name));
  if (missing.length > 0)
    throw new OperationalError(
      "INVALID_CONFIG",
      `Invalid ${loggers ? "broker logger" : "config"}(s): ${missing.join(",")}`,
    );
  const changes: ConfigChange[] = [
    ...[...set].map(([name, value]) => ({ kind: "set" as const, name, value })),
    ...unset.map((name) => ({ kind: "delete" as const, name })),
  ];
  throwIfFailed(await admin.alterConfigs(resource, changes, options));
}

/** The source of configs that are set on this resource itself, rather than inherited. */
export function ownSource({ type, name }: ConfigResource): DescribedConfig["source"] {
  if (type === "topic") return "DYNAMIC_TOPIC_CONFIG";
  if (type === "group") return "DYNAMIC_GROUP_CONFIG";
  return name === "" ? "DYNAMIC_DEFAULT_BROKER_CONFIG" : "DYNAMIC_BROKER_CONFIG";
}

/** Parses `k=v,k2=[a,b],k3=`. Brackets enclose a value that contains commas or equals signs. Throws ERR_USAGE. */
export function parseConfigs(text: string, option: string): Map<string, string> {
  const outside = "(?=[^\\]]*(?:\\[|$))";
  const pairs = text.replace(/,+$/, "").split(new RegExp(`,${outside}`));
  return new Map(
    pairs.map((pair, index) => {
      const [name = "", value, ...rest] = pair.split(new RegExp(`\\s*=\\s*${outside}`));
      if (value === undefined || rest.length > 0)
        throw new UsageError(
          `${option}: "${hideSecrets(pair, pairs.slice(0, index))}": ` +
            "expected name=value, with brackets around a value that contains commas or equals signs",
        );
      return [name.trim(), value.replaceAll(/[[\]]/g, "").trim()];
    }),
  );
}
