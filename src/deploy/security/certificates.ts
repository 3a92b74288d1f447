import { createPrivateKey, X509Certificate } from "node:crypto";
import type { KeyAndCertificate } from "../../host/tls/certificates.ts";
import { peerCertificate } from "../../host/tls/peer-certificate.ts";
import { issueIdentity, RENEWAL_MS, type ClusterSecrets } from "../../secure/credentials.ts";

/** The first certificate in a PEM file, if it has a valid one. */
export function certificateIn(pem: Buffer | string | undefined): X509Certificate | undefined {
  try {
    return pem === undefined ? undefined : new X509Certificate(pem);
  } catch {
    return undefined;
  }
}

export function expiresSoon({ validTo }: X509Certificate, nowMs: number): boolean {
  return Date.parse(validTo) - nowMs < RENEWAL_MS;
}

/** The identity in an existing file if it is still good for these hosts, and otherwise a new one. */
export async function currentIdentity(
  secrets: ClusterSecrets,
  existing: Buffer | undefined,
  hosts: readonly string[],
  nowMs: number,
): Promise<KeyAndCertificate> {
  const [, key = "", certificate = ""] = /^(.*?)(-----BEGIN CERTIFICATE-----.*)$/s.exec(String(existing ?? "")) ?? [];
  const parsed = certificateIn(certificate);
  const isGood =
    parsed !== undefined &&
    isPair(key, parsed) &&
    parsed.verify(new X509Certificate(secrets.authority.certificate).publicKey) &&
    !expiresSoon(parsed, nowMs) &&
    hosts.every((host) => peerCertificate(parsed).isFor(host));
  const names = hosts.map((host) => host.replace(/\.$/, ""));
  return isGood ? { key, certificate } : issueIdentity(secrets, names, nowMs);
}

export function isPair(key: string, certificate: X509Certificate | undefined): boolean {
  try {
    return certificate?.checkPrivateKey(createPrivateKey(key)) === true;
  } catch {
    return false;
  }
}
