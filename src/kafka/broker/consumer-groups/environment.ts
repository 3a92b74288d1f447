import type { TaskGroup } from "../../../lib/async/task-group.ts";
import type { BrokerConfig } from "../../config/broker-config.ts";
import { groupTiming } from "../../config/group-bounds.ts";
import { sanitizeName } from "../../znodes/names.ts";
import type { EntityConfigs } from "../settings/entity-configs.ts";
import type { ConsumerEnvironment } from "../../coordinators/group/consumer/types.ts";
import type { ShareEnvironment } from "../../coordinators/group/share/types.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";
import type { TopicIds } from "../metadata/topic-ids.ts";

interface Sources {
  readonly config: BrokerConfig;
  /** With the changes made since the start. */
  readonly settings: { readonly config: BrokerConfig };
  readonly groupConfigs: Pick<EntityConfigs, "get">;
  readonly metadata: MetadataCache;
  readonly topicIds: TopicIds;
  readonly zookeeperTasks: TaskGroup;
}

export function consumerEnvironment(
  { config, settings, groupConfigs, metadata, topicIds, zookeeperTasks }: Sources,
  shares: ShareEnvironment,
): ConsumerEnvironment {
  return {
    maxSize: config.groupConsumerMaxSize,
    assignors: config.groupConsumerAssignors,
    migrationPolicy: config.groupConsumerMigrationPolicy,
    timingOf: (groupId) => groupTiming("consumer", settings.config, groupConfigs.get(sanitizeName(groupId))),
    shares,
    topics: {
      get version() {
        return metadata.version + topicIds.version;
      },
      find: (name) => {
        const partitions = metadata.partitionCount(name);
        if (partitions === 0) return undefined;
        const id = topicIds.cachedIdOf(name);
        if (id !== undefined) return { id, partitions };
        zookeeperTasks.run(() => topicIds.prefetch([name]));
        return "pending";
      },
    },
  };
}
