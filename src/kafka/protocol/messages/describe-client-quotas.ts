import { array, bool, float64, int16, int32, int8, message, short, string, text } from "../../../codec/notation.ts";
import { api } from "../api.ts";

/** Shared with AlterClientQuotas. A null name is the default entity of its type. */
export const quotaEntity = short(
  array("0+", "EntityData", {
    entityType: string("0+"),
    entityName: string("0+", { nullable: "0+" }),
  }),
);

export const describeClientQuotasRequest = message(
  "DescribeClientQuotasRequest",
  { versions: "0-1", flexible: "1+" },
  {
    components: short(
      array("0+", "ComponentData", {
        entityType: string("0+"),
        matchType: int8("0+"),
        match: string("0+", { nullable: "0+" }),
      }),
    ),
    strict: bool("0+"),
  },
);

export const describeClientQuotasResponse = message(
  "DescribeClientQuotasResponse",
  { versions: "0-1", flexible: "1+" },
  {
    throttleTimeMs: int32("0+"),
    errorCode: int16("0+"),
    errorMessage: text("0+", { nullable: "0+" }),
    entries: array(
      "0+",
      "EntryData",
      { entity: quotaEntity, values: array("0+", "ValueData", { key: string("0+"), value: float64("0+") }) },
      { nullable: "0+" },
    ),
  },
);

export const describeClientQuotas = api({
  key: 48,
  name: "DescribeClientQuotas",
  request: describeClientQuotasRequest,
  response: describeClientQuotasResponse,
});
