import { array, bool, bytes, int16, int32, message, short, string } from "../../../codec/notation.ts";
import { api } from "../api.ts";

export const joinGroupRequest = message(
  "JoinGroupRequest",
  { versions: "0-9", flexible: "6+" },
  {
    groupId: string("0+"),
    sessionTimeoutMs: int32("0+"),
    rebalanceTimeoutMs: int32("1+", { default: -1 }),
    memberId: string("0+"),
    groupInstanceId: string("5+", { nullable: "5+", default: null }),
    protocolType: string("0+"),
    protocols: short(
      array("0+", "JoinGroupRequestProtocol", {
        name: string("0+"),
        metadata: bytes("0+"),
      }),
    ),
    reason: string("8+", { nullable: "8+", default: null }),
  },
);

export const joinGroupResponse = message(
  "JoinGroupResponse",
  { versions: "0-9", flexible: "6+" },
  {
    throttleTimeMs: int32("2+", { default: 0 }),
    errorCode: int16("0+"),
    generationId: int32("0+", { default: -1 }),
    protocolType: string("7+", { nullable: "7+", default: null }),
    protocolName: string("0+", { nullable: "7+" }),
    leader: string("0+"),
    skipAssignment: bool("9+", { default: false }),
    memberId: string("0+"),
    members: array("0+", "JoinGroupResponseMember", {
      memberId: string("0+"),
      groupInstanceId: string("5+", { nullable: "5+", default: null }),
      metadata: bytes("0+"),
    }),
  },
);

export const joinGroup = api({ key: 11, name: "JoinGroup", request: joinGroupRequest, response: joinGroupResponse });
