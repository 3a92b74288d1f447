import { array, bool, bytes, int16, int32, int64, int8, list, message, string, text } from "../../../codec/notation.ts";
import { api } from "../api.ts";
import { ActivityTag } from "../extensions.ts";

export const describeGroupsRequest = message(
  "DescribeGroupsRequest",
  { versions: "0-6", flexible: "5+" },
  {
    groups: list("0+", string),
    includeAuthorizedOperations: bool("3+"),
    wantsActivity: bool("5+", { tag: ActivityTag.wanted, default: false }),
  },
);

const member = { memberId: string("5+"), clientId: string("5+"), host: string("5+") };

const rebalanceEvent = {
  rebalance: int64("5+"),
  cause: int8("5+"),
  ageMs: int64("5+"),
  durationMs: int64("5+"),
  ...member,
  assignor: string("5+"),
  reason: string("5+"),
  membershipMs: int64("5+"),
  timeoutMs: int32("5+"),
  leftEmpty: bool("5+"),
};

const stall = {
  topic: string("5+"),
  partition: int32("5+"),
  offset: int64("5+"),
  ...member,
  unmovedMs: int64("5+"),
  ownedMs: int64("5+"),
  goneMs: int64("5+"),
  pauseMs: int64("5+"),
  advance: int32("5+"),
  isAutomatic: bool("5+"),
  lag: int64("5+"),
  isRepeated: bool("5+"),
  waitingOffset: int64("5+"),
  waitedMs: int64("5+"),
  memberUnmovedMs: int64("5+", { tag: ActivityTag.memberUnmovedMs, default: -1 }),
};

export const describeGroupsResponse = message(
  "DescribeGroupsResponse",
  { versions: "0-6", flexible: "5+" },
  {
    throttleTimeMs: int32("1+", { default: 0 }),
    groups: array("0+", "DescribedGroup", {
      errorCode: int16("0+"),
      errorMessage: text("6+", { nullable: "6+", default: null }),
      groupId: string("0+"),
      groupState: string("0+"),
      protocolType: string("0+"),
      protocolData: string("0+"),
      members: array("0+", "DescribedGroupMember", {
        memberId: string("0+"),
        groupInstanceId: string("4+", { nullable: "4+", default: null }),
        clientId: string("0+"),
        clientHost: string("0+"),
        memberMetadata: bytes("0+"),
        memberAssignment: bytes("0+"),
      }),
      authorizedOperations: int32("3+", { default: -2147483648 }),
      hasActivity: bool("5+", { tag: ActivityTag.hasActivity, default: false }),
      rebalanceEvents: array("5+", "RebalanceEvent", rebalanceEvent, { tag: ActivityTag.rebalanceEvents }),
      stalls: array("5+", "Stall", stall, { tag: ActivityTag.stalls }),
      isNewlyLoaded: bool("5+", { tag: ActivityTag.isNewlyLoaded, default: false }),
      pastStalls: array("5+", "PastStall", { ...stall, seenAgoMs: int64("5+") }, { tag: ActivityTag.pastStalls }),
      activityTopics: list("5+", string, { tag: ActivityTag.topics }),
    }),
  },
);

export const describeGroups = api({
  key: 15,
  negotiatedMax: 5,
  name: "DescribeGroups",
  request: describeGroupsRequest,
  response: describeGroupsResponse,
});
