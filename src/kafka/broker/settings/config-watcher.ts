import type { Timer } from "../../../host/clock.ts";
import type { Host } from "../../../host/host.ts";
import type { Logger } from "../../../host/log.ts";
import { Sleeper } from "../../../host/wait.ts";
import { isOperational, toError } from "../../../lib/error.ts";
import type { TaskGroup } from "../../../lib/async/task-group.ts";
import { ZNODES_AT_ONCE } from "../../znodes/batches.ts";
import {
  ConfigChangeReader,
  watchConfigs,
  type ChangeOrigin,
  type ConfigChangesRead,
} from "../../znodes/config-changes.ts";
import type { ConfigEntity, EntityConfig } from "../../znodes/config.ts";
import { paths } from "../../znodes/paths.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";

/** The backoff after a failed read from ZooKeeper. */
const RETRY_MS = 1000;

export interface ConfigWatcherOptions {
  readonly host: Pick<Host, "clock" | "timers">;
  readonly log: Logger;
  readonly zookeeper: ZooKeeperSession;
  readonly tasks: TaskGroup;
  /** Called with the entity's current config. */
  onChange(entity: ConfigEntity, config: EntityConfig, origin: ChangeOrigin): void;
  /** Called when notifications may have been missed. Must read all configs again. */
  reload(): Promise<void>;
}

/**
 * Watches /config/changes for config change notifications. A broker whose session expired may have been away for longer
 * than notifications are kept, so it reloads all configs; Apache Kafka would miss those changes.
 * Source: ZkNodeChangeNotificationListener.scala, DynamicConfigManager.scala.
 */
export class ConfigWatcher {
  readonly #options: ConfigWatcherOptions;
  readonly #reader = new ConfigChangeReader();
  readonly #sleeper: Sleeper;
  /** By path. */
  readonly #followed = new Map<string, ConfigEntity>();
  /** The followed entities that have no watch. */
  readonly #unwatched = new Set<ConfigEntity>();
  #unlisten: (() => void) | undefined;
  #retry: Timer | undefined;
  #busy = false;
  #wanted: "nothing" | "changes" | "everything" = "nothing";
  #closed = false;

  constructor(options: ConfigWatcherOptions) {
    this.#options = options;
    this.#sleeper = new Sleeper(options.host.timers);
  }

  /** All configs must have been loaded within the last few minutes, while notifications are still kept. */
  start(): void {
    this.#unlisten = this.#options.zookeeper.listen({
      watch: ({ kind, path }) => {
        if (path === paths.configChanges && kind === "childrenChanged") this.#scheduleRead("changes");
        const entity = this.#followed.get(path);
        if (entity !== undefined) this.#watch(entity);
      },
      sessionExpired: () => undefined,
      sessionStarted: () => this.#scheduleRead("everything"),
    });
    this.#scheduleRead("changes");
  }

  /** Also applies the changes of this entity that come without a notification, as when its znode is deleted by hand. */
  follow(entity: ConfigEntity): void {
    const path = paths.config(entity.type, entity.name);
    if (this.#followed.has(path)) return;
    this.#followed.set(path, entity);
    this.#watch(entity);
  }

  close(): void {
    this.#closed = true;
    this.#unlisten?.();
    this.#retry?.cancel();
    this.#sleeper.close();
  }

  #watch(entity: ConfigEntity): void {
    this.#unwatched.add(entity);
    if (this.#unlisten !== undefined) this.#scheduleRead("changes");
  }

  #scheduleRead(what: "changes" | "everything"): void {
    if (this.#wanted !== "everything") this.#wanted = what;
    if (this.#busy) return;
    this.#busy = true;
    this.#options.tasks.run(() => this.#run());
  }

  async #run(): Promise<void> {
    try {
      while (this.#wanted !== "nothing" && !this.#closed) {
        const wanted = this.#wanted;
        this.#wanted = "nothing";
        await this.#read(wanted);
        if (this.#reader.restMs > 0) await this.#sleeper.sleep(this.#reader.restMs);
      }
    } finally {
      this.#busy = false;
    }
  }

  async #read(wanted: "changes" | "everything"): Promise<void> {
    const { host, log, zookeeper } = this.#options;
    try {
      const apply = ({ changes, errors, outside }: ConfigChangesRead): void => {
        for (const error of errors) log.error("Failed to read a config change notification", { error });
        if (wanted !== "changes") return;
        for (const { entity, config } of changes)
          this.#options.onChange(
            entity,
            config,
            outside?.has(`${entity.type}/${entity.name}`) === true ? "outside" : "broker",
          );
      };
      apply(await zookeeper.run(this.#reader.read(host.clock.monotonicMs())));
      while (this.#reader.hasMore && !this.#closed)
        apply(await zookeeper.run(this.#reader.readMore(host.clock.monotonicMs())));
      if (wanted === "everything") {
        await this.#options.reload();
        for (const entity of this.#followed.values()) this.#unwatched.add(entity);
      }
      await this.#readUnwatched();
    } catch (thrown) {
      if (!isOperational(thrown)) throw thrown;
      if (this.#closed) return;
      log.warn("Failed to read config changes; retrying", { error: toError(thrown) });
      this.#retry?.cancel();
      this.#retry = host.timers.after(RETRY_MS, () => this.#scheduleRead("everything"));
    }
  }

  async #readUnwatched(): Promise<void> {
    const { log, zookeeper } = this.#options;
    const entities = [...this.#unwatched];
    this.#unwatched.clear();
    while (entities.length > 0 && !this.#closed) {
      const { changes, errors } = await zookeeper.run(watchConfigs(entities.splice(0, ZNODES_AT_ONCE)));
      for (const error of errors) log.error("Failed to read a user's or client's config; ignoring it", { error });
      for (const { entity, config } of changes) this.#options.onChange(entity, config, "unannounced");
    }
  }
}
