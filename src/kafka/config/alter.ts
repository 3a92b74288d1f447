import { STANDBY_CONFIG } from "../marks/standby.ts";
import { STRING_BYTES_MAX } from "../protocol/request-limits.ts";
import { refusalOf, type ConfigKey } from "../../lib/config/key.ts";
import { repeated } from "../../lib/repeated.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import type { BrokerConfig } from "./broker-config.ts";
import { isLaterApiVersion } from "./api-version.ts";
import { brokerKeys } from "./broker-keys.ts";
import { groupConfigProblem, groupKeysOf } from "./group-config.ts";
import { validateDynamic, type BrokerLayers, type DynamicScope } from "./dynamic.ts";
import { isTopicKey, topicKeys } from "./topic-config.ts";
import { PROTECTED_CONFIG } from "../protocol/extensions.ts";

/** One entry of CreateTopics or AlterConfigs. */
export interface NamedValue {
  readonly name: string;
  readonly value: string | null;
}

/** One entry of IncrementalAlterConfigs. */
export interface RequestedConfigChange extends NamedValue {
  readonly configOperation: number;
}

/** AlterConfigOp.OpType */
export const ConfigOperation = { set: 0, delete: 1, append: 2, subtract: 3 } as const;

/** Either the complete new content of the resource's znode, or an error for the client. */
export type AlterOutcome =
  | { readonly kind: "settings"; readonly settings: ReadonlyMap<string, string> }
  | { readonly kind: "refused"; readonly code: ErrorCode; readonly message: string };

/** Validates the configs of a new topic (kafka/zk/AdminZkClient.scala, validateTopicCreate). */
export function createTopicConfigs(entries: readonly NamedValue[]): AlterOutcome {
  return withValues(entries, (settings) => checkTopic(settings, ErrorCode.INVALID_CONFIG));
}

/** AlterConfigs replaces all of the topic's configs. But a client that does not know of ours must not remove them. */
export function alterTopicConfigs(entries: readonly NamedValue[], current?: ReadonlyMap<string, string>): AlterOutcome {
  const ours = [...(current ?? [])].filter(([key]) => key === STANDBY_CONFIG || key === PROTECTED_CONFIG);
  return withValues(entries, (settings) => checkTopic(new Map([...ours, ...settings]), ErrorCode.INVALID_REQUEST));
}

/** IncrementalAlterConfigs changes some of the topic's configs and keeps the others. */
export function changeTopicConfigs(
  current: ReadonlyMap<string, string>,
  changes: readonly RequestedConfigChange[],
): AlterOutcome {
  return withChanges(current, changes, topicKeys, (settings) =>
    checkTopic(settings, ErrorCode.INVALID_REQUEST, current),
  );
}

export const MARK_REFUSAL = `setting or removing ${STANDBY_CONFIG} needs ClusterAction on the cluster`;

/** The empty value is the default, and marks nothing. */
export function changesStandbyMark(current: ReadonlyMap<string, string>, next: ReadonlyMap<string, string>): boolean {
  return (current.get(STANDBY_CONFIG) ?? "") !== (next.get(STANDBY_CONFIG) ?? "");
}

export interface BrokerTarget {
  readonly scope: DynamicScope;
  readonly layers: BrokerLayers;
  readonly config: BrokerConfig;
}

/** AlterConfigs for a broker or the cluster-wide default. The caller checks that the request is for this broker. */
export function alterBrokerConfigs(entries: readonly NamedValue[], target: BrokerTarget): AlterOutcome {
  return withValues(entries, (settings) => checkBroker(settings, target));
}

/** IncrementalAlterConfigs for a broker or the cluster-wide default. */
export function changeBrokerConfigs(changes: readonly RequestedConfigChange[], target: BrokerTarget): AlterOutcome {
  const current = target.scope === "broker" ? target.layers.perBroker : target.layers.clusterDefault;
  return withChanges(current, changes, brokerKeys, (settings) => checkBroker(settings, target));
}

export function alterGroupConfigs(entries: readonly NamedValue[], broker: BrokerConfig): AlterOutcome {
  return withValues(entries, (settings) => checkGroup(settings, broker));
}

export function changeGroupConfigs(
  current: ReadonlyMap<string, string>,
  changes: readonly RequestedConfigChange[],
  broker: BrokerConfig,
): AlterOutcome {
  return withChanges(current, changes, groupKeysOf(broker), (settings) => checkGroup(settings, broker));
}

function checkGroup(settings: ReadonlyMap<string, string>, broker: BrokerConfig): AlterOutcome {
  const problem = groupConfigProblem(broker, settings);
  return problem === undefined ? { kind: "settings", settings } : refused(ErrorCode.INVALID_CONFIG, problem);
}

function refused(code: ErrorCode, message: string): AlterOutcome {
  return { kind: "refused", code, message };
}

type Check = (settings: ReadonlyMap<string, string>) => AlterOutcome;

function withValues(entries: readonly NamedValue[], check: Check): AlterOutcome {
  const settings = new Map<string, string>();
  for (const { name, value } of entries) {
    if (value === null) return refused(ErrorCode.INVALID_REQUEST, `${name} has no value`);
    settings.set(name, value);
  }
  return check(settings);
}

function withChanges(
  current: ReadonlyMap<string, string>,
  changes: readonly RequestedConfigChange[],
  table: Readonly<Record<string, ConfigKey<unknown>>>,
  check: Check,
): AlterOutcome {
  const twice = repeated(changes.map((change) => change.name));
  if (twice.size > 0) return refused(ErrorCode.INVALID_REQUEST, `duplicate config keys: ${[...twice].join(", ")}`);
  const settings = new Map(current);
  for (const { name, value, configOperation } of changes) {
    if (configOperation === ConfigOperation.delete) {
      settings.delete(name);
      continue;
    }
    if (value === null) return refused(ErrorCode.INVALID_REQUEST, `${name} has no value`);
    if (configOperation === ConfigOperation.set) {
      settings.set(name, value);
      continue;
    }
    const spec = Object.hasOwn(table, name) ? table[name] : undefined;
    if (spec === undefined) return refused(ErrorCode.INVALID_CONFIG, `unknown config ${name}`);
    if (spec.type !== "list")
      return refused(ErrorCode.INVALID_REQUEST, `${name} is not a list, so it does not support APPEND or SUBTRACT`);
    const before = items(settings.get(name) ?? spec.default?.text ?? "");
    const given = items(value);
    if (configOperation === ConfigOperation.append) settings.set(name, [...before, ...given].join(","));
    else if (configOperation === ConfigOperation.subtract) settings.set(name, without(before, given).join(","));
    else return refused(ErrorCode.INVALID_REQUEST, `unknown operation ${configOperation} on ${name}`);
    // DescribeConfigs could not return it.
    if (configOperation === ConfigOperation.append && Buffer.byteLength(settings.get(name) ?? "") > STRING_BYTES_MAX)
      return refused(ErrorCode.INVALID_CONFIG, `${name} would be longer than ${STRING_BYTES_MAX} bytes`);
  }
  return check(settings);
}

function items(text: string): string[] {
  return text === "" ? [] : text.split(",");
}

/** Each item of `taken` removes one equal item from the list. */
function without(list: readonly string[], taken: readonly string[]): string[] {
  const left = new Map<string, number>();
  for (const item of taken) left.set(item, (left.get(item) ?? 0) + 1);
  return list.filter((item) => {
    const count = left.get(item) ?? 0;
    if (count > 0) left.set(item, count - 1);
    return count === 0;
  });
}

/** `badValue` is the error code for an invalid value, which differs between APIs. */
function checkTopic(
  settings: ReadonlyMap<string, string>,
  badValue: ErrorCode,
  current?: ReadonlyMap<string, string>,
): AlterOutcome {
  const unknown = [...settings.keys()].find((name) => !isTopicKey(name));
  if (unknown !== undefined) return refused(ErrorCode.INVALID_CONFIG, `unknown topic config ${unknown}`);
  for (const [name, text] of settings) {
    if (!isTopicKey(name)) continue;
    // It may stay, but not be set: Apache Kafka 2.7.1 would not start with it.
    if (name === "message.format.version" && text === current?.get(name) && isLaterApiVersion(text)) continue;
    const key = topicKeys[name];
    if (key.parse(text) === undefined) return refused(badValue, `${name}=${text}: expected ${key.allowed}`);
    const refusal = refusalOf(key, text);
    if (refusal !== undefined) return refused(ErrorCode.INVALID_CONFIG, `${name}=${text}: ${refusal}`);
  }
  const [least, most] = [lag(settings, "min.compaction.lag.ms"), lag(settings, "max.compaction.lag.ms")];
  if (least > most)
    return refused(ErrorCode.INVALID_CONFIG, `min.compaction.lag.ms=${least} is above max.compaction.lag.ms=${most}`);
  return { kind: "settings", settings };
}

function lag(settings: ReadonlyMap<string, string>, name: "min.compaction.lag.ms" | "max.compaction.lag.ms"): bigint {
  return BigInt(topicKeys[name].parse(settings.get(name) ?? "")?.text ?? topicKeys[name].default?.text ?? 0);
}

function checkBroker(settings: ReadonlyMap<string, string>, target: BrokerTarget): AlterOutcome {
  const problem = validateDynamic(settings, target.scope, target.layers, target.config);
  return problem === undefined ? { kind: "settings", settings } : refused(ErrorCode.INVALID_REQUEST, problem);
}
