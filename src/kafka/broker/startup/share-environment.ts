import { shareGroupSettings } from "../../config/share-group-config.ts";
import { STATE_EPOCHS, type ShareEnvironment } from "../../coordinators/group/share/types.ts";
import type { SharePartitionKey } from "../../protocol/share-state.ts";
import { sanitizeName } from "../../znodes/names.ts";
import { paths } from "../../znodes/paths.ts";
import { getData, sendAfterSync } from "../../znodes/requests.ts";
import { decodePartitionState } from "../../znodes/topic.ts";
import type { StartupContext } from "./context.ts";

/** What the coordinator of share groups needs from the rest of the broker. */

export function shareEnvironment(context: StartupContext): ShareEnvironment {
  const { host, config, settings, groupConfigs, metadata, topicIds, zookeeperTasks } = context;
  let isLookingUp = false;
  const lookUpIds = async (): Promise<void> => {
    isLookingUp = true;
    await topicIds.prefetchAll(metadata);
    isLookingUp = false;
  };
  return {
    maxSize: config.groupShareMaxSize,
    timingOf: (groupId) => shareGroupSettings(settings.config, groupConfigs.get(sanitizeName(groupId))),
    topicNameOf: (topicId) => {
      const name = topicIds.nameOf(topicId);
      if (name === undefined && !isLookingUp) zookeeperTasks.run(lookUpIds);
      return name;
    },
    identityOf: (topic) => topicIds.cachedIdentityOf(topic),
    randomStateEpoch: () => host.random.below(STATE_EPOCHS),
  };
}

export async function readLeaderEpoch(
  { topicIds, zookeeper }: StartupContext,
  { topicId, partition }: SharePartitionKey,
): Promise<number | undefined> {
  const topic = topicIds.nameOf(topicId);
  if (topic === undefined) return undefined;
  const path = paths.partitionState(topic, partition);
  const [reply] = await zookeeper.run(sendAfterSync([getData(path)]), { unlessStalled: true });
  return reply?.stat && decodePartitionState(path, reply.data, reply.stat.version).leaderEpoch;
}
