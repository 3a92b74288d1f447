import type { GroupCoordinator } from "../../coordinators/group/group-coordinator.ts";
import { onGroup } from "../../network/authorizer.ts";
import { closeConnection, route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { syncGroup } from "../../protocol/messages/sync-group.ts";

/** KIP-559: from this version on a member sends the protocol type and name that it expects. */
const PROTOCOL_FROM = 5;

/**
 * SyncGroup, versions 0 to 5. Responds once the leader's assignment is stored. If the member resends the request over
 * another connection, the first connection is closed without a response. Source: KafkaApis.handleSyncGroupRequest.
 */
export function syncGroupRoute(groups: Pick<GroupCoordinator, "sync">): Route {
  return route(
    syncGroup,
    ({ groupId }) => [onGroup("Read", groupId)],
    async (request, context) => {
      const { apiVersion } = context;
      if (apiVersion >= PROTOCOL_FROM && (request.protocolType === null || request.protocolName === null))
        return { errorCode: ErrorCode.INCONSISTENT_GROUP_PROTOCOL, assignment: Buffer.alloc(0) };
      const syncing = groups.sync(
        {
          groupId: request.groupId,
          memberId: request.memberId,
          instanceId: request.groupInstanceId,
          generation: request.generationId,
          protocolType: request.protocolType,
          protocolName: request.protocolName,
          assignments: request.assignments,
        },
        context,
      );
      // They are views, which would keep the whole frame in memory while the member waits.
      request.assignments.length = 0;
      const result = await syncing;
      if (result === "superseded") return closeConnection;
      return {
        errorCode: result.error,
        protocolType: result.protocolType,
        protocolName: result.protocolName,
        assignment: result.assignment,
      };
    },
  );
}
