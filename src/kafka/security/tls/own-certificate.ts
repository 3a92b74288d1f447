import type { X509Certificate } from "node:crypto";
import type { TlsCredentials } from "../../../host/tls.ts";
import { subjectOf } from "../../../host/tls/peer-certificate.ts";
import { parseCertificates, pathOf } from "../../../host/tls/trust.ts";

/**
 * Why the inter-broker listener must not change to these credentials while it runs; undefined if it may. Other brokers
 * are assumed to have stores like this broker's, whether the previous or the new ones. Source: SslFactory.java.
 */
export function replacementProblem(
  previous: TlsCredentials,
  next: TlsCredentials,
  allows: { readonly sslAllowDnChanges: boolean; readonly sslAllowSanChanges: boolean },
): string | undefined {
  const chain = parseCertificates(next.identity?.chain);
  const previousChain = parseCertificates(previous.identity?.chain);
  const [[own], [previousOwn]] = [chain, previousChain];
  if (own === undefined || previousOwn === undefined) return undefined;
  if (!trusts(previous, chain) || !trusts(next, previousChain))
    return (
      "the old and the new stores do not trust each other: " +
      "add the new authority to every broker's trust store first, and remove the old one last"
    );
  if (!allows.sslAllowDnChanges && subjectOf(own) !== subjectOf(previousOwn))
    return `the subject would change from ${subjectOf(previousOwn)} to ${subjectOf(own)}, which needs a restart`;
  const lost = namesOf(previousOwn).filter((name) => !namesOf(own).includes(name));
  return allows.sslAllowSanChanges || lost.length === 0
    ? undefined
    : `the new certificate lacks ${lost.join(", ")}; dropping a name needs a restart`;
}

function trusts({ trusted }: TlsCredentials, chain: readonly X509Certificate[]): boolean {
  return trusted === undefined || pathOf(chain, parseCertificates(trusted)).isAnchored;
}

function namesOf({ subjectAltName }: X509Certificate): string[] {
  return subjectAltName?.split(", ") ?? [];
}
