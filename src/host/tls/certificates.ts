import { KeyObject, webcrypto } from "node:crypto";
import { isIP } from "node:net";

/** A certificate and its unencrypted private key, both in PEM format. */
export interface KeyAndCertificate {
  readonly key: string;
  readonly certificate: string;
}

export interface CertificateRequest {
  /** Most specific attribute first, as Java prints it: `CN=alice,O=Example`. */
  readonly subject: string;
  /** The host names and addresses that a server's certificate is for. */
  readonly hosts?: readonly string[];
  readonly notBefore: Date;
  readonly notAfter: Date;
}

/** P-256 keys take a millisecond to make, and every Kafka client supports them. */
const ALGORITHM = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };

/** Makes a certificate authority: a root, or with `issuer` an intermediate one. */
export function createAuthority(request: CertificateRequest, issuer?: KeyAndCertificate): Promise<KeyAndCertificate> {
  return create(request, issuer, true);
}

/** Makes a certificate that serves both a server and a client, as a broker's must. */
export function issueCertificate(issuer: KeyAndCertificate, request: CertificateRequest): Promise<KeyAndCertificate> {
  return create(request, issuer, false);
}

async function create(
  { subject, hosts = [], notBefore, notAfter }: CertificateRequest,
  issuer: KeyAndCertificate | undefined,
  isAuthority: boolean,
): Promise<KeyAndCertificate> {
  // oxlint-disable-next-line import/no-unassigned-import -- the library needs this polyfill loaded first.
  await import("reflect-metadata");
  const x509 = await import("@peculiar/x509");
  const { subtle } = webcrypto;
  const keys = await subtle.generateKey(ALGORITHM, true, ["sign", "verify"]);
  const name = new x509.Name(new x509.Name(subject).toJSON().toReversed());
  const parent = issuer && new x509.X509Certificate(issuer.certificate);
  const { digitalSignature, keyCertSign, cRLSign } = x509.KeyUsageFlags;
  const names = hosts.map((value) => ({ type: isIP(value) === 0 ? ("dns" as const) : ("ip" as const), value }));
  const certificate = await x509.X509CertificateGenerator.create({
    subject: name,
    issuer: parent?.subjectName ?? name,
    notBefore,
    notAfter,
    signingAlgorithm: ALGORITHM,
    publicKey: keys.publicKey,
    signingKey:
      issuer === undefined
        ? keys.privateKey
        : await subtle.importKey("pkcs8", x509.PemConverter.decodeFirst(issuer.key), ALGORITHM, false, ["sign"]),
    extensions: [
      new x509.BasicConstraintsExtension(isAuthority, undefined, true),
      new x509.KeyUsagesExtension(isAuthority ? keyCertSign | cRLSign : digitalSignature, true),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
      await x509.AuthorityKeyIdentifierExtension.create(parent?.publicKey ?? keys.publicKey),
      ...(isAuthority
        ? []
        : [new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth, x509.ExtendedKeyUsage.clientAuth])]),
      ...(names.length === 0 ? [] : [new x509.SubjectAlternativeNameExtension(names)]),
    ],
  });
  return {
    key: KeyObject.from(keys.privateKey).export({ type: "pkcs8", format: "pem" }).toString(),
    certificate: `${certificate.toString("pem")}\n`,
  };
}
