import type { TaskGroup } from "../../../lib/task-group.ts";
import type { BrokerConfig } from "../../config/broker-config.ts";
import type { ConsumerEnvironment } from "../../coordinators/group/consumer/types.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";
import type { TopicIds } from "../metadata/topic-ids.ts";

interface Sources {
  readonly config: BrokerConfig;
  readonly metadata: MetadataCache;
  readonly topicIds: TopicIds;
  readonly zookeeperTasks: TaskGroup;
}

export function consumerEnvironment({ config, metadata, topicIds, zookeeperTasks }: Sources): ConsumerEnvironment {
  const timing = {
    sessionTimeoutMs: config.groupConsumerSessionTimeoutMs,
    heartbeatIntervalMs: config.groupConsumerHeartbeatIntervalMs,
    assignmentIntervalMs: config.groupConsumerAssignmentIntervalMs,
  };
  return {
    maxSize: config.groupConsumerMaxSize,
    assignors: config.groupConsumerAssignors,
    migrationPolicy: config.groupConsumerMigrationPolicy,
    timingOf: () => timing,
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
