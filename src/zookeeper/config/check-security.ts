import type { ConfigReading } from "../../lib/config/read.ts";
import type { Properties } from "../../lib/java/properties.ts";
import type { memberKeys } from "./member-keys.ts";
import { isAuthProviderKey, SASL_PROVIDER, X509_PROVIDER } from "./security-keys.ts";

type Reading = ConfigReading<typeof memberKeys>;

export function checkSecurity(reading: Reading, isQuorum: boolean): void {
  const { values } = reading;
  const servesTls = values.secureClientPort > 0 || values.clientPortUnification;
  if (servesTls) checkTls(reading, "ssl", values.secureClientPort > 0 ? "secureClientPort" : "client.portUnification");
  if (isQuorum && (values.sslQuorum || values.portUnification))
    checkTls(reading, "ssl.quorum", values.sslQuorum ? "sslQuorum" : "portUnification");
  reading.expect(!servesTls || values.sslAuthProvider === "x509", ["ssl.authProvider"], "only x509 is supported");
  reading.expect(
    values.secureClientPort === 0 || values.secureClientPort !== values.clientPort,
    ["secureClientPort", "clientPort"],
    "the two must differ: set client.portUnification=true to serve TLS and plaintext on one port",
  );
  reading.expect(
    values.quorumAuthEnableSasl || !(values.quorumAuthLearnerRequireSasl || values.quorumAuthServerRequireSasl),
    ["quorum.auth.learnerRequireSasl", "quorum.auth.serverRequireSasl"],
    "requires quorum.auth.enableSasl=true",
  );
  reading.expect(
    values.quorumAuthLearnerRequireSasl || !values.quorumAuthServerRequireSasl,
    ["quorum.auth.serverRequireSasl"],
    "requires quorum.auth.learnerRequireSasl=true, or the members would refuse each other",
  );
}

function checkTls(
  reading: Reading,
  prefix: "ssl" | "ssl.quorum",
  cause: "secureClientPort" | "client.portUnification" | "sslQuorum" | "portUnification",
): void {
  const { values } = reading;
  const name = prefix === "ssl" ? "ssl" : "sslQuorum";
  reading.expect(Boolean(values[`${name}KeyStoreLocation`]), [cause], `requires ${prefix}.keyStore.location`);
  // Without a trust store, the certificate of any public web site would be accepted.
  const needsTrust = prefix === "ssl.quorum" || values.sslClientAuth !== "none";
  reading.expect(
    !needsTrust || Boolean(values[`${name}TrustStoreLocation`]),
    [cause],
    `requires ${prefix}.trustStore.location, to check the certificates of those who connect`,
  );
  const noRevocation = "certificates are not checked for revocation: remove the line, and issue short-lived ones";
  reading.expect(!values[`${name}Crl`], [`${prefix}.crl`], noRevocation);
  reading.expect(!values[`${name}Ocsp`], [`${prefix}.ocsp`], noRevocation);
}

/** The ACL schemes that `authProvider.*` lines add. */
export function readAuthSchemes(reading: Reading, properties: Properties): ReadonlySet<"sasl" | "x509"> {
  const schemes = new Set<"sasl" | "x509">();
  for (const property of properties.values()) {
    if (!isAuthProviderKey(property.key)) continue;
    const className = property.value.trim();
    if (className === SASL_PROVIDER) schemes.add("sasl");
    else if (className === X509_PROVIDER) schemes.add("x509");
    else if (!/\.(?:Digest|IP)AuthenticationProvider$/.test(className))
      reading.warn(property, "Java classes can't be loaded, so an ACL of this provider's scheme allows nobody", [
        "needs-java",
      ]);
  }
  return schemes;
}
