import { array, int16, int32, int8, message, string, text } from "../../../codec/notation.ts";
import { api } from "../api.ts";

export const createAclsRequest = message(
  "CreateAclsRequest",
  { versions: "0-3", flexible: "2+" },
  {
    creations: array("0+", "AclCreation", {
      resourceType: int8("0+"),
      resourceName: string("0+"),
      resourcePatternType: int8("1+", { default: 3 }),
      principal: string("0+"),
      host: string("0+"),
      operation: int8("0+"),
      permissionType: int8("0+"),
    }),
  },
);

export const createAclsResponse = message(
  "CreateAclsResponse",
  { versions: "0-3", flexible: "2+" },
  {
    throttleTimeMs: int32("0+"),
    results: array("0+", "AclCreationResult", {
      errorCode: int16("0+"),
      errorMessage: text("0+", { nullable: "0+" }),
    }),
  },
);

export const createAcls = api({
  key: 30,
  name: "CreateAcls",
  request: createAclsRequest,
  response: createAclsResponse,
});
