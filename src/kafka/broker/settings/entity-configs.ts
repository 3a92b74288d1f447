import type { Logger } from "../../../host/log.ts";
import type { EntityConfig } from "../../znodes/config.ts";
import { readAllConfigs } from "../../znodes/entity-configs.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";

/**
 * This broker's copy of /config/users, /config/clients, /config/ips or /config/groups, which the config watcher keeps up to date. Names
 * are sanitised; a user's client is `<user>/clients/<client>`.
 */
export class EntityConfigs {
  readonly type: "users" | "clients" | "ips" | "groups";
  readonly #log: Logger;
  readonly #configs = new Map<string, EntityConfig>();
  /** A deleted user leaves an empty znode. */
  readonly #deletedUsers = new Set<string>();
  readonly #listeners: ((name: string, config: EntityConfig) => void)[] = [];

  constructor(type: EntityConfigs["type"], log: Logger) {
    this.type = type;
    this.#log = log;
  }

  get(name: string): EntityConfig | undefined {
    return this.#configs.get(name);
  }

  /** Also true for a user that has been deleted. */
  knows(name: string): boolean {
    return this.#configs.has(name) || this.#deletedUsers.has(name);
  }

  get names(): Iterable<string> {
    return this.#configs.keys();
  }

  /** Calls `listener` for every entity now, and after each change. A removed entity has an empty config. */
  watch(listener: (name: string, config: EntityConfig) => void): void {
    this.#listeners.push(listener);
    for (const [name, config] of this.#configs) listener(name, config);
  }

  set(name: string, config: EntityConfig): void {
    if (config.size === 0 && this.type === "users") this.#deletedUsers.add(name);
    if (config.size === 0) this.#configs.delete(name);
    else this.#configs.set(name, config);
    for (const listener of this.#listeners) listener(name, config);
  }

  /** Replaces all configs. A malformed znode changes nothing, because it does not show that its user was deleted. */
  async load(zookeeper: ZooKeeperSession): Promise<void> {
    const { configs, malformed, errors } = await zookeeper.run(readAllConfigs(this.type));
    for (const error of errors) this.#log.error("Failed to read a user's or client's config; ignoring it", { error });
    for (const name of this.#configs.keys()) if (!configs.has(name) && !malformed.has(name)) this.set(name, new Map());
    for (const [name, config] of configs) this.set(name, config);
  }
}
