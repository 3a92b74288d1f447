import { throwIfFailed } from "../../admin/admin.ts";
import type { ConfigEdit, ConfigTarget } from "../../admin/configs.ts";
import type { Random } from "../../host/random.ts";
import { alterTopicConfigs } from "../../kafka/config/alter.ts";
import { readBrokerConfig } from "../../kafka/config/broker-config.ts";
import { acceptDynamic, isDynamicOnly } from "../../kafka/config/dynamic.ts";
import { encodePasswords } from "../../kafka/config/stored-passwords.ts";
import type { ConfigEntity, EntityConfig } from "../../kafka/znodes/config.ts";
import { defaultEntity } from "../../kafka/znodes/names.ts";
import { changeConfig, readConfig } from "../../kafka/znodes/operations.ts";
import { paths } from "../../kafka/znodes/paths.ts";
import { listChildren, type Step } from "../../kafka/znodes/requests.ts";
import { OperationalError, UsageError } from "../../lib/error.ts";
import type { AdminIo } from "../connection/admin-session.ts";

/** kafka-configs.sh on the znodes of topics and brokers, without a broker. Source: ConfigCommand.scala. */

const ENCODER_PREFIX = "password.encoder.";

export function* describeZnodes(target: ConfigTarget, { out }: AdminIo): Step<void> {
  const type = typeOf(target);
  const names = target.name === undefined ? yield* listChildren(`/config/${type}`) : [(yield* entityOf(target)).name];
  for (const name of names.toSorted()) {
    const shown = Array.from(yield* readConfig({ type, name }), ([key, value]) => `${key}=${value}`);
    out(`Configs for ${entityText({ type, name })} are ${shown.join(",")}`);
  }
}

export function* alterZnode(target: ConfigTarget, edit: ConfigEdit, { host, out }: AdminIo): Step<void> {
  const entity = yield* entityOf(target);
  requireSet(edit.unset, [...(yield* readConfig(entity)).keys()]);
  if (entity.type === "topics") yield* changeTopicZnode(entity.name, edit);
  else {
    const set = storedForBroker(entity, edit.set, host.random);
    yield* requireStopped(entity, [...set.keys()]);
    yield* changeConfig(entity, (current) => edited(current(), { set, unset: edit.unset }));
  }
  out(`Completed updating config for entity: ${entityText(entity)}.`);
}

export function changeTopicZnode(name: string, edit: ConfigEdit): Step<void> {
  return changeConfig({ type: "topics", name }, (current) => {
    const next = edited(current(), edit);
    const outcome = alterTopicConfigs(Array.from(next, ([key, value]) => ({ name: key, value })));
    if (outcome.kind === "refused") throwIfFailed(outcome);
    return next;
  });
}

export function requireSet(keys: readonly string[], present: readonly string[]): void {
  const missing = keys.filter((key) => !present.includes(key));
  if (missing.length > 0) throw new OperationalError("RESOURCE_NOT_FOUND", `Invalid config(s): ${missing.join(",")}`);
}

function edited(current: EntityConfig, { set, unset }: ConfigEdit): EntityConfig {
  return new Map([...current, ...set].filter(([key]) => !unset.includes(key)));
}

/** The password.encoder.* configs among `given` encrypt the passwords, and are not stored. */
function storedForBroker({ name }: ConfigEntity, given: EntityConfig, random: Random): EntityConfig {
  const settings = new Map([...given].filter(([key]) => !key.startsWith(ENCODER_PREFIX)));
  const { ignored } = acceptDynamic(settings, name === defaultEntity ? "cluster default" : "broker");
  if (ignored.length > 0) throw new OperationalError("INVALID_CONFIG", ignored.join("; "));
  const origin = "--add-config";
  const encoder = [...given, ["zookeeper.connect", "unused"] as const]
    .filter(([key]) => !settings.has(key))
    .map(([key, value]) => [key, { key, value, origin, line: undefined }] as const);
  const { config } = readBrokerConfig(new Map(encoder), origin);
  return encodePasswords(settings, config, random, `add the broker's password.encoder.secret to ${origin}`);
}

/** Only a broker can check that it is able to apply a config. Replication throttles need no check. */
function* requireStopped({ name }: ConfigEntity, keys: readonly string[]): Step<void> {
  const unchecked = keys.filter((key) => !isDynamicOnly(key));
  const running = (yield* listChildren(paths.brokerIds)).find((id) => name === defaultEntity || id === name);
  if (unchecked.length > 0 && running !== undefined)
    throw new UsageError(
      `broker ${running} is running, so ${unchecked.join(", ")} can't be set in ZooKeeper: use --bootstrap-server, ` +
        "and --command-config for the login",
    );
}

function typeOf({ type }: ConfigTarget): "topics" | "brokers" {
  if (type === "broker-logger") throw new UsageError("loggers are not in ZooKeeper: use --bootstrap-server");
  if (type === "group") throw new UsageError("group configs need a running broker: use --bootstrap-server");
  return type === "topic" ? "topics" : "brokers";
}

function* entityOf(target: ConfigTarget): Step<ConfigEntity> {
  const { name = "" } = target;
  if (typeOf(target) === "brokers")
    return { type: "brokers", name: name === "" ? defaultEntity : String(Number(name)) };
  if ((yield* listChildren(paths.topics)).includes(name)) return { type: "topics", name };
  throw new OperationalError("UNKNOWN_TOPIC_OR_PARTITION", `topic ${name} does not exist`);
}

function entityText({ type, name }: ConfigEntity): string {
  if (type === "topics") return `topic '${name}'`;
  return name === defaultEntity ? "default brokers" : `brokers '${name}'`;
}
