import { array, int16, int32, int8, message, string, text } from "../../../codec/notation.ts";
import { api } from "../api.ts";

/** Shared with DeleteAcls, which takes a list of filters. */
export const aclFilter = {
  resourceTypeFilter: int8("0+"),
  resourceNameFilter: string("0+", { nullable: "0+" }),
  patternTypeFilter: int8("1+", { default: 3 }),
  principalFilter: string("0+", { nullable: "0+" }),
  hostFilter: string("0+", { nullable: "0+" }),
  operation: int8("0+"),
  permissionType: int8("0+"),
};

export const describeAclsRequest = message("DescribeAclsRequest", { versions: "0-3", flexible: "2+" }, aclFilter);

export const describeAclsResponse = message(
  "DescribeAclsResponse",
  { versions: "0-3", flexible: "2+" },
  {
    throttleTimeMs: int32("0+"),
    errorCode: int16("0+"),
    errorMessage: text("0+", { nullable: "0+" }),
    resources: array("0+", "DescribeAclsResource", {
      resourceType: int8("0+"),
      resourceName: string("0+"),
      patternType: int8("1+", { default: 3 }),
      acls: array("0+", "AclDescription", {
        principal: string("0+"),
        host: string("0+"),
        operation: int8("0+"),
        permissionType: int8("0+"),
      }),
    }),
  },
);

export const describeAcls = api({
  key: 29,
  name: "DescribeAcls",
  request: describeAclsRequest,
  response: describeAclsResponse,
});
