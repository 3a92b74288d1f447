import { MemberEpoch } from "../../coordinators/group/consumer/types.ts";
import type { GroupCoordinator } from "../../coordinators/group/group-coordinator.ts";
import { onGroup, onTopic, permits } from "../../network/authorizer.ts";
import { route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { shareGroupHeartbeat } from "../../protocol/messages/share-groups.ts";
import type { ProtocolSupport } from "../consumer-groups/protocol-support.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";
import type { TopicIds } from "../metadata/topic-ids.ts";
import { heartbeatResponseOf } from "./consumer-group-heartbeat.ts";

interface Services {
  readonly groups: Pick<GroupCoordinator, "shareHeartbeat">;
  readonly metadata: MetadataCache;
  readonly topicIds: TopicIds;
  readonly support: Pick<ProtocolSupport, "problem">;
}

/** ShareGroupHeartbeat, version 1 (KIP-932). Source: KafkaApis.handleShareGroupHeartbeat at 4.4.0. */
export function shareGroupHeartbeatRoute({ groups, metadata, topicIds, support }: Services): Route {
  return route(
    shareGroupHeartbeat,
    ({ groupId }) => [onGroup("Read", groupId)],
    async ({ groupId, memberId, memberEpoch, rackId, subscribedTopicNames: topicNames }, context) => {
      const { pace } = context;
      for (const name of topicNames ?? []) {
        if (!permits(context, shareGroupHeartbeat, onTopic("Describe", name)))
          return heartbeatResponseOf({ error: ErrorCode.TOPIC_AUTHORIZATION_FAILED, message: null });
        if (pace.spend(1)) await pace.pause();
      }
      const isJoining = memberEpoch === MemberEpoch.join;
      const problem = memberEpoch < 0 ? undefined : await support.problem(isJoining);
      if (problem !== undefined) return heartbeatResponseOf({ error: ErrorCode.UNSUPPORTED_VERSION, message: problem });
      // Otherwise a member that joins right after its topic was created would wait for another heartbeat.
      if (isJoining) await topicIds.prefetch(await pace.filter(topicNames ?? [], (name) => metadata.hasTopic(name)));
      const clientId = context.clientId ?? "";
      const clientHost = `/${context.clientHost}`;
      const heartbeat = { groupId, memberId, memberEpoch, rackId, clientId, clientHost, topicNames };
      return heartbeatResponseOf(await groups.shareHeartbeat(heartbeat, context));
    },
  );
}
