import { placeOf, quoteProperty, type Property } from "../../../lib/java/properties.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { error, warning, type EngineProblem } from "../engine/problem.ts";
import type { StoredSettings } from "../engine/problems.ts";
import { isOlderLine } from "./versions.ts";

/** Apache ignores a setting that it has dropped, without a word. Source: the ConfigDefs of Kafka 3.9.2 and 4.4.0. */

interface Removal {
  readonly keys: RegExp;
  readonly since: string;
  readonly advice?: string;
  /** Whether ignoring it would take a protection away. */
  readonly stops?: boolean;
}

const REMOVALS: readonly Removal[] = [
  {
    keys: /^(?:host\.name|advertised\.(?:host\.name|port))$/,
    since: "3.0",
    advice: "use listeners and advertised.listeners",
  },
  { keys: /^quota\.(?:producer|consumer)\.default$/, since: "3.0", advice: "use odradek quotas" },
  {
    keys: /^(?:log\.)?message\.timestamp\.difference\.max\.ms$/,
    since: "4.0",
    advice: "replace it with the two that have before and after in place of difference",
    stops: true,
  },
  {
    keys: /^delegation\.token\.master\.key$/,
    since: "4.0",
    advice: "rename it to delegation.token.secret.key",
    stops: true,
  },
  { keys: /^(?:log\.)?message\.(?:format\.version|downconversion\.enable)$/, since: "4.0" },
  {
    keys: /^(?:zookeeper|password\.encoder)\.|^controlled\.shutdown\.(?:max\.retries|retry\.backoff\.ms)$/,
    since: "4.0",
  },
  {
    keys: /^(?:inter\.broker\.protocol\.version|broker\.id\.generation\.enable|reserved\.broker\.max\.id)$/,
    since: "4.0",
  },
  {
    keys: /^(?:offsets\.commit\.required\.acks|leader\.imbalance\.per\.broker\.percentage|auto\.include\.jmx\.reporter)$/,
    since: "4.0",
  },
];

/** Names what this version of Apache Kafka no longer reads, in the cluster file and in the stored configs. */
export function removedSettings(
  spec: ClusterSpec,
  version: string,
  stored: StoredSettings | undefined,
): EngineProblem[] {
  const kept = (origin: string, config: Readonly<Record<string, string>>): Property[] =>
    Object.entries(config).map(([key, value]) => ({ key, value, origin, line: undefined }));
  const properties = [
    ...new Set(spec.nodes.flatMap(({ settings }) => [...settings.values()])),
    ...(stored?.topics ?? []).flatMap(({ name, config }) => kept(`topic ${name}`, config)),
    ...[...(stored?.brokers ?? [])].flatMap(([id, config]) => kept(`dynamic config of broker ${id}`, config)),
  ];
  const problems = properties.flatMap((property) => {
    const removal = REMOVALS.find(({ keys, since }) => keys.test(property.key) && !isOlderLine(version, since));
    if (removal === undefined) return [];
    const { since, advice = "remove it", stops } = removal;
    const where = `${placeOf(property)}: ${quoteProperty(property)}`;
    return (stops ? error : warning)(`${where}: Apache Kafka ignores this from ${since} on: ${advice}`);
  });
  const usesLog4j1 = Object.values(spec.environment).some((variables) =>
    variables.get("KAFKA_LOG4J_OPTS")?.includes("-Dlog4j.configuration="),
  );
  if (usesLog4j1 && !isOlderLine(version, "4.0"))
    problems.push(
      warning(
        `${spec.file}: KAFKA_LOG4J_OPTS: Kafka 4 logs with Log4j 2: name a file of its format with -Dlog4j2.configurationFile`,
      ),
    );
  return problems;
}
