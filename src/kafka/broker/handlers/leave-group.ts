import { SLICE_ITEMS } from "../../../host/scheduler/pace.ts";
import type { GroupCoordinator } from "../../coordinators/group/group-coordinator.ts";
import type { LeavingMember } from "../../coordinators/group/types.ts";
import { onGroup } from "../../network/authorizer.ts";
import { route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { leaveGroup } from "../../protocol/messages/leave-group.ts";

/** KIP-345: several members at once, static ones by instance id. */
const MEMBERS_FROM = 3;

/**
 * LeaveGroup, versions 0 to 5. Up to version 2 the single member's error is the top-level error; from version 3 on each
 * member has its own. The reasons of version 5 go into the group's history.
 * Source: KafkaApis.handleLeaveGroupRequest, LeaveGroupResponse.
 */
export function leaveGroupRoute(groups: Pick<GroupCoordinator, "leave">): Route {
  return route(
    leaveGroup,
    ({ groupId }) => [onGroup("Read", groupId)],
    async (request, { apiVersion, pace, connectionNumber: connection }) => {
      const leaving: readonly LeavingMember[] =
        apiVersion < MEMBERS_FROM
          ? [{ memberId: request.memberId, instanceId: null, connection }]
          : request.members.map(({ memberId, groupInstanceId: instanceId, reason }) => ({
              memberId,
              instanceId,
              reason,
              connection,
            }));
      let error = ErrorCode.NONE as ErrorCode;
      const members = await pace.inBatches(leaving, SLICE_ITEMS, (batch) => {
        const left = groups.leave(request.groupId, batch);
        error ||= left.error;
        return left.members;
      });
      if (error !== ErrorCode.NONE) return { errorCode: error, members: [] };
      if (apiVersion < MEMBERS_FROM) return { errorCode: members[0] ?? ErrorCode.NONE, members: [] };
      return {
        errorCode: ErrorCode.NONE,
        members: leaving.map(({ memberId, instanceId }, index) => ({
          memberId,
          groupInstanceId: instanceId,
          errorCode: members[index] ?? ErrorCode.NONE,
        })),
      };
    },
  );
}
