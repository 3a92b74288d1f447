import { createPrivateKey, X509Certificate } from "node:crypto";
import forge from "node-forge";
import { must } from "../../lib/assert.ts";
import { toError } from "../../lib/error.ts";
import { wrongPassword, type StoreContent, type StorePasswords } from "./store-content.ts";

const { asn1, pki, pkcs12 } = forge;

/** keytool marks trusted certificates with this attribute. The library reports only attributes that it has names for. */
pki.oids["2.16.840.1.113894.746875.1.1"] = "trustedKeyUsage";

/** Node's own PKCS12 reader opens neither trust stores nor the RC2 encryption of Java 8's keytool. */
export function readPkcs12(bytes: Buffer, passwords: StorePasswords): StoreContent {
  const bags = decrypt(bytes, passwords.store).safeContents.flatMap(({ safeBags }) => safeBags);
  const keys = bags
    .filter(({ type }) => type === pki.oids["pkcs8ShroudedKeyBag"] || type === pki.oids["keyBag"])
    .map(({ key, asn1: info }) =>
      createPrivateKey(key ? pki.privateKeyToPem(key) : { key: der(info), format: "der", type: "pkcs8" }),
    );
  const certificateBags = bags.filter(({ type }) => type === pki.oids["certBag"]);
  const isTrusted = ({ attributes }: forge.pkcs12.Bag): boolean =>
    keys.length === 0 || "trustedKeyUsage" in attributes || "localKeyId" in attributes;
  return {
    keys,
    certificates: certificateBags.map(certificateOf),
    trusted: certificateBags.filter(isTrusted).map(certificateOf),
  };
}

function decrypt(bytes: Buffer, password: string | undefined): forge.pkcs12.Pkcs12Pfx {
  const store = asn1.fromDer(bytes.toString("latin1"));
  try {
    return pkcs12.pkcs12FromAsn1(store, password ?? "");
  } catch (error) {
    throw /password|decrypt/i.test(toError(error).message) ? wrongPassword("store", password) : error;
  }
}

/** The library takes RSA certificates apart, and would write the algorithm of an ECDSA signature back wrongly. */
function certificateOf({ cert, asn1: whole }: forge.pkcs12.Bag): X509Certificate {
  if (!cert) return new X509Certificate(der(whole));
  const rebuilt = pki.certificateToAsn1(cert);
  const signed = cert.tbsCertificate.value as forge.asn1.Asn1[];
  const algorithm = signed.find(
    ({ tagClass, type }) => tagClass === asn1.Class.UNIVERSAL && type === asn1.Type.SEQUENCE,
  );
  (rebuilt.value as forge.asn1.Asn1[])[1] = must(algorithm, "a certificate's signature algorithm");
  return new X509Certificate(der(rebuilt));
}

function der(value: forge.asn1.Asn1): Buffer {
  return Buffer.from(asn1.toDer(value).getBytes(), "latin1");
}
