import type { LogFields } from "../../../host/log.ts";
import { hidden, mentionsSecret } from "../../../lib/text/secrets.ts";
import { isSensitiveConfig } from "../../config/describe.ts";
import { logChange, type Changer } from "../../network/change-log.ts";
import type { ConfigEntity, EntityConfig } from "../../znodes/config.ts";
import type { ChangeObserver } from "../../znodes/operations.ts";

/** The log lines for changes of configs, users and quotas. */

const SUBJECTS: Readonly<Record<ConfigEntity["type"], { readonly message: string; readonly field: string }>> = {
  topics: { message: "Changed topic configs", field: "topic" },
  brokers: { message: "Changed broker configs", field: "broker" },
  groups: { message: "Changed group configs", field: "group" },
  users: { message: "Changed credentials or quotas", field: "user" },
  clients: { message: "Changed quotas", field: "clientId" },
  ips: { message: "Changed quotas", field: "ip" },
};

/** Undefined if nothing differs. Only the keys that differ are listed, and null stands for one that is not set. */
export function configChange(
  { type, name }: ConfigEntity,
  before: EntityConfig,
  after: EntityConfig,
): { readonly message: string; readonly fields: LogFields } | undefined {
  const keys = [...new Set([...before.keys(), ...after.keys()])].filter((key) => before.get(key) !== after.get(key));
  if (keys.length === 0) return undefined;
  const { message, field } = SUBJECTS[type];
  return { message, fields: { [field]: name, before: shown(type, keys, before), after: shown(type, keys, after) } };
}

export function configLogger(changer: Changer | undefined, entity: ConfigEntity): ChangeObserver {
  return (before, after) => {
    const change = configChange(entity, before, after);
    if (change !== undefined) logChange(changer, change.message, change.fields);
  };
}

function shown(type: ConfigEntity["type"], keys: readonly string[], config: EntityConfig): LogFields {
  return Object.fromEntries(
    keys.map((key) => [key, config.has(key) && isSecret(type, key) ? hidden : (config.get(key) ?? null)]),
  );
}

function isSecret(type: ConfigEntity["type"], key: string): boolean {
  if (type === "topics") return isSensitiveConfig("topic", key);
  if (type === "brokers") return isSensitiveConfig("broker", key);
  return type === "groups" ? mentionsSecret(key) : !/_(rate|percentage)$/.test(key);
}
