import type { X509Certificate } from "node:crypto";
import type { TLSSocket } from "node:tls";
import { errorCode } from "../../../lib/error.ts";
import type { TlsCredentials } from "../../tls.ts";
import {
  chainProblem,
  isDirectlyTrusted,
  portabilityProblem,
  refusalOf,
  weakProblem,
  type ChainProblem,
  type Role,
} from "../../tls/chain-problems.ts";
import { tlsError } from "../../tls/errors.ts";
import { subjectOf } from "../../tls/peer-certificate.ts";
import { namesIssuer, parseCertificates, pathOf } from "../../tls/trust.ts";
import { issuersAsSent, linkedIssuers } from "./tls-peer.ts";

/** OpenSSL's verdicts on chains that Java may accept. */
const DISPUTED = ["DEPTH_ZERO_SELF_SIGNED_CERT", "CERT_SIGNATURE_FAILURE", "INVALID_PURPOSE", "CERT_HAS_EXPIRED"];

/** Why the peer's certificate is refused; undefined if it is accepted. `role` is the peer's. */
export function trustError(
  socket: TLSSocket,
  certificate: X509Certificate,
  { credentials, peer, role }: { readonly credentials: TlsCredentials; readonly peer: string; readonly role: Role },
): Error | undefined {
  // Node publishes OpenSSL's verdict only for the sockets of its own servers.
  const error = (socket as unknown as { ssl: { verifyError(): Error | null | undefined } }).ssl.verifyError();
  if (!error && credentials.allowsWeak !== true) return undefined;
  const linked = [certificate, ...linkedIssuers(socket, credentials)];
  // A chain that OpenSSL has accepted must be checked whole.
  const chain = error || isComplete(linked, credentials) ? linked : [certificate, ...issuersAsSent(socket)];
  const refusal = (problem: ChainProblem | undefined): Error | undefined => problem && refusalOf(problem, peer);
  // OpenSSL accepts SHA-1 only together with MD5 and keys of any size, so those are refused here.
  if (!error && credentials.trusted === undefined) return refusal(weakProblem(chain, true));
  const wallMs = Date.now();
  if (!error) return refusal(chainProblem(chain, role, credentials, wallMs));
  if (DISPUTED.includes(errorCode(error) ?? "") && isDirectlyTrusted(chain, role, credentials, wallMs))
    return undefined;
  return (
    refusal(chainProblem(chain, role, credentials, wallMs) ?? portabilityProblem(chain)) ??
    tlsError("ERR_TLS_UNTRUSTED", peer, `its certificate ${subjectOf(certificate)} is not trusted (${error.message})`)
  );
}

function isComplete(chain: readonly X509Certificate[], { trusted }: TlsCredentials): boolean {
  if (trusted === undefined) return chain.some((one) => namesIssuer(one, one));
  return pathOf(chain, parseCertificates(trusted)).isAnchored;
}
