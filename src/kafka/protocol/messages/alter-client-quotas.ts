import { array, bool, float64, int16, int32, message, short, string, text } from "../../../codec/notation.ts";
import { api } from "../api.ts";
import { quotaEntity } from "./describe-client-quotas.ts";

export const alterClientQuotasRequest = message(
  "AlterClientQuotasRequest",
  { versions: "0-1", flexible: "1+" },
  {
    entries: array("0+", "EntryData", {
      entity: quotaEntity,
      ops: short(array("0+", "OpData", { key: string("0+"), value: float64("0+"), remove: bool("0+") })),
    }),
    validateOnly: bool("0+"),
  },
);

export const alterClientQuotasResponse = message(
  "AlterClientQuotasResponse",
  { versions: "0-1", flexible: "1+" },
  {
    throttleTimeMs: int32("0+"),
    entries: array("0+", "EntryData", {
      errorCode: int16("0+"),
      errorMessage: text("0+", { nullable: "0+" }),
      entity: quotaEntity,
    }),
  },
);

export const alterClientQuotas = api({
  key: 49,
  name: "AlterClientQuotas",
  request: alterClientQuotasRequest,
  response: alterClientQuotasResponse,
});
