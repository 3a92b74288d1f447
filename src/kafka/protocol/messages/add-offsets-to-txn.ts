import { int16, int32, long, message, string } from "../../../codec/notation.ts";
import { api } from "../api.ts";

export const addOffsetsToTxnRequest = message(
  "AddOffsetsToTxnRequest",
  { versions: "0-4", flexible: "3+" },
  {
    transactionalId: string("0+"),
    producerId: long("0+"),
    producerEpoch: int16("0+"),
    groupId: string("0+"),
  },
);

export const addOffsetsToTxnResponse = message(
  "AddOffsetsToTxnResponse",
  { versions: "0-4", flexible: "3+" },
  {
    throttleTimeMs: int32("0+", { default: 0 }),
    errorCode: int16("0+"),
  },
);

export const addOffsetsToTxn = api({
  key: 25,
  name: "AddOffsetsToTxn",
  request: addOffsetsToTxnRequest,
  response: addOffsetsToTxnResponse,
});
