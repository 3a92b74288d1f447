import { bytes, int16, long, message, text } from "../../../codec/notation.ts";
import { api } from "../api.ts";

export const saslAuthenticateRequest = message(
  "SaslAuthenticateRequest",
  { versions: "0-2", flexible: "2+" },
  {
    authBytes: bytes("0+"),
  },
);

export const saslAuthenticateResponse = message(
  "SaslAuthenticateResponse",
  { versions: "0-2", flexible: "2+" },
  {
    errorCode: int16("0+"),
    errorMessage: text("0+", { nullable: "0+" }),
    authBytes: bytes("0+"),
    sessionLifetimeMs: long("1+", { default: 0 }),
  },
);

export const saslAuthenticate = api({
  key: 36,
  name: "SaslAuthenticate",
  request: saslAuthenticateRequest,
  response: saslAuthenticateResponse,
});
