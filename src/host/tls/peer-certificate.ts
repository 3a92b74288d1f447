import type { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { derChildren, derObjectId, type DerElement } from "../../lib/der.ts";
import type { PeerCertificate } from "../tls.ts";
import { fieldsOf } from "./certificate-fields.ts";
import { tlsError } from "./errors.ts";

export function peerCertificate(certificate: X509Certificate): PeerCertificate {
  return {
    subject: subjectOf(certificate),
    expiresMs: Date.parse(certificate.validTo),
    isFor: (host) => isFor(certificate, host),
  };
}

/** As in Java, the common name counts only if the certificate lists no DNS name, and never for an address. */
function isFor(certificate: X509Certificate, host: string): boolean {
  if (isIP(host) !== 0) return certificate.checkIP(host.replace(/%.*/, "")) !== undefined;
  // OpenSSL takes a leading dot to mean any subdomain.
  return /^[^.\0][^\0]*$/.test(host) && certificate.checkHost(host.replace(/\.$/, "")) !== undefined;
}

/** Undefined if the certificate is for `host`. */
export function hostNameError(certificate: X509Certificate, host: string, peer: string): Error | undefined {
  if (isFor(certificate, host)) return undefined;
  const names = certificate.subjectAltName ?? subjectOf(certificate);
  return tlsError("ERR_TLS_HOST_NAME", peer, `wrong host name: its certificate is for ${names}, not for ${host}`);
}

/** The attributes that RFC 2253 has a keyword for. Java prints the others as numbers, with hexadecimal values. */
const KEYWORDS: ReadonlyMap<string, string> = new Map([
  ["2.5.4.3", "CN"],
  ["2.5.4.6", "C"],
  ["2.5.4.7", "L"],
  ["2.5.4.8", "ST"],
  ["2.5.4.9", "STREET"],
  ["2.5.4.10", "O"],
  ["2.5.4.11", "OU"],
  ["0.9.2342.19200300.100.1.1", "UID"],
  ["0.9.2342.19200300.100.1.25", "DC"],
]);

/** The subject as Java's X500Principal.getName prints it. ACLs and mapping rules are written against that form. */
export function subjectOf(certificate: X509Certificate): string {
  return nameText(fieldsOf(certificate).subject);
}

export function issuerOf(certificate: X509Certificate): string {
  return nameText(fieldsOf(certificate).issuer);
}

function nameText(distinguishedName: DerElement | undefined): string {
  return derChildren(distinguishedName)
    .map((name) => derChildren(name).map(attributeText).join("+"))
    .toReversed()
    .join(",");
}

function attributeText(attribute: DerElement): string {
  const [type, value] = derChildren(attribute);
  const id = derObjectId(type);
  const keyword = KEYWORDS.get(id);
  const text = keyword === undefined || value === undefined ? undefined : stringOf(value);
  if (text === undefined) return `${keyword ?? id}=#${value?.encoded.toString("hex") ?? ""}`;
  const escaped = text
    .replace(/[,=+<>#;"\\]/g, "\\$&")
    .replaceAll("\0", "\\00")
    .replace(/^[ \r]+|(?<![ \r])[ \r]+$/g, (spaces) => spaces.replace(/[ \r]/g, "\\$&"));
  return `${keyword}=${escaped}`;
}

const UTF8_STRING = 0x0c;
const BMP_STRING = 0x1e;
/** PrintableString, T61String, IA5String and GeneralString. */
const BYTE_STRINGS: ReadonlySet<number> = new Set([0x13, 0x14, 0x16, 0x1b]);

function stringOf({ tag, content }: DerElement): string | undefined {
  if (tag === UTF8_STRING) return content.toString("utf8");
  if (tag === BMP_STRING && content.length % 2 === 0) return Buffer.from(content).swap16().toString("utf16le");
  return BYTE_STRINGS.has(tag) ? content.toString("latin1") : undefined;
}
