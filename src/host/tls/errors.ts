import { NoResponse } from "../no-response.ts";
import { errorCode, OperationalError } from "../../lib/error.ts";
import type { OperationalCode } from "../../lib/error-codes.ts";

const ADVICE = {
  ERR_TLS_UNTRUSTED: "add the authority that signed it to the trust store",
  ERR_TLS_EXPIRED: "renew it, or correct this machine's clock",
  ERR_TLS_HOST_NAME: "connect by a name that it lists, or issue a certificate with this name",
  ERR_TLS_CERTIFICATE_REQUIRED: "give the client a key store with a certificate that the server trusts",
  ERR_TLS_PLAINTEXT: "use the same security protocol on both sides",
  ERR_TLS_HANDSHAKE: "compare the certificates, TLS versions and cipher suites of both sides",
} as const;

export type TlsErrorCode = keyof typeof ADVICE;

/** A connection that failed in TLS, as opposed to below it or in the protocol that it carries. */
export class TlsFailure extends OperationalError {
  readonly #problem: string;

  constructor(code: OperationalCode, message: string, problem = message) {
    super(code, message);
    this.#problem = problem;
  }

  /** What went wrong, for a message that has its own subject and advice. */
  get problem(): string {
    return this.#problem;
  }
}

class HandshakeTimeout extends NoResponse {}

/** Unlike `isTlsError`, it includes the failures that another attempt may not meet. */
export function failedInTls(error: unknown): boolean {
  return error instanceof TlsFailure || error instanceof HandshakeTimeout;
}

/** A handshake that failed for a reason that another attempt would meet again. */
export function tlsError(
  code: TlsErrorCode,
  peer: string,
  what: string,
  advice: string = ADVICE[code],
): OperationalError {
  return new TlsFailure(code, `TLS handshake with ${peer} failed: ${what}; ${advice}`, what);
}

export function isTlsError(error: unknown): boolean {
  return Object.hasOwn(ADVICE, errorCode(error) ?? "");
}

export function handshakeTimeout(peer: string, timeoutMs: number): OperationalError {
  return new HandshakeTimeout("ETIMEDOUT", `TLS handshake with ${peer} timed out after ${timeoutMs} ms`);
}

/** A plaintext server closes the connection like this, but so does a server that is stopping or is full. */
export function handshakeClosed(peer: string, side: "client" | "server"): OperationalError {
  const hint = side === "client" ? "; check that this port uses TLS, and not plaintext" : "";
  return new TlsFailure("ECONNRESET", `${peer} closed the connection during the TLS handshake${hint}`);
}

/** A fatal "unexpected message" alert. It lets a plaintext client recognise that the port uses TLS. */
export const PLAINTEXT_ALERT = Buffer.of(0x15, 0x03, 0x03, 0x00, 0x02, 0x02, 0x0a);

/** Whether a server's first bytes are a TLS alert or handshake record. No first response is that large. */
export function beginsTlsRecord(firstBytes: Buffer): boolean {
  return firstBytes[0] === 0x15 || firstBytes[0] === 0x16;
}
