import type { GroupCoordinator } from "../../coordinators/group/group-coordinator.ts";
import { isAuthorized, onCluster, onGroup } from "../../network/authorizer.ts";
import { route, type Route } from "../../network/request.ts";
import { listGroups } from "../../protocol/messages/list-groups.ts";

/**
 * ListGroups, versions 0 to 5. Lists the groups that this broker coordinates and the client may describe, filtered by
 * state (from version 4) and type (from version 5). While some are still loading, the rest are returned
 * along with COORDINATOR_LOAD_IN_PROGRESS. Source: KafkaApis.handleListGroupsRequest (3.8.0).
 */
export function listGroupsRoute(groups: Pick<GroupCoordinator, "list">): Route {
  return route(listGroups, "none", async (request, context) => {
    const listed = await context.pace.run(groups.list(request.statesFilter, request.typesFilter));
    const describeCluster = onCluster("Describe");
    const visible = await context.pace.filter(listed.groups, ({ groupId }) =>
      isAuthorized(context, { ...onGroup("Describe", groupId), impliedBy: describeCluster }),
    );
    return {
      errorCode: listed.error,
      groups: await context.pace.map(visible, ({ groupId, protocolType, state, type }) => ({
        groupId,
        protocolType,
        groupState: state,
        groupType: type,
      })),
    };
  });
}
