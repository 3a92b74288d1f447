import { formatAddress } from "../../../lib/network/address.ts";
import { errorCode, OperationalError, toError } from "../../../lib/error.ts";
import { ErrorCode, errorName } from "../../protocol/error-codes.ts";
import { saslAuthenticate } from "../../protocol/messages/sasl-authenticate.ts";
import { saslHandshake } from "../../protocol/messages/sasl-handshake.ts";
import type { ClientLogin } from "../../security/sasl/mechanism.ts";
import type { ClientSasl } from "./security.ts";

/** Every broker since Kafka 2.2 serves this version of both APIs, so none is negotiated. */
const VERSION = 1;

/** Carries a login's messages in SaslHandshake and SaslAuthenticate. Source: SaslClientAuthenticator.java. */
export function clientSasl(mechanism: string, login: ClientLogin): ClientSasl {
  return {
    mechanism,
    authenticate: async (send, { host, port }) => {
      const broker = formatAddress({ host, port });
      const handshake = await send(saslHandshake, VERSION, { mechanism });
      if (handshake.errorCode === ErrorCode.UNSUPPORTED_SASL_MECHANISM)
        throw new OperationalError(
          "UNSUPPORTED_SASL_MECHANISM",
          `${broker} does not accept the SASL mechanism ${mechanism}; use ${handshake.mechanisms.join(" or ")}`,
        );
      if (handshake.errorCode !== ErrorCode.NONE)
        throw new OperationalError(
          "ERR_AUTHENTICATION",
          `${broker} returned ${errorName(handshake.errorCode)} for SaslHandshake; check that its listener uses SASL`,
        );
      let lifetimeMs = 0;
      try {
        await login(async (authBytes) => {
          const response = await send(saslAuthenticate, VERSION, { authBytes });
          if (response.errorCode !== ErrorCode.NONE)
            throw new OperationalError(
              "SASL_AUTHENTICATION_FAILED",
              response.errorMessage ?? errorName(response.errorCode),
            );
          lifetimeMs = Number(response.sessionLifetimeMs);
          return response.authBytes;
        }, host);
      } catch (error) {
        if (errorCode(error) !== "SASL_AUTHENTICATION_FAILED") throw error;
        const message = `the ${mechanism} login at ${broker} failed: ${toError(error).message}`;
        throw new OperationalError("SASL_AUTHENTICATION_FAILED", message);
      }
      return lifetimeMs > 0 ? lifetimeMs : Infinity;
    },
  };
}
