import type { Host } from "../../../host/host.ts";
import { tlsVersions, type TlsCredentials, type TlsVersion } from "../../../host/tls.ts";
import { loadIdentity, loadTrusted, type StoreSource } from "../../../host/tls/stores.ts";
import type { Secret } from "../../../lib/config/key.ts";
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
}

/** Throws ERR_TLS_STORE or ERR_TLS_SETTINGS. */
export async function loadCredentials(host: Pick<Host, "disk" | "tls">, ssl: SslSettings): Promise<TlsCredentials> {
  const keyStore = [
    ...fileSource("ssl.keystore.location", ssl.sslKeystoreLocation, ssl.sslKeystorePassword),
    ...pemSource("ssl.keystore.key", ssl.sslKeystoreKey),
    ...pemSource("ssl.keystore.certificate.chain", ssl.sslKeystoreCertificateChain),
  ];
  const [trustStore, second] = [
    ...fileSource("ssl.truststore.location", ssl.sslTruststoreLocation, ssl.sslTruststorePassword),
    ...pemSource("ssl.truststore.certificates", ssl.sslTruststoreCertificates),
  ];
  if (second !== undefined)
    throw new OperationalError(
      "ERR_TLS_SETTINGS",
      "set only one of ssl.truststore.location and ssl.truststore.certificates",
    );
  const credentials: TlsCredentials = {
    identity: keyStore.length === 0 ? undefined : await loadIdentity(host.disk, keyStore, ssl.sslKeyPassword),
    trusted: trustStore === undefined ? undefined : await loadTrusted(host.disk, trustStore),
    versions: versionsOf(ssl),
    cipherSuites: ssl.sslCipherSuites,
  };
  host.tls.check(credentials);
  return credentials;
}

export function verifiesHostName(ssl: SslSettings): boolean {
  return ssl.sslEndpointIdentificationAlgorithm !== "";
}

/** As in Java, ssl.protocol only supplies the default for an empty ssl.enabled.protocols. */
function versionsOf({ sslProtocol, sslEnabledProtocols }: SslSettings): TlsVersion[] {
  if (sslEnabledProtocols.length > 0) return tlsVersions.filter((version) => sslEnabledProtocols.includes(version));
  return sslProtocol === "TLSv1.2" ? ["TLSv1.2"] : ["TLSv1.2", "TLSv1.3"];
}

function fileSource(setting: string, path: string | undefined, password: Secret | undefined): StoreSource[] {
  return path === undefined || path === "" ? [] : [{ setting, path, password }];
}

function pemSource(setting: string, pem: Secret | undefined): StoreSource[] {
  return pem === undefined || pem.reveal() === "" ? [] : [{ setting, pem }];
}
