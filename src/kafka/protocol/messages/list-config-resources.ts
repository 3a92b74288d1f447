import { array, int16, int32, int8, list, message, string } from "../../../codec/notation.ts";
import { api } from "../api.ts";

export const listConfigResources = api({
  key: 74,
  name: "ListConfigResources",
  request: message(
    "ListConfigResourcesRequest",
    { versions: "0-1", flexible: "0+" },
    { resourceTypes: list("1+", int8) },
  ),
  response: message(
    "ListConfigResourcesResponse",
    { versions: "0-1", flexible: "0+" },
    {
      throttleTimeMs: int32("0+", { default: 0 }),
      errorCode: int16("0+"),
      configResources: array("0+", "ConfigResource", {
        resourceName: string("0+"),
        resourceType: int8("1+", { default: 16 }),
      }),
    },
  ),
});
