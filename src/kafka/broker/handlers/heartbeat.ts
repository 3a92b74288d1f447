import type { GroupCoordinator } from "../../coordinators/group/group-coordinator.ts";
import { onGroup } from "../../network/authorizer.ts";
import { route, type Route } from "../../network/request.ts";
import { heartbeat } from "../../protocol/messages/heartbeat.ts";

/** Heartbeat, versions 0 to 4. Source: KafkaApis.handleHeartbeatRequest. */
export function heartbeatRoute(groups: Pick<GroupCoordinator, "heartbeat">): Route {
  return route(
    heartbeat,
    ({ groupId }) => [onGroup("Read", groupId)],
    ({ groupId, memberId, groupInstanceId, generationId }) => ({
      errorCode: groups.heartbeat({ groupId, memberId, instanceId: groupInstanceId, generation: generationId }),
    }),
  );
}
