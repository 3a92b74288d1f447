import { X509Certificate } from "node:crypto";
import process from "node:process";
import type { SecureContextOptions } from "node:tls";
import { namesIssuer } from "../../tls/trust.ts";

/** The versions of Node.js that ignore `allowPartialTrustChain`. */
const WITHOUT_PARTIAL_CHAINS = /^(21|22\.[0-8])\./;
/** What `openssl x509 -addtrust anyExtendedKeyUsage` appends to a certificate. */
const TRUSTED_FOR_ANY_USE = Buffer.from("300830060604551d2500", "hex");

/** As in Java, any certificate in the trust store is an anchor, even if it is not a root. */
export function anchorOptions(trusted: readonly string[]): Pick<SecureContextOptions, "ca" | "allowPartialTrustChain"> {
  if (WITHOUT_PARTIAL_CHAINS.test(process.versions.node)) return { ca: trusted.map(asAnchor) };
  return { ca: [...trusted], allowPartialTrustChain: true };
}

function asAnchor(pem: string): string {
  const certificate = new X509Certificate(pem);
  if (namesIssuer(certificate, certificate)) return pem;
  const base64 = Buffer.concat([certificate.raw, TRUSTED_FOR_ANY_USE]).toString("base64");
  return `-----BEGIN TRUSTED CERTIFICATE-----\n${base64.replace(/.{1,64}/g, "$&\n")}-----END TRUSTED CERTIFICATE-----\n`;
}
