import type { Logger } from "../../../host/log.ts";
import type { Random } from "../../../host/random.ts";
import type { BrokerConfig } from "../../config/broker-config.ts";
import type { BrokerLayers } from "../../config/dynamic.ts";
import { effectiveMinIsr } from "../../config/replication-defaults.ts";
import type { Controller } from "../../controller/controller.ts";
import type { TransactionCoordinator } from "../../coordinators/transaction/transaction-coordinator.ts";
import type { LogManager } from "../../log/manager/log-manager.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";
import type { InSyncMin } from "../../replication/produce.ts";
import { BrokerSettings } from "../settings/broker-settings.ts";
import { ConfigWatcher } from "../settings/config-watcher.ts";
import { EntityConfigs } from "../settings/entity-configs.ts";
import { settingChanges } from "../settings/setting-changes.ts";
import { TopicConfigs } from "../settings/topic-configs.ts";
import type { StartupContext } from "./context.ts";

/** Reads the dynamic configs of all entities from ZooKeeper. The logs need those of brokers and topics to load. */
export async function loadConfigs(
  brokerId: number,
  fromFile: { readonly config: BrokerConfig; readonly layers: BrokerLayers },
  zookeeper: ZooKeeperSession,
  log: Logger,
  random: Random,
): Promise<
  Pick<StartupContext, "config" | "settings" | "topicConfigs" | "inSyncMin" | "users" | "groupConfigs" | "entities">
> {
  const settings = new BrokerSettings(brokerId, fromFile, log, random);
  await settings.load(zookeeper);
  const { config } = settings;
  const topicConfigs = new TopicConfigs(
    {
      topicDefaults: () => settings.config.topicDefaults,
      interBrokerProtocolVersion: config.interBrokerProtocolVersion,
    },
    log,
  );
  const inSyncMin: InSyncMin = ({ topic, replicationFactor }) =>
    effectiveMinIsr(topicConfigs.of(topic).minInsyncReplicas, replicationFactor);
  const users = new EntityConfigs("users", log);
  const entities = [users, new EntityConfigs("clients", log), new EntityConfigs("ips", log)];
  const groupConfigs = new EntityConfigs("groups", log);
  await Promise.all([
    topicConfigs.loadAll(zookeeper),
    ...[...entities, groupConfigs].map((configs) => configs.load(zookeeper)),
  ]);
  return { config, settings, topicConfigs, inSyncMin, users, groupConfigs, entities };
}

/** Creates the watcher that applies later config changes. The caller starts it. */
export function createConfigWatcher(
  context: StartupContext,
  logs: LogManager,
  controller: Controller,
  transactions: TransactionCoordinator,
): ConfigWatcher {
  const { host, log, zookeeper, settings, topicConfigs } = context;
  const watcher = new ConfigWatcher({
    host,
    log,
    zookeeper,
    tasks: context.zookeeperTasks,
    ...settingChanges({
      settings,
      topicConfigs,
      entities: [...context.entities, context.groupConfigs],
      logs,
      zookeeper,
      outside: context.outside,
      expireProducers: () => logs.maintenance.expireProducersSoon(),
      expireTransactionalIds: () => transactions.expireIds(),
      uncleanElection: (topic) => controller.enqueue({ kind: "uncleanElection", topic }),
    }),
  });
  context.sasl.scramSessions.onLogin = (name) => watcher.follow({ type: "users", name });
  return watcher;
}
