import type { X509Certificate } from "node:crypto";
import {
  DER_SEQUENCE,
  derChildren,
  derElements,
  derObjectId,
  derOctets,
  type DerElement,
} from "../../lib/bytes/der.ts";

/** The parts of a certificate that node:crypto does not expose. Source: RFC 5280. */

export interface CertificateFields {
  /** Version 1 has no extensions, so it can't say whether it is an authority. */
  readonly isVersion1: boolean;
  readonly signatureAlgorithm: DerElement | undefined;
  readonly issuer: DerElement | undefined;
  readonly subject: DerElement | undefined;
  readonly extensions: DerElement | undefined;
}

export const EXPLICIT_VERSION = 0xa0;
export const EXPLICIT_EXTENSIONS = 0xa3;

export function fieldsOf(certificate: X509Certificate): CertificateFields {
  const fields = derChildren(derChildren(derElements(certificate.raw)[0])[0]);
  const isVersion1 = fields[0]?.tag !== EXPLICIT_VERSION;
  const [, signatureAlgorithm, issuer, , subject, ...rest] = fields.slice(isVersion1 ? 0 : 1);
  const extensions = rest.find(({ tag }) => tag === EXPLICIT_EXTENSIONS);
  return { isVersion1, signatureAlgorithm, issuer, subject, extensions };
}

export const extensionIds = {
  keyUsage: "2.5.29.15",
  subjectAltName: "2.5.29.17",
  basicConstraints: "2.5.29.19",
  nameConstraints: "2.5.29.30",
  certificatePolicies: "2.5.29.32",
  authorityKeyIdentifier: "2.5.29.35",
  extendedKeyUsage: "2.5.29.37",
  nsCertType: "2.16.840.1.113730.1.1",
} as const;

export interface Extension {
  readonly isCritical: boolean;
  readonly value: Buffer;
}

/** By object identifier. */
export function extensionsOf(certificate: X509Certificate): ReadonlyMap<string, Extension> {
  const { extensions } = fieldsOf(certificate);
  const list = extensions === undefined ? [] : derChildren(derChildren(extensions)[0]).map(derChildren);
  return new Map(
    list.map((parts) => [
      derObjectId(parts[0]),
      { isCritical: parts.length === 3 && parts[1]?.content[0] !== 0, value: derOctets(parts.at(-1)) },
    ]),
  );
}

/** The first eight flags of keyUsage or nsCertType. Without the extension, everything is allowed. */
export function flagsOf(certificate: X509Certificate, name: "keyUsage" | "nsCertType"): number {
  const extension = extensionsOf(certificate).get(extensionIds[name]);
  return extension === undefined ? 0xff : (derElements(extension.value)[0]?.content[1] ?? 0);
}

export type WeakDigest = "MD2" | "MD4" | "MD5" | "SHA-1";

const RSA_PSS = "1.2.840.113549.1.1.10";
const PSS_DIGEST = 0xa0;

/** Signature algorithms, and the digests that RSA-PSS names. */
const WEAK_DIGESTS: Readonly<Record<string, WeakDigest>> = {
  "1.2.840.113549.1.1.2": "MD2",
  "1.2.840.113549.1.1.3": "MD4",
  "1.2.840.113549.1.1.4": "MD5",
  "1.2.840.113549.2.5": "MD5",
  "1.3.14.3.2.3": "MD5",
  "1.2.840.113549.1.1.5": "SHA-1",
  "1.2.840.10040.4.3": "SHA-1",
  "1.2.840.10045.4.1": "SHA-1",
  "1.3.14.3.2.26": "SHA-1",
  "1.3.14.3.2.27": "SHA-1",
  "1.3.14.3.2.29": "SHA-1",
};

/** The digest with which the certificate is signed, if it is a broken one. */
export function weakDigestOf(certificate: X509Certificate): WeakDigest | undefined {
  const [type, parameters] = derChildren(fieldsOf(certificate).signatureAlgorithm);
  if (derObjectId(type) !== RSA_PSS) return WEAK_DIGESTS[derObjectId(type)];
  const digest = parameters?.tag === DER_SEQUENCE && derChildren(parameters).find(({ tag }) => tag === PSS_DIGEST);
  return digest ? WEAK_DIGESTS[derObjectId(derChildren(derChildren(digest)[0])[0])] : "SHA-1";
}
