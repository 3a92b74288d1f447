import { int16, list, message, string } from "../../../codec/notation.ts";
import { api } from "../api.ts";

export const saslHandshakeRequest = message(
  "SaslHandshakeRequest",
  { versions: "0-1", flexible: "none" },
  { mechanism: string("0+") },
);

export const saslHandshakeResponse = message(
  "SaslHandshakeResponse",
  { versions: "0-1", flexible: "none" },
  {
    errorCode: int16("0+"),
    mechanisms: list("0+", string),
  },
);

export const saslHandshake = api({
  key: 17,
  name: "SaslHandshake",
  request: saslHandshakeRequest,
  response: saslHandshakeResponse,
});
