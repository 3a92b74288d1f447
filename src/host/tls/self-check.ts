import type { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { errorCode, isOperational, toError } from "../../lib/error.ts";
import type { Host } from "../host.ts";
import type { LogFields } from "../log.ts";
import type { ClientAuth, TlsCredentials } from "../tls.ts";
import { chainProblem, portabilityProblem, type ChainProblem } from "./chain-problems.ts";
import { TlsFailure } from "./errors.ts";
import { peerCertificate, subjectOf } from "./peer-certificate.ts";
import { describeOwn, type StoreProblem } from "./remedies.ts";
import { parseCertificates, pathOf } from "./trust.ts";

export interface PortUse {
  /** Whether peers connect with stores like these. Other clients are assumed to trust the certificate's authority. */
  readonly isForPeers: boolean;
  readonly clientAuth: ClientAuth;
  /** The host that clients expect in the certificate, and the config that sets it. Undefined if it is not verified. */
  readonly expected: { readonly host: string; readonly setting: string } | undefined;
}

export interface SelfCheck {
  /** Why the handshake fails. */
  readonly failure: StoreProblem | undefined;
  /** What works here, but is weak or fails with some clients. */
  readonly cautions: readonly StoreProblem[];
}

/** Does a handshake of a port's credentials with themselves. Servers and `odradek doctor` both report the result. */
export async function checkOwnPort(
  { tls, clock }: Pick<Host, "tls" | "clock">,
  credentials: TlsCredentials,
  { isForPeers, clientAuth: asked, expected }: PortUse,
): Promise<SelfCheck> {
  const chain = parseCertificates(credentials.identity?.chain);
  const [own] = chain;
  if (own === undefined) return { failure: undefined, cautions: [] };
  const describe = (problem: ChainProblem): StoreProblem => describeOwn(problem, credentials, expected?.host);
  const { path, isAnchored } = pathOf(chain, parseCertificates(credentials.trusted));
  const clientAuth = isForPeers ? asked : "none";
  const client = isForPeers || isAnchored ? credentials : { ...credentials, trusted: chain.slice(-1).map(String) };
  const explain = (verifier: TlsCredentials): ChainProblem | undefined =>
    chainProblem(chain, "server", verifier, clock.wallMs()) ??
    (clientAuth === "none" ? undefined : chainProblem(chain, "client", verifier, clock.wallMs()));
  try {
    await tls.selfTest({ credentials, clientAuth }, client);
  } catch (error) {
    if (!isOperational(error)) throw error;
    return { failure: describe(explain(client) ?? portabilityProblem(path) ?? otherProblem(own, error)), cautions: [] };
  }
  const cautions = [
    credentials.allowsWeak === true
      ? explain({ ...client, trusted: path.slice(-1).map(String), allowsWeak: false })
      : undefined,
    portabilityProblem(path),
    // A lone certificate from an unknown issuer is either meant for other clients, or lacks its intermediate.
    !isAnchored && credentials.trusted !== undefined && chain.length === 1 ? explain(credentials) : undefined,
  ];
  const wrongName = hostNameProblem(own, expected);
  return {
    failure: wrongName && describe(wrongName),
    cautions: cautions.flatMap((one) => (one ? [describe(one)] : [])),
  };
}

/** Whether the credentials in use already fail in this way, so that replacing them makes nothing worse. */
export async function failsAlike(
  host: Pick<Host, "tls" | "clock">,
  current: TlsCredentials,
  use: PortUse,
  { code }: StoreProblem,
): Promise<boolean> {
  const [own] = parseCertificates(current.identity?.chain);
  // Another failure, such as an expired certificate, would hide this one.
  if (code === "ERR_TLS_HOST_NAME") return own !== undefined && hostNameProblem(own, use.expected) !== undefined;
  return (await checkOwnPort(host, current, use)).failure?.code === code;
}

function hostNameProblem(certificate: X509Certificate, expected: PortUse["expected"]): ChainProblem | undefined {
  if (expected === undefined || peerCertificate(certificate).isFor(expected.host)) return undefined;
  const { host, setting } = expected;
  const names = certificate.subjectAltName;
  const rule = isIP(host) === 0 ? "and its CN is another name" : "which an IP address needs";
  const why = names === undefined ? `it has no subjectAltName, ${rule}` : `its subjectAltName is ${names}`;
  return {
    code: "ERR_TLS_HOST_NAME",
    cause: `certificate ${subjectOf(certificate)} is not for ${host}, the host in ${setting}: ${why}`,
    advice: `use a host name of the certificate in ${setting}, or issue it for this one`,
    remedy: "reissue",
    certificate,
  };
}

function otherProblem(certificate: X509Certificate, error: unknown): ChainProblem {
  const type = certificate.publicKey.asymmetricKeyType?.toUpperCase();
  const problem = error instanceof TlsFailure ? error.problem : toError(error).message;
  const cause = `certificate ${subjectOf(certificate)} fails a handshake: ${problem}`;
  const mayLackCipherSuite = errorCode(error) === "ERR_TLS_HANDSHAKE" || errorCode(error) === "ERR_TLS_SETTINGS";
  const advice = mayLackCipherSuite
    ? `enable a cipher suite for its ${type} key, or leave the cipher suites unset`
    : "check it with openssl verify -CAfile ca.pem -untrusted chain.pem own.crt";
  return { code: "ERR_TLS_HANDSHAKE", cause, advice, certificate };
}

/** Logs what does not stop the port from opening. */
export function logSelfCheck(log: Host["log"], fields: LogFields, { failure, cautions }: SelfCheck): void {
  if (failure !== undefined)
    log.warn("TLS handshakes with this port will fail", { ...fields, reason: failure.reason, action: failure.action });
  for (const { reason, action } of cautions)
    log.warn("Some clients will refuse this TLS certificate", { ...fields, reason, action });
}
