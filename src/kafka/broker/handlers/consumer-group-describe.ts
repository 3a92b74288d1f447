import type { Input } from "../../../codec/schema.ts";
import { idOf, nameOf, type Assignment } from "../../coordinators/group/consumer/assignment.ts";
import type { DescribedConsumer, GroupRefusal } from "../../coordinators/group/consumer/types.ts";
import type { GroupCoordinator } from "../../coordinators/group/group-coordinator.ts";
import { onGroup, onTopic, permits } from "../../network/authorizer.ts";
import { eachItem, route, type RequestContext, type Route } from "../../network/request.ts";
import type { Api } from "../../protocol/api.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { consumerGroupDescribe, MemberType } from "../../protocol/messages/consumer-group-describe.ts";
import { authorizedOperations, NOT_REQUESTED } from "../security/authorized-operations.ts";

type Described = Input<typeof consumerGroupDescribe.response>["groups"][number];
type DescribedMember = Described["members"][number];

/**
 * ConsumerGroupDescribe, versions 0 to 1. A classic group gets GROUP_ID_NOT_FOUND, after which clients try
 * DescribeGroups. Source: KafkaApis.handleConsumerGroupDescribe at 4.3.1.
 */
export function consumerGroupDescribeRoute(groups: Pick<GroupCoordinator, "describeConsumerGroup">): Route {
  const requires = eachItem(consumerGroupDescribe, {
    items: "groupIds",
    results: "groups",
    actionOf: (id) => onGroup("Describe", id),
  });
  return route(consumerGroupDescribe, requires, async (request, context) => {
    const { pace } = context;
    const describe = async (groupId: string): Promise<Described> => {
      const group = groups.describeConsumerGroup(groupId);
      if ("error" in group) return undescribedGroup(groupId, group);
      const assignments = group.members.flatMap(({ assignment, target }) => [assignment, target]);
      const denial = await refuseHiddenTopics(context, consumerGroupDescribe, assignments);
      if (denial !== undefined) return undescribedGroup(groupId, denial);
      return {
        errorCode: ErrorCode.NONE,
        groupId,
        groupState: group.state,
        groupEpoch: group.epoch,
        assignmentEpoch: group.assignmentEpoch,
        assignorName: group.assignor,
        members: await pace.map(group.members, memberOf),
        authorizedOperations: request.includeAuthorizedOperations
          ? authorizedOperations(context, { type: "Group", name: groupId })
          : NOT_REQUESTED,
      };
    };
    return { groups: await pace.map(request.groupIds, describe, 1) };
  });
}

export async function refuseHiddenTopics(
  context: RequestContext,
  api: Api,
  assignments: readonly Assignment[],
): Promise<GroupRefusal | undefined> {
  const { pace } = context;
  for (const topic of new Set(await pace.flatMap(assignments, (assignment) => [...assignment.keys()]))) {
    if (!permits(context, api, onTopic("Describe", nameOf(topic))))
      return {
        error: ErrorCode.TOPIC_AUTHORIZATION_FAILED,
        message: "The group is assigned a topic that this client may not describe.",
      };
    if (pace.spend(1)) await pace.pause();
  }
  return undefined;
}

function memberOf(member: DescribedConsumer): DescribedMember {
  return {
    memberId: member.memberId,
    instanceId: member.instanceId,
    rackId: member.rackId,
    memberEpoch: member.epoch,
    clientId: member.clientId,
    clientHost: member.clientHost,
    subscribedTopicNames: member.topicNames,
    subscribedTopicRegex: member.pattern,
    assignment: describedAssignment(member.assignment),
    targetAssignment: describedAssignment(member.target),
    memberType: member.classic === null ? MemberType.consumer : MemberType.classic,
  };
}

export function describedAssignment(assignment: Assignment): DescribedMember["assignment"] {
  return {
    topicPartitions: Array.from(assignment, ([topic, partitions]) => ({
      topicId: idOf(topic),
      topicName: nameOf(topic),
      partitions,
    })),
  };
}

export function undescribedGroup(groupId: string, { error, message }: GroupRefusal): Described {
  return {
    errorCode: error,
    errorMessage: message,
    groupId,
    groupState: "",
    groupEpoch: 0,
    assignmentEpoch: 0,
    assignorName: "",
    members: [],
  };
}
