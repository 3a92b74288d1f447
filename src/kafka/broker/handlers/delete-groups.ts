import type { GroupCoordinator } from "../../coordinators/group/group-coordinator.ts";
import { onGroup } from "../../network/authorizer.ts";
import { eachItem, route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { deleteGroups } from "../../protocol/messages/delete-groups.ts";
import { logChange } from "../../network/change-log.ts";
import { logOffsets, removalsOf } from "../changes/offsets.ts";

/** Each deletion appends a batch and logs a line. */
const DELETIONS_AT_ONCE = 100;

/**
 * DeleteGroups, versions 0 to 3. A group that appears twice gets one result.
 * Source: KafkaApis.handleDeleteGroupsRequest.
 */
export function deleteGroupsRoute(groups: Pick<GroupCoordinator, "deleteGroups" | "fetchOffsets">): Route {
  return route(
    deleteGroups,
    eachItem(deleteGroups, { items: "groupsNames", results: "results", actionOf: (id) => onGroup("Delete", id) }),
    async ({ groupsNames }, context) => {
      const results = await context.pace.inBatches(groupsNames, DELETIONS_AT_ONCE, (ids) => {
        const removals = ids.map((group) => removalsOf(groups, group));
        const errors = groups.deleteGroups(ids);
        for (const [index, group] of ids.entries()) {
          if (errors[index] !== ErrorCode.NONE) continue;
          logOffsets(context, "Deleted offsets", group, removals[index] ?? []);
          logChange(context, "Deleted group", { group });
        }
        return ids.map((groupId, index) => ({ groupId, errorCode: errors[index] ?? ErrorCode.NONE }));
      });
      return { throttleTimeMs: 0, results };
    },
  );
}
