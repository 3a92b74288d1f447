import { isDeepStrictEqual } from "node:util";
import type { BrokerConfig } from "../../config/broker-config.ts";
import type { LogManager } from "../../log/manager/log-manager.ts";
import { defaultEntity } from "../../znodes/names.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";
import type { BrokerSettings } from "./broker-settings.ts";
import type { ConfigWatcherOptions } from "./config-watcher.ts";
import type { EntityConfigs } from "./entity-configs.ts";
import type { TopicConfigs } from "./topic-configs.ts";
import type { OutsideChanges } from "../changes/outside-changes.ts";

export interface SettingChangesOptions {
  readonly settings: BrokerSettings;
  readonly topicConfigs: TopicConfigs;
  readonly entities: readonly EntityConfigs[];
  readonly logs: Pick<LogManager, "reconfigure">;
  readonly zookeeper: ZooKeeperSession;
  readonly outside?: OutsideChanges;
  /** Called when unclean leader election is enabled for one topic, or by default if `topic` is undefined. */
  uncleanElection(topic: string | undefined): void;
  /** Called when the time is lowered, because the operator may be waiting for the memory. */
  expireProducers(): void;
  expireTransactionalIds(): void;
}

/**
 * Applies config changes to the components that cache configs; all others read them on each use.
 * Source: kafka/server/ConfigHandler.scala, DynamicBrokerConfig.scala (DynamicLogConfig).
 */
export function settingChanges(options: SettingChangesOptions): Pick<ConfigWatcherOptions, "onChange" | "reload"> {
  const { settings, topicConfigs, entities, logs, zookeeper } = options;
  const afterBrokers = (before: BrokerConfig): void => {
    const { config } = settings;
    if (!isDeepStrictEqual(config.topicDefaults, before.topicDefaults)) {
      topicConfigs.refresh();
      logs.reconfigure();
    }
    if (config.uncleanLeaderElectionEnable && !before.uncleanLeaderElectionEnable) options.uncleanElection(undefined);
    if (config.producerIdExpirationMs < before.producerIdExpirationMs) options.expireProducers();
    if (config.transactionalIdExpirationMs < before.transactionalIdExpirationMs) options.expireTransactionalIds();
  };
  return {
    onChange: (entity, config, origin) => {
      const { type, name } = entity;
      if (type === "topics") {
        options.outside?.configChanged(entity, topicConfigs.overridesOf(name), config, origin);
        topicConfigs.set(name, config);
        logs.reconfigure(name);
        if (config.get("unclean.leader.election.enable")?.trim().toLowerCase() === "true")
          options.uncleanElection(name);
      } else if (type === "brokers") {
        const before = settings.config;
        // The controller does not keep the configs of other brokers, so the line lists all that are set.
        const former = name === defaultEntity ? settings.layers.clusterDefault : new Map<string, string>();
        options.outside?.configChanged(entity, former, config, origin);
        settings.apply(name, config);
        afterBrokers(before);
      } else {
        const cache = entities.find((configs) => configs.type === type);
        options.outside?.configChanged(entity, cache?.get(name) ?? new Map(), config, origin);
        cache?.set(name, config);
      }
    },
    reload: async () => {
      const before = settings.config;
      await settings.load(zookeeper);
      await topicConfigs.loadAll(zookeeper);
      logs.reconfigure();
      afterBrokers(before);
      for (const configs of entities) await configs.load(zookeeper);
    },
  };
}
