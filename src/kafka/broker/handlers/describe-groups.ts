import type { Input } from "../../../codec/schema.ts";
import type { GroupCoordinator } from "../../coordinators/group/group-coordinator.ts";
import { isAuthorized, onGroup, onTopic } from "../../network/authorizer.ts";
import { eachItem, route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { NO_ACTIVITY, type GroupActivity } from "../../protocol/group-activity/types.ts";
import { encodeActivity } from "../../protocol/group-activity/wire.ts";
import { describeGroups, type describeGroupsResponse } from "../../protocol/messages/describe-groups.ts";
import { authorizedOperations, NOT_REQUESTED } from "../security/authorized-operations.ts";

type Described = Input<typeof describeGroupsResponse>["groups"][number];

/** KIP-1043 */
const NOT_FOUND_FROM = 6;

/**
 * DescribeGroups, versions 0 to 6. An unknown group or one of the consumer protocol is Dead.
 * Subscriptions and assignments are
 * returned only for a stable group. Source: KafkaApis.handleDescribeGroupRequest, GroupMetadata.summary.
 */
export function describeGroupsRoute(
  groups: Pick<GroupCoordinator, "describe">,
  activitiesOf: (groupIds: readonly string[]) => Promise<ReadonlyMap<string, GroupActivity>>,
): Route {
  return route(
    describeGroups,
    eachItem(describeGroups, { items: "groups", results: "groups", actionOf: (id) => onGroup("Describe", id) }),
    async (request, context) => {
      const activities = request.wantsActivity ? await activitiesOf(request.groups) : undefined;
      const visibleActivity = (groupId: string): GroupActivity => {
        const { events, stalls, isNewlyLoaded, pastStalls, topics } = activities?.get(groupId) ?? NO_ACTIVITY;
        context.pace.spend(events.length + stalls.length + pastStalls.length + topics.length);
        const isVisible = (topic: string): boolean => isAuthorized(context, onTopic("Describe", topic));
        return {
          events,
          isNewlyLoaded,
          stalls: stalls.filter(({ topic }) => isVisible(topic)),
          pastStalls: pastStalls.filter(({ topic }) => isVisible(topic)),
          topics: topics.filter(isVisible),
        };
      };
      const describe = (groupId: string): Described => {
        const { error, state, protocolType, protocolName, members } = groups.describe(groupId);
        if (error !== ErrorCode.NONE)
          return {
            errorCode: error,
            groupId,
            groupState: "",
            protocolType: "",
            protocolData: "",
            members: [],
            authorizedOperations: NOT_REQUESTED,
          };
        context.pace.spend(members.length);
        const isMissing = state === "Dead" && context.apiVersion >= NOT_FOUND_FROM;
        const stable = state === "Stable";
        return {
          errorCode: isMissing ? ErrorCode.GROUP_ID_NOT_FOUND : ErrorCode.NONE,
          errorMessage: isMissing ? `There is no classic group ${groupId}.` : null,
          groupId,
          groupState: state,
          protocolType,
          protocolData: stable ? protocolName : "",
          members: members.map((member) => ({
            memberId: member.memberId,
            groupInstanceId: member.instanceId,
            clientId: member.clientId,
            clientHost: member.clientHost,
            memberMetadata: stable ? member.subscription : NOTHING,
            memberAssignment: stable ? member.assignment : NOTHING,
          })),
          authorizedOperations: request.includeAuthorizedOperations
            ? authorizedOperations(context, { type: "Group", name: groupId })
            : NOT_REQUESTED,
          ...(request.wantsActivity && encodeActivity(visibleActivity(groupId))),
        };
      };
      return { groups: await context.pace.map(request.groups, describe) };
    },
  );
}

const NOTHING = Buffer.alloc(0);
