import { array, bytes, int16, int32, int8, message, string, text } from "../../../codec/notation.ts";
import { api } from "../api.ts";

export const alterUserScramCredentialsRequest = message(
  "AlterUserScramCredentialsRequest",
  { versions: "0", flexible: "0+" },
  {
    deletions: array("0+", "ScramCredentialDeletion", {
      name: string("0+"),
      mechanism: int8("0+"),
    }),
    upsertions: array("0+", "ScramCredentialUpsertion", {
      name: string("0+"),
      mechanism: int8("0+"),
      iterations: int32("0+"),
      salt: bytes("0+"),
      saltedPassword: bytes("0+"),
    }),
  },
);

export const alterUserScramCredentialsResponse = message(
  "AlterUserScramCredentialsResponse",
  { versions: "0", flexible: "0+" },
  {
    throttleTimeMs: int32("0+"),
    results: array("0+", "AlterUserScramCredentialsResult", {
      user: string("0+"),
      errorCode: int16("0+"),
      errorMessage: text("0+", { nullable: "0+" }),
    }),
  },
);

export const alterUserScramCredentials = api({
  key: 51,
  name: "AlterUserScramCredentials",
  request: alterUserScramCredentialsRequest,
  response: alterUserScramCredentialsResponse,
});
