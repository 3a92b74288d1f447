import { badZnode, decodeJson, encodeJson } from "./json.ts";
import { configEntityTypes, type ConfigEntityType } from "./paths.ts";
import { PROTECTED_CONFIG } from "../protocol/extensions.ts";

/** An entity's config overrides, keyed by Kafka's config names: the data of /config/<type>/<name>. */
export type EntityConfig = ReadonlyMap<string, string>;

/**
 * A topic's protection is stored beside its configs, because Apache Kafka refuses to alter a topic that has a config which
 * it does not know. Source: ZkData.scala, ConfigEntityZNode.
 */
export function encodeConfig(config: EntityConfig): Buffer {
  const { [PROTECTED_CONFIG]: protection, ...others } = Object.fromEntries(config);
  return encodeJson({
    version: 1,
    config: others,
    ...(protection !== undefined && { [PROTECTED_CONFIG]: protection }),
  });
}

/** No data means no overrides. Throws ERR_ZNODE. */
export function decodeConfig(path: string, data: Buffer | null): EntityConfig {
  if (data === null || data.length === 0) return new Map();
  const json = decodeJson(path, data);
  if (!json.has("config")) return new Map();
  const config = json.object("config");
  const values = new Map(config.keys().map((key) => [key, config.text(key)]));
  return json.has(PROTECTED_CONFIG) ? values.set(PROTECTED_CONFIG, json.text(PROTECTED_CONFIG)) : values;
}

/**
 * An entity with a config. `name` is sanitised. A user's client has type `users` and name `<user>/clients/<client>`.
 */
export interface ConfigEntity {
  readonly type: ConfigEntityType;
  readonly name: string;
}

/**
 * The data of a new /config/changes/config_change_NNNNNNNNNN. `isLogged` says that a broker has logged who made the change.
 * Source: ZkData.scala, ConfigEntityChangeNotificationSequenceZNode.
 */
export function encodeConfigChange(entity: ConfigEntity, isLogged = false): Buffer {
  const path = `${entity.type}/${entity.name}`;
  const head = { version: 2, ...(isLogged && { logged: true }) };
  // Kafka 2.7.1 logs an error for a type that it does not know. This way it only reads the default client again.
  if (entity.type === "ips") return encodeJson({ ...head, entity_path: "clients/<default>", ip_entity_path: path });
  if (entity.type === "groups")
    return encodeJson({ ...head, entity_path: "clients/<default>", group_entity_path: path });
  return encodeJson({ ...head, entity_path: path });
}

export function isLoggedChange(path: string, data: Buffer | null): boolean {
  return decodeJson(path, data).has("logged");
}

/** Version 2, and version 1 for topics and clients. Throws ERR_ZNODE. Source: DynamicConfigManager.scala. */
export function decodeConfigChange(path: string, data: Buffer | null): ConfigEntity {
  const json = decodeJson(path, data);
  const version = json.int("version");
  if (version === 1) {
    const type = json.text("entity_type");
    if (type !== "topics" && type !== "clients") throw json.bad("entity_type", "topics or clients");
    return { type, name: json.text("entity_name") };
  }
  if (version !== 2) throw badZnode(path, `unknown change notification version ${version}`);
  const entityPath = json.text(["ip_entity_path", "group_entity_path"].find((key) => json.has(key)) ?? "entity_path");
  const slash = entityPath.indexOf("/");
  const type = configEntityTypes.find((known) => known === entityPath.slice(0, Math.max(slash, 0)));
  if (type === undefined || slash + 1 === entityPath.length)
    throw json.bad("entity_path", `one of ${configEntityTypes.join(", ")}, a slash and a name`);
  return { type, name: entityPath.slice(slash + 1) };
}
