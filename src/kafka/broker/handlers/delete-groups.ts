import type { GroupCoordinator } from "../../coordinators/group/group-coordinator.ts";
import { onGroup } from "../../network/authorizer.ts";
import { eachItem, route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { deleteGroups } from "../../protocol/messages/delete-groups.ts";

/** Each deletion appends a batch and logs a line. */
const DELETIONS_AT_ONCE = 100;

/**
 * DeleteGroups, versions 0 to 3. A group that appears twice gets one result.
 * Source: KafkaApis.handleDeleteGroupsRequest.
 */
export function deleteGroupsRoute(groups: Pick<GroupCoordinator, "deleteGroups">): Route {
  return route(
    deleteGroups,
    eachItem(deleteGroups, { items: "groupsNames", results: "results", actionOf: (id) => onGroup("Delete", id) }),
    async ({ groupsNames }, { pace }) => {
      const results = await pace.inBatches(groupsNames, DELETIONS_AT_ONCE, (ids) => {
        const errors = groups.deleteGroups(ids);
        return ids.map((groupId, index) => ({ groupId, errorCode: errors[index] ?? ErrorCode.NONE }));
      });
      return { throttleTimeMs: 0, results };
    },
  );
}
