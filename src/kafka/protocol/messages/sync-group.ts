import { array, bytes, int16, int32, message, string } from "../../../codec/notation.ts";
import { api } from "../api.ts";

export const syncGroupRequest = message(
  "SyncGroupRequest",
  { versions: "0-5", flexible: "4+" },
  {
    groupId: string("0+"),
    generationId: int32("0+"),
    memberId: string("0+"),
    groupInstanceId: string("3+", { nullable: "3+", default: null }),
    protocolType: string("5+", { nullable: "5+", default: null }),
    protocolName: string("5+", { nullable: "5+", default: null }),
    assignments: array("0+", "SyncGroupRequestAssignment", {
      memberId: string("0+"),
      assignment: bytes("0+"),
    }),
  },
);

export const syncGroupResponse = message(
  "SyncGroupResponse",
  { versions: "0-5", flexible: "4+" },
  {
    throttleTimeMs: int32("1+", { default: 0 }),
    errorCode: int16("0+"),
    protocolType: string("5+", { nullable: "5+", default: null }),
    protocolName: string("5+", { nullable: "5+", default: null }),
    assignment: bytes("0+"),
  },
);

export const syncGroup = api({ key: 14, name: "SyncGroup", request: syncGroupRequest, response: syncGroupResponse });
