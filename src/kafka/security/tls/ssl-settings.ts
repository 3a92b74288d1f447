import type { Host } from "../../../host/host.ts";
import { tlsVersions, type TlsCredentials, type TlsVersion } from "../../../host/tls.ts";
import { loadTrustedOrDefault, type TrustHost } from "../../../host/tls/default-trust.ts";
import { loadIdentity, type StoreSource } from "../../../host/tls/stores.ts";
import { Secret } from "../../../lib/config/key.ts";
import { OperationalError } from "../../../lib/error.ts";

/** The ssl.* configs that brokers and clients share. */
export interface SslSettings {
  readonly sslProtocol: string;
  readonly sslEnabledProtocols: readonly string[];
  readonly sslCipherSuites: readonly string[];
  readonly sslKeystoreLocation: string | undefined;
  readonly sslKeystorePassword: Secret | undefined;
  readonly sslKeyPassword: Secret | undefined;
  readonly sslKeystoreKey: Secret | undefined;
  readonly sslKeystoreCertificateChain: Secret | undefined;
  readonly sslTruststoreLocation: string | undefined;
  readonly sslTruststorePassword: Secret | undefined;
  readonly sslTruststoreCertificates: Secret | undefined;
  readonly sslEndpointIdentificationAlgorithm: string;
  readonly odradekSslAllowWeakCertificates: boolean;
}

/** `more` has the stores that a client names in other ways. Throws ERR_TLS_STORE or ERR_TLS_SETTINGS. */
export async function loadCredentials(
  host: TrustHost & Pick<Host, "tls">,
  ssl: SslSettings,
  more?: { readonly keyStore: readonly StoreSource[]; readonly trustStore: readonly StoreSource[] },
): Promise<TlsCredentials> {
  const keyTexts = [
    ...pemSource("ssl.keystore.key", ssl.sslKeystoreKey),
    ...pemSource("ssl.keystore.certificate.chain", ssl.sslKeystoreCertificateChain),
  ];
  const keyFile = fileSource("ssl.keystore.location", ssl.sslKeystoreLocation, ssl.sslKeystorePassword);
  const keyStore = [...keyFile, ...keyTexts, ...(more?.keyStore ?? [])];
  const trustStores = [
    ...fileSource("ssl.truststore.location", ssl.sslTruststoreLocation, ssl.sslTruststorePassword),
    ...pemSource("ssl.truststore.certificates", ssl.sslTruststoreCertificates),
    ...(more?.trustStore ?? []),
  ];
  const [trustStore] = trustStores;
  const rivals = keyFile.length > 0 && keyStore.length > 1 ? keyStore.slice(0, 2) : trustStores;
  if (rivals.length > 1)
    throw new OperationalError("ERR_TLS_SETTINGS", `set only one of ${rivals.map((one) => one.setting).join(" and ")}`);
  const credentials: TlsCredentials = {
    identity: keyStore.length === 0 ? undefined : await loadIdentity(host.disk, keyStore, ssl.sslKeyPassword),
    ...(await loadTrustedOrDefault(host, trustStore)),
    allowsWeak: ssl.odradekSslAllowWeakCertificates,
    versions: versionsOf(ssl),
    cipherSuites: ssl.sslCipherSuites,
  };
  host.tls.check(credentials);
  return credentials;
}

/** What to watch for a reload: every ssl.* value of the config, and the files among them. */
export function inputsOf(ssl: SslSettings): { readonly settings: string; readonly paths: readonly string[] } {
  const values = Object.entries(ssl).filter(([name]) => name.startsWith("ssl"));
  return {
    settings: JSON.stringify(values.map(([, value]): unknown => (value instanceof Secret ? value.reveal() : value))),
    paths: [ssl.sslKeystoreLocation ?? "", ssl.sslTruststoreLocation ?? ""].filter((path) => path !== ""),
  };
}

export function verifiesHostName(ssl: SslSettings): boolean {
  return ssl.sslEndpointIdentificationAlgorithm !== "";
}

/** As in Java, ssl.protocol only supplies the default for an empty ssl.enabled.protocols. */
function versionsOf({ sslProtocol, sslEnabledProtocols }: SslSettings): TlsVersion[] {
  if (sslEnabledProtocols.length > 0) return tlsVersions.filter((version) => sslEnabledProtocols.includes(version));
  return sslProtocol === "TLSv1.2" ? ["TLSv1.2"] : ["TLSv1.2", "TLSv1.3"];
}

export function fileSource(setting: string, path: string | undefined, password?: Secret): StoreSource[] {
  return path === undefined || path === "" ? [] : [{ setting, path, password }];
}

export function pemSource(setting: string, pem: Secret | undefined): StoreSource[] {
  return pem === undefined || pem.reveal() === "" ? [] : [{ setting, pem }];
}
