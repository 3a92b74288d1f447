import type { ClientTls, TlsCredentials } from "../../../host/tls.ts";
import { followStores, type StoresHost } from "../../../host/tls/client-stores.ts";
import { ALLOW_WEAK } from "../../../host/tls/keys.ts";
import { Secret } from "../../../lib/config/key.ts";
import { OperationalError } from "../../../lib/error.ts";
import { fileSource, loadCredentials, pemSource, verifiesHostName, type SslSettings } from "./ssl-settings.ts";
import { checkedSslKeys, isTypeOfAbsentStore, unsupportedSslValue } from "./supported-values.ts";
import { authoritySource } from "../../../host/tls/authority-source.ts";

/** librdkafka's names for a client's files and PEM texts. Its other names are the same as Java's. */
const LIBRDKAFKA_KEY_FILES = ["ssl.key.location", "ssl.certificate.location"];
const LIBRDKAFKA_KEY_TEXTS = ["ssl.key.pem", "ssl.certificate.pem"];
const FILE_KEYS = ["ssl.keystore.location", "ssl.truststore.location", "ssl.ca.location", ...LIBRDKAFKA_KEY_FILES];

/** Restrictions of librdkafka's that can't be applied, and so must not be ignored. */
const REFUSED = ["ssl.crl.location", "ssl.curves.list", "ssl.sigalgs.list", "ssl.providers", "ssl.engine.location"];

/** The properties that `clientTlsOf` reads. */
export const clientTlsKeys: readonly string[] = [
  ...checkedSslKeys,
  ALLOW_WEAK,
  "ssl.cipher.suites",
  "ssl.keystore.location",
  "ssl.keystore.password",
  "ssl.key.password",
  "ssl.keystore.key",
  "ssl.keystore.certificate.chain",
  "ssl.truststore.location",
  "ssl.truststore.password",
  "ssl.truststore.certificates",
  "ssl.ca.location",
  "ssl.ca.pem",
  "enable.ssl.certificate.verification",
  ...LIBRDKAFKA_KEY_FILES,
  ...LIBRDKAFKA_KEY_TEXTS,
  ...REFUSED,
];

/** Reads a client's TLS properties by Java's or librdkafka's names. Throws ERR_CONFIG, or as `loadCredentials` does. */
export async function clientTlsOf(host: StoresHost, properties: ReadonlyMap<string, string>): Promise<ClientTls> {
  const text = (key: string): string | undefined => {
    const value = properties.get(key)?.trim();
    // librdkafka's word for no host name verification.
    return key === "ssl.endpoint.identification.algorithm" && value?.toLowerCase() === "none" ? "" : value;
  };
  const list = (key: string): string[] =>
    (text(key) ?? "")
      .split(/[,:]/)
      .map((item) => item.trim())
      .filter((item) => item !== "");
  const secret = (key: string): Secret | undefined => (properties.has(key) ? new Secret(text(key) ?? "") : undefined);
  for (const key of clientTlsKeys) {
    const value = text(key);
    const problem = value === undefined || isTypeOfAbsentStore(key, text) ? undefined : problemOf(key, value);
    if (problem !== undefined) throw new OperationalError("ERR_CONFIG", `${key}: ${problem}`);
  }
  const ssl: SslSettings = {
    sslProtocol: text("ssl.protocol") ?? "TLSv1.3",
    sslEnabledProtocols: list("ssl.enabled.protocols"),
    sslCipherSuites: list("ssl.cipher.suites"),
    sslKeystoreLocation: text("ssl.keystore.location"),
    sslKeystorePassword: secret("ssl.keystore.password"),
    sslKeyPassword: secret("ssl.key.password"),
    sslKeystoreKey: secret("ssl.keystore.key"),
    sslKeystoreCertificateChain: secret("ssl.keystore.certificate.chain"),
    sslTruststoreLocation: text("ssl.truststore.location"),
    sslTruststorePassword: secret("ssl.truststore.password"),
    sslTruststoreCertificates: secret("ssl.truststore.certificates"),
    sslEndpointIdentificationAlgorithm: text("ssl.endpoint.identification.algorithm") ?? "https",
    odradekSslAllowWeakCertificates: text(ALLOW_WEAK)?.toLowerCase() === "true",
  };
  const load = async (): Promise<TlsCredentials> =>
    loadCredentials(host, ssl, {
      keyStore: [
        ...LIBRDKAFKA_KEY_FILES.flatMap((key) => fileSource(key, text(key))),
        ...LIBRDKAFKA_KEY_TEXTS.flatMap((key) => pemSource(key, secret(key))),
      ],
      trustStore: [
        ...(await authoritySource(host.disk, "ssl.ca.location", text("ssl.ca.location"))),
        ...pemSource("ssl.ca.pem", secret("ssl.ca.pem")),
      ],
    });
  const paths = FILE_KEYS.flatMap((key) => text(key) || []);
  return followStores(host, { name: "ssl", paths, verifiesHostName: verifiesHostName(ssl), load });
}

function problemOf(key: string, value: string): string | undefined {
  if (key === "enable.ssl.certificate.verification" && !/^(true|t|1)$/i.test(value))
    return "certificates are always verified: name the broker's authority in ssl.ca.location instead";
  if (key === ALLOW_WEAK && !/^(true|false)$/i.test(value)) return "expected true or false";
  return REFUSED.includes(key) && value !== "" ? "not supported: remove it" : unsupportedSslValue(key, value);
}
