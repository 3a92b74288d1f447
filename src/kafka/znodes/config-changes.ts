import { must } from "../../lib/assert.ts";
import { toError } from "../../lib/error.ts";
import { decodeConfig, decodeConfigChange, isLoggedChange, type ConfigEntity, type EntityConfig } from "./config.ts";
import { paths } from "./paths.ts";
import { listUnknown, removeExpired, restMsAfter } from "./change-listing.ts";
import { ZNODES_AT_ONCE } from "./batches.ts";
import { sendAfterSync, sendAll, exists, expectCode, getData, ZkCode, type Step } from "./requests.ts";

export interface EntityConfigChange {
  readonly entity: ConfigEntity;
  readonly config: EntityConfig;
}

/** Who has notified the brokers of a change: one of them, which has logged it, another ZooKeeper client, or nobody yet. */
export type ChangeOrigin = "broker" | "outside" | "unannounced";

export interface ConfigChangesRead {
  /** The entities, as `type/name`, of which a notification was not a broker's. */
  readonly outside?: ReadonlySet<string>;
  readonly changes: readonly EntityConfigChange[];
  /** Errors for notifications or configs that could not be read and were skipped. */
  readonly errors: readonly Error[];
}

/**
 * Follows /config/changes for one broker. Each `read` returns the changes announced since the previous one, in order,
 * with each entity's current config. The first call returns all existing notifications, because a change may occur
 * between loading the configs at startup and setting the first watch. `read` sets the child watch; call it again when
 * the watch fires and after a new session starts. Of a long series it returns only the first, and `readMore` the next.
 * Source: ZkNodeChangeNotificationListener.scala, DynamicConfigManager.scala.
 */
export class ConfigChangeReader {
  #last = -1;
  /**
   * When each notification was read, by name. Reading them again would slow down a long series of changes. That time
   * counts for the expiry, because this broker's clock may be ahead of ZooKeeper's.
   */
  readonly #readMs = new Map<string, number>();
  /** The notifications of the last listing that have not been read. */
  #unread: string[] = [];

  get hasMore(): boolean {
    return this.#unread.length > 0;
  }

  /** How long to wait before the next `read`. */
  get restMs(): number {
    return restMsAfter(this.#readMs.size);
  }

  *read(nowMs: number): Step<ConfigChangesRead> {
    const unknown = yield* listUnknown(paths.configChanges, this.#readMs);
    this.#unread = unknown.filter((name) => /^config_change_\d+$/.test(name));
    return yield* this.readMore(nowMs);
  }

  *readMore(nowMs: number): Step<ConfigChangesRead> {
    const names = this.#unread.splice(0, ZNODES_AT_ONCE);
    const reads = names.map((name) => getData(`${paths.configChanges}/${name}`));
    const replies = yield* sendAll(reads);
    const entities = new Map<string, ConfigEntity>();
    const outside = new Set<string>();
    const errors: Error[] = [];
    for (const [index, reply] of replies.entries()) {
      const request = must(reads[index], "request");
      if (expectCode(request, reply, ZkCode.NO_NODE).code === ZkCode.NO_NODE) continue;
      const name = must(names[index], "name");
      const path = `${paths.configChanges}/${name}`;
      this.#readMs.set(name, nowMs);
      const sequence = Number(name.slice("config_change_".length));
      if (sequence <= this.#last) continue;
      this.#last = sequence;
      try {
        const entity = decodeConfigChange(path, reply.data);
        entities.set(`${entity.type}/${entity.name}`, entity);
        if (!isLoggedChange(path, reply.data)) outside.add(`${entity.type}/${entity.name}`);
      } catch (error) {
        errors.push(toError(error));
      }
    }
    if (!this.hasMore) yield* removeExpired(paths.configChanges, this.#readMs, nowMs);
    return { changes: yield* readConfigs([...entities.values()], errors), errors, outside };
  }
}

/** Reads the entities' configs, and sets a watch on each one's znode, whether or not that exists. */
export function* watchConfigs(entities: readonly ConfigEntity[]): Step<ConfigChangesRead> {
  // In a new session, a member that lags might not have a znode yet.
  yield* sendAfterSync(entities.map((entity) => exists(paths.config(entity.type, entity.name), true)));
  const errors: Error[] = [];
  return { changes: yield* readConfigs(entities, errors), errors };
}

function* readConfigs(entities: readonly ConfigEntity[], errors: Error[]): Step<EntityConfigChange[]> {
  const reads = entities.map((entity) => getData(paths.config(entity.type, entity.name)));
  const changes: EntityConfigChange[] = [];
  for (const [index, reply] of (yield* sendAll(reads)).entries()) {
    const entity = must(entities[index], "entity");
    try {
      expectCode(must(reads[index], "request"), reply, ZkCode.NO_NODE);
      changes.push({ entity, config: decodeConfig(paths.config(entity.type, entity.name), reply.data) });
    } catch (error) {
      errors.push(toError(error));
    }
  }
  return changes;
}
