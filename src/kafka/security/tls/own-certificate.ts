import type { X509Certificate } from "node:crypto";
import type { TlsCredentials } from "../../../host/tls.ts";
import { subjectOf } from "../../../host/tls/peer-certificate.ts";
import { dateProblem, isTrusted, parseCertificates } from "../../../host/tls/trust.ts";

export interface CertificateUse {
  /** The credentials in use, if these are to replace them. */
  readonly previous: TlsCredentials | undefined;
  readonly isInterBroker: boolean;
  readonly wallMs: number;
}

/**
 * Why a listener must not use these credentials; undefined if it may. Other brokers are assumed to have stores like this
 * broker's, whether the previous or the new ones. Source: SslFactory.java.
 */
export function credentialsProblem(next: TlsCredentials, use: CertificateUse): string | undefined {
  const { previous, isInterBroker, wallMs } = use;
  const chain = parseCertificates(next.identity?.chain);
  const [own] = chain;
  if (own === undefined)
    return "it has no key: set ssl.keystore.location, or ssl.keystore.key and ssl.keystore.certificate.chain";
  const isKept = previous?.identity?.chain[0] === next.identity?.chain[0];
  const outdated = (previous === undefined ? isInterBroker : !isKept) ? dateProblem(own, wallMs) : undefined;
  if (outdated !== undefined) return `its ${outdated}`;
  if (!isInterBroker) return undefined;
  if (!trusts(next, chain))
    return `its trust store does not trust its own certificate ${subjectOf(own)}, so brokers could not connect to each other: add the authority that signed it`;
  const previousChain = parseCertificates(previous?.identity?.chain);
  const [previousOwn] = previousChain;
  if (previous === undefined || previousOwn === undefined) return undefined;
  if (!trusts(previous, chain) || !trusts(next, previousChain))
    return "the old and the new stores do not trust each other: add the new authority to every broker's trust store first, and remove the old one last";
  if (subjectOf(own) !== subjectOf(previousOwn))
    return `the subject would change from ${subjectOf(previousOwn)} to ${subjectOf(own)}, which needs a restart`;
  const lost = namesOf(previousOwn).filter((name) => !namesOf(own).includes(name));
  return lost.length === 0
    ? undefined
    : `the new certificate lacks ${lost.join(", ")}; dropping a name needs a restart`;
}

function trusts({ trusted }: TlsCredentials, chain: readonly X509Certificate[]): boolean {
  return trusted === undefined || isTrusted(chain, parseCertificates(trusted));
}

function namesOf({ subjectAltName }: X509Certificate): string[] {
  return subjectAltName?.split(", ") ?? [];
}
