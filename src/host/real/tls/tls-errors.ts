import { errorCode } from "../../../lib/error.ts";
import { tlsError, TlsFailure, type TlsErrorCode } from "../../tls/errors.ts";

const NOT_TLS = /(WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG)$/;

/** By the end of Node's error code. An alert is the peer's verdict on this side. */
const CAUSES: readonly (readonly [RegExp, TlsErrorCode, string])[] = [
  [NOT_TLS, "ERR_TLS_PLAINTEXT", "it answered in plaintext"],
  [/DID_NOT_RETURN_A_CERTIFICATE$/, "ERR_TLS_CERTIFICATE_REQUIRED", "it sent no certificate"],
  [/ALERT_CERTIFICATE_REQUIRED$/, "ERR_TLS_CERTIFICATE_REQUIRED", "it requires a client certificate"],
  [/ALERT_CERTIFICATE_EXPIRED$/, "ERR_TLS_EXPIRED", "it reports that this side's certificate has expired"],
  [
    /ALERT_(UNKNOWN_CA|BAD_CERTIFICATE|CERTIFICATE_UNKNOWN)$/,
    "ERR_TLS_UNTRUSTED",
    "it rejected this side's certificate",
  ],
  [/(UNSUPPORTED_PROTOCOL|ALERT_PROTOCOL_VERSION)$/, "ERR_TLS_HANDSHAKE", "no common TLS version"],
  [/NO_SUITABLE_SIGNATURE_ALGORITHM$/, "ERR_TLS_HANDSHAKE", "it supports no signature with this side's kind of key"],
  [/NO_SHARED_CIPHER$/, "ERR_TLS_HANDSHAKE", "no common cipher suite"],
  [/ALERT_HANDSHAKE_FAILURE$/, "ERR_TLS_HANDSHAKE", "it found no common cipher suite, or wants a client certificate"],
];

/** Rewords OpenSSL's errors, and returns others as they are. In TLS 1.3 a client's refusal follows its handshake. */
export function explainTlsError(error: Error, peer: string, side: "client" | "server"): Error {
  const code = errorCode(error) ?? "";
  if (!code.startsWith("ERR_SSL_")) return error;
  // A server has seen the client begin with TLS. Java's client gives up with a record that is not encrypted.
  if (side === "server" && NOT_TLS.test(code))
    return tlsError("ERR_TLS_HANDSHAKE", peer, "it broke off, as when it rejects this side's certificate or host name");
  const known = CAUSES.find(([pattern]) => pattern.test(code));
  if (known !== undefined) return tlsError(known[1], peer, known[2]);
  const reason = code.slice("ERR_SSL_".length).toLowerCase().replaceAll("_", " ");
  return new TlsFailure("ECONNRESET", `the TLS connection with ${peer} failed: ${reason}`, reason);
}
