import type { Host } from "../../../host/host.ts";
import type { TlsCredentials } from "../../../host/tls.ts";
import { Secret } from "../../../lib/config/key.ts";
import { loadCredentials, verifiesHostName, type SslSettings } from "./ssl-settings.ts";

export async function clientTlsOf(
  host: Pick<Host, "disk" | "tls">,
  properties: ReadonlyMap<string, string>,
): Promise<{ readonly credentials: TlsCredentials; readonly verifiesHostName: boolean }> {
  const text = (key: string): string | undefined => properties.get(key)?.trim();
  const list = (key: string): string[] => (text(key) ?? "").split(/\s*,\s*/).filter((item) => item !== "");
  const secret = (key: string): Secret | undefined => (properties.has(key) ? new Secret(text(key) ?? "") : undefined);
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
  };
  return { credentials: await loadCredentials(host, ssl), verifiesHostName: verifiesHostName(ssl) };
}
