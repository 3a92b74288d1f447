import { array, int16, int32, int8, message, string, text } from "../../../codec/notation.ts";
import { api } from "../api.ts";

export const describeUserScramCredentialsRequest = message(
  "DescribeUserScramCredentialsRequest",
  { versions: "0", flexible: "0+" },
  {
    users: array("0+", "UserName", { name: string("0+") }, { nullable: "0+" }),
  },
);

export const describeUserScramCredentialsResponse = message(
  "DescribeUserScramCredentialsResponse",
  { versions: "0", flexible: "0+" },
  {
    throttleTimeMs: int32("0+"),
    errorCode: int16("0+"),
    errorMessage: text("0+", { nullable: "0+" }),
    results: array("0+", "DescribeUserScramCredentialsResult", {
      user: string("0+"),
      errorCode: int16("0+"),
      errorMessage: text("0+", { nullable: "0+" }),
      credentialInfos: array("0+", "CredentialInfo", {
        mechanism: int8("0+"),
        iterations: int32("0+"),
      }),
    }),
  },
);

export const describeUserScramCredentials = api({
  key: 50,
  name: "DescribeUserScramCredentials",
  request: describeUserScramCredentialsRequest,
  response: describeUserScramCredentialsResponse,
});
