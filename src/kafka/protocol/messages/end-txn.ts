import { bool, int16, int32, long, message, string } from "../../../codec/notation.ts";
import { api } from "../api.ts";

export const endTxnRequest = message(
  "EndTxnRequest",
  { versions: "0-4", flexible: "3+" },
  {
    transactionalId: string("0+"),
    producerId: long("0+"),
    producerEpoch: int16("0+"),
    committed: bool("0+"),
  },
);

export const endTxnResponse = message(
  "EndTxnResponse",
  { versions: "0-4", flexible: "3+" },
  {
    throttleTimeMs: int32("0+", { default: 0 }),
    errorCode: int16("0+"),
  },
);

export const endTxn = api({ key: 26, name: "EndTxn", request: endTxnRequest, response: endTxnResponse });
