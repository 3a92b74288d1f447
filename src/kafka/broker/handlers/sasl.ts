import { route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { saslAuthenticate } from "../../protocol/messages/sasl-authenticate.ts";
import { saslHandshake } from "../../protocol/messages/sasl-handshake.ts";

/**
 * SaslHandshake, versions 0 and 1, and SaslAuthenticate, versions 0 to 2, on a connection that has no authentication to
 * do. network/sasl-session.ts answers the others.
 * Source: KafkaApis.handleSaslHandshakeRequest, handleSaslAuthenticateRequest.
 */
export function saslRoutes(): Route[] {
  const errorCode = ErrorCode.ILLEGAL_SASL_STATE;
  return [
    route(saslHandshake, "none", () => ({ errorCode, mechanisms: [] })),
    route(saslAuthenticate, "none", () => ({
      errorCode,
      errorMessage: "SaslAuthenticate request received after successful authentication",
      authBytes: Buffer.alloc(0),
    })),
  ];
}
