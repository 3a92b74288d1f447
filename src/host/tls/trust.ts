import { X509Certificate } from "node:crypto";
import { subjectOf } from "./peer-certificate.ts";

export function parseCertificates(pems: readonly string[] = []): X509Certificate[] {
  return pems.map((pem) => new X509Certificate(pem));
}

export function isSignedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  return certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
}

/**
 * Whether the chain leads from its first certificate to a trusted one, whatever the date. This serves checks of the
 * configuration and the simulation: real handshakes are verified by OpenSSL.
 */
export function isTrusted(chain: readonly X509Certificate[], trusted: readonly X509Certificate[]): boolean {
  const [first, ...issuers] = chain;
  if (first === undefined) return false;
  if (trusted.some((one) => one.raw.equals(first.raw) || isSignedBy(first, one))) return true;
  return issuers[0]?.ca === true && isSignedBy(first, issuers[0]) && isTrusted(issuers, trusted);
}

/** Undefined if the certificate is valid at that time. */
export function dateProblem(certificate: X509Certificate, wallMs: number): string | undefined {
  const { validFrom, validTo } = certificate;
  if (wallMs > Date.parse(validTo)) return `certificate ${subjectOf(certificate)} has expired (on ${validTo})`;
  if (wallMs < Date.parse(validFrom)) return `certificate ${subjectOf(certificate)} is not valid before ${validFrom}`;
  return undefined;
}
