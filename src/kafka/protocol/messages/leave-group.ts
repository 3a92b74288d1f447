import { array, int16, int32, message, string } from "../../../codec/notation.ts";
import { api } from "../api.ts";

export const leaveGroupRequest = message(
  "LeaveGroupRequest",
  { versions: "0-5", flexible: "4+" },
  {
    groupId: string("0+"),
    memberId: string("0-2"),
    members: array("3+", "MemberIdentity", {
      memberId: string("3+"),
      groupInstanceId: string("3+", { nullable: "3+", default: null }),
      reason: string("5+", { nullable: "5+", default: null }),
    }),
  },
);

export const leaveGroupResponse = message(
  "LeaveGroupResponse",
  { versions: "0-5", flexible: "4+" },
  {
    throttleTimeMs: int32("1+", { default: 0 }),
    errorCode: int16("0+"),
    members: array("3+", "MemberResponse", {
      memberId: string("3+"),
      groupInstanceId: string("3+", { nullable: "3+" }),
      errorCode: int16("3+"),
    }),
  },
);

export const leaveGroup = api({
  key: 13,
  name: "LeaveGroup",
  request: leaveGroupRequest,
  response: leaveGroupResponse,
});
