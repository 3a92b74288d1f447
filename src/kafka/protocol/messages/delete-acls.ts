import { array, int16, int32, int8, message, string, text } from "../../../codec/notation.ts";
import { api } from "../api.ts";
import { aclFilter } from "./describe-acls.ts";

export const deleteAclsRequest = message(
  "DeleteAclsRequest",
  { versions: "0-3", flexible: "2+" },
  {
    filters: array("0+", "DeleteAclsFilter", aclFilter),
  },
);

export const deleteAclsResponse = message(
  "DeleteAclsResponse",
  { versions: "0-3", flexible: "2+" },
  {
    throttleTimeMs: int32("0+"),
    filterResults: array("0+", "DeleteAclsFilterResult", {
      errorCode: int16("0+"),
      errorMessage: text("0+", { nullable: "0+" }),
      matchingAcls: array("0+", "DeleteAclsMatchingAcl", {
        errorCode: int16("0+"),
        errorMessage: text("0+", { nullable: "0+" }),
        resourceType: int8("0+"),
        resourceName: string("0+"),
        patternType: int8("1+", { default: 3 }),
        principal: string("0+"),
        host: string("0+"),
        operation: int8("0+"),
        permissionType: int8("0+"),
      }),
    }),
  },
);

export const deleteAcls = api({
  key: 31,
  name: "DeleteAcls",
  request: deleteAclsRequest,
  response: deleteAclsResponse,
});
