import type { Input } from "../../../codec/schema.ts";
import type { GroupCoordinator } from "../../coordinators/group/group-coordinator.ts";
import { SHARE_ASSIGNOR } from "../../coordinators/group/share/simple-assignor.ts";
import { onGroup } from "../../network/authorizer.ts";
import { eachItem, route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { shareGroupDescribe } from "../../protocol/messages/share-groups.ts";
import { authorizedOperations, NOT_REQUESTED } from "../security/authorized-operations.ts";
import { describedAssignment, refuseHiddenTopics, undescribedGroup } from "./consumer-group-describe.ts";

type Described = Input<typeof shareGroupDescribe.response>["groups"][number];

/** ShareGroupDescribe, version 1. Source: KafkaApis.handleShareGroupDescribe at 4.4.0. */
export function shareGroupDescribeRoute(groups: Pick<GroupCoordinator, "describeShareGroup">): Route {
  const requires = eachItem(shareGroupDescribe, {
    items: "groupIds",
    results: "groups",
    actionOf: (id) => onGroup("Describe", id),
  });
  return route(shareGroupDescribe, requires, async (request, context) => {
    const { pace } = context;
    const describe = async (groupId: string): Promise<Described> => {
      const group = groups.describeShareGroup(groupId);
      if ("error" in group) return undescribedGroup(groupId, group);
      const assignments = group.members.map(({ assignment }) => assignment);
      const denial = await refuseHiddenTopics(context, shareGroupDescribe, assignments);
      if (denial !== undefined) return undescribedGroup(groupId, denial);
      return {
        errorCode: ErrorCode.NONE,
        groupId,
        groupState: group.state,
        groupEpoch: group.epoch,
        assignmentEpoch: group.assignmentEpoch,
        assignorName: SHARE_ASSIGNOR,
        members: await pace.map(group.members, ({ details, epoch, topicNames, assignment }) => ({
          ...details,
          memberEpoch: epoch,
          subscribedTopicNames: topicNames,
          assignment: describedAssignment(assignment),
        })),
        authorizedOperations: request.includeAuthorizedOperations
          ? authorizedOperations(context, { type: "Group", name: groupId })
          : NOT_REQUESTED,
      };
    };
    return { groups: await pace.map(request.groupIds, describe, 1) };
  });
}
