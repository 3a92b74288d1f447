import type { GroupCoordinator } from "../../coordinators/group/group-coordinator.ts";
import { onGroup } from "../../network/authorizer.ts";
import { closeConnection, route, type Route } from "../../network/request.ts";
import { joinGroup } from "../../protocol/messages/join-group.ts";

const REBALANCE_TIMEOUT_FROM = 1;
/** KIP-394 */
const KNOWN_MEMBER_ID_FROM = 4;
const NULL_PROTOCOL_FROM = 7;
/** KIP-814 */
const SKIPPING_FROM = 9;

/**
 * JoinGroup, versions 0 to 9. Responds when the join phase completes, which can take up to the rebalance timeout. If
 * the member resends the request over another connection, the first connection is closed without a response.
 * Source: KafkaApis.handleJoinGroupRequest.
 */
export function joinGroupRoute(groups: Pick<GroupCoordinator, "join">): Route {
  return route(
    joinGroup,
    ({ groupId }) => [onGroup("Read", groupId)],
    async (request, context) => {
      const { apiVersion, clientId, clientHost } = context;
      const joining = groups.join(
        {
          groupId: request.groupId,
          memberId: request.memberId,
          instanceId: request.groupInstanceId,
          clientId: clientId ?? "",
          // Java's format for an address without a host name.
          clientHost: `/${clientHost}`,
          rebalanceTimeoutMs:
            apiVersion < REBALANCE_TIMEOUT_FROM ? request.sessionTimeoutMs : request.rebalanceTimeoutMs,
          sessionTimeoutMs: request.sessionTimeoutMs,
          protocolType: request.protocolType,
          protocols: request.protocols,
          requireKnownMemberId: apiVersion >= KNOWN_MEMBER_ID_FROM && request.groupInstanceId === null,
          supportsSkipping: apiVersion >= SKIPPING_FROM,
          reason: request.reason,
          connection: context.connectionNumber,
        },
        context,
      );
      // Their metadata are views, which would keep the whole frame in memory while the member waits.
      request.protocols.length = 0;
      const result = await joining;
      if (result === "superseded") return closeConnection;
      return {
        errorCode: result.error,
        generationId: result.generation,
        protocolType: result.protocolType,
        protocolName: apiVersion < NULL_PROTOCOL_FROM ? (result.protocolName ?? "") : result.protocolName,
        leader: result.leaderId,
        skipAssignment: result.skipAssignment,
        memberId: result.memberId,
        members: result.members.map(({ memberId, instanceId, metadata }) => ({
          memberId,
          groupInstanceId: instanceId,
          metadata,
        })),
      };
    },
  );
}
