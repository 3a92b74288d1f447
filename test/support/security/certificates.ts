import type { TlsCredentials } from "../../../src/host/tls.ts";
import { createAuthority, issueCertificate, type KeyAndCertificate } from "../../../src/host/tls/certificates.ts";
import { Secret } from "../../../src/lib/config/key.ts";

/** Covers both this machine's date and that of any simulated world. */
const ALWAYS = { notBefore: new Date("2000-01-01"), notAfter: new Date("2100-01-01") };
export const EXPIRED = { notBefore: new Date("2000-01-01"), notAfter: new Date("2001-01-01") };

/** A certificate authority. It uses real threads and randomness: make certificates before running a world. */
export class TestAuthority {
  readonly root: KeyAndCertificate;

  private constructor(root: KeyAndCertificate) {
    this.root = root;
  }

  static async create(name = "Test CA", issuer?: TestAuthority): Promise<TestAuthority> {
    return new TestAuthority(await createAuthority({ subject: `CN=${name}`, ...ALWAYS }, issuer?.root));
  }

  issue(subject: string, hosts: readonly string[] = [], dates = ALWAYS): Promise<KeyAndCertificate> {
    return issueCertificate(this.root, { subject, hosts, ...dates });
  }

  /** For `host.tls`: trusts this authority, and presents `own`. */
  credentials(own?: KeyAndCertificate): TlsCredentials {
    return {
      identity: own && { key: new Secret(own.key), chain: [own.certificate] },
      trusted: [this.root.certificate],
      versions: ["TLSv1.2", "TLSv1.3"],
      cipherSuites: [],
    };
  }

  /** The same as ssl.* properties of a broker or a Java client, each on one line. */
  properties(own?: KeyAndCertificate): Record<string, string> {
    return {
      "ssl.truststore.type": "PEM",
      "ssl.truststore.certificates": oneLine(this.root.certificate),
      ...(own && {
        "ssl.keystore.type": "PEM",
        "ssl.keystore.key": oneLine(own.key),
        "ssl.keystore.certificate.chain": oneLine(own.certificate),
      }),
    };
  }
}

function oneLine(pem: string): string {
  return pem.trim().replaceAll("\n", " ");
}
