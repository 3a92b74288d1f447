import { USER_FILE_BYTES_MAX } from "../../host/disk.ts";
import type { Host } from "../../host/host.ts";
import type { Connection, ConnectOptions } from "../../host/net.ts";
import type { ClientTls } from "../../host/tls.ts";
import { followStores, type StoresHost } from "../../host/tls/client-stores.ts";
import { weakCertificateKeys } from "../../host/tls/keys.ts";
import type { ConfigValues } from "../../lib/config/key.ts";
import { ConfigReading } from "../../lib/config/read.ts";
import { OperationalError } from "../../lib/error.ts";
import { loadJaasFile, type JaasFile } from "../../lib/java/jaas-file.ts";
import { systemProperties, type Environment } from "../../lib/java/java-options.ts";
import type { Properties } from "../../lib/java/properties.ts";
import type { Address } from "../../lib/network/address.ts";
import { kerberosClientIn, loginIn, slipsIn } from "../security/logins.ts";
import { memberTargets } from "../security/principals.ts";
import type { KerberosLogin, SaslLogin } from "../security/sasl.ts";
import { loadCredentials, pathsOf, type TlsSettings } from "../security/stores.ts";
import { zookeeperTlsKeys } from "./tls-keys.ts";

/** How a client connects to members and proves who it is. */
export interface ZooKeeperSecurity {
  readonly tls?: ClientTls | undefined;
  readonly sasl?: SaslLogin | undefined;
  /** Asked on each new connection of a session, before the caller's first request. */
  readonly ensemble?: EnsembleCheck | undefined;
}

/** Tells the ensemble that is meant from another one on its ports, by a znode. */
export interface EnsembleCheck {
  /** With the chroot. */
  readonly path: string;
  /** Undefined if the member is of the ensemble that is meant. `data` is null if the znode can't be read. */
  refusal(at: Address, data: Buffer | null): Promise<OperationalError | undefined>;
}

/** Lets a command log in differently at two ensembles, although its JVM options are the same. */
export const JAAS_SECTION_KEY = "odradek.zookeeper.jaas.section";

const clientKeys = { ...zookeeperTlsKeys, ...weakCertificateKeys };

type Key = keyof typeof zookeeperTlsKeys;

/** ZooKeeper's own system properties, which count where Kafka's key is not set. Source: KafkaConfig.scala. */
const KEY_OF_PROPERTY: Readonly<Record<string, Key>> = {
  "zookeeper.client.secure": "zookeeper.ssl.client.enable",
  "zookeeper.ssl.keyStore.location": "zookeeper.ssl.keystore.location",
  "zookeeper.ssl.keyStore.password": "zookeeper.ssl.keystore.password",
  "zookeeper.ssl.trustStore.location": "zookeeper.ssl.truststore.location",
  "zookeeper.ssl.trustStore.password": "zookeeper.ssl.truststore.password",
  "zookeeper.ssl.protocol": "zookeeper.ssl.protocol",
  "zookeeper.ssl.enabledProtocols": "zookeeper.ssl.enabled.protocols",
  "zookeeper.ssl.ciphersuites": "zookeeper.ssl.cipher.suites",
  "zookeeper.ssl.hostnameVerification": "zookeeper.ssl.endpoint.identification.algorithm",
  "zookeeper.ssl.crl": "zookeeper.ssl.crl.enable",
  "zookeeper.ssl.ocsp": "zookeeper.ssl.ocsp.enable",
};

/**
 * Reads the TLS keys among `properties`, and from the JVM options in `environment` ZooKeeper's own TLS properties and
 * the JAAS section Client. Throws a ConfigError, ERR_JAAS, ERR_TLS_STORE or ERR_TLS_SETTINGS.
 */
export async function loadZooKeeperSecurity(
  host: StoresHost,
  properties: Properties,
  environment: Environment,
): Promise<ZooKeeperSecurity> {
  const options = systemProperties(environment);
  const merged = new Map(properties);
  for (const { name, value: given, origin } of options) {
    const key = Object.hasOwn(KEY_OF_PROPERTY, name) ? KEY_OF_PROPERTY[name] : undefined;
    const value = name.endsWith(".hostnameVerification") && given.toLowerCase() === "false" ? "" : given;
    if (key !== undefined && !properties.has(key)) merged.set(key, { key, value, origin, line: undefined });
  }
  const reading = new ConfigReading(clientKeys, merged, {
    origin: "The TLS settings for ZooKeeper",
    accepts: () => true,
  });
  reading.throwIfInvalid();
  const option = (name: string): string | undefined => options.findLast((each) => each.name === name)?.value;
  const jaas: JaasFile | undefined =
    option("zookeeper.sasl.client")?.toLowerCase() === "false"
      ? undefined
      : await loadJaasFile(environment, (path) => host.disk.readFile(path, USER_FILE_BYTES_MAX));
  const named = properties.get(JAAS_SECTION_KEY)?.value.trim();
  if (named !== undefined && jaas?.sections.has(named) !== true)
    throw new OperationalError(
      "ERR_JAAS",
      `${JAAS_SECTION_KEY}: ${jaas === undefined ? "no JAAS file is named in KAFKA_OPTS" : `${jaas.path} has no section ${named}`}`,
    );
  const section = named ?? option("zookeeper.sasl.clientconfig") ?? "Client";
  for (const slip of slipsIn(jaas, [section])) host.log.warn(slip);
  const kerberos = kerberosClientIn(jaas, section);
  return {
    tls: await loadTls(host, reading.values),
    sasl: kerberos === undefined ? loginIn(jaas, section) : { kerberos, targetOf: targetsOf(option) },
  };
}

/** Source: SaslServerPrincipal.java. */
function targetsOf(option: (name: string) => string | undefined): KerberosLogin["targetOf"] {
  const principal = option("zookeeper.server.principal");
  if (principal !== undefined) return memberTargets(principal, "-Dzookeeper.server.principal");
  const service = option("zookeeper.sasl.client.username") ?? "zookeeper";
  const isCanonical = (option("zookeeper.sasl.client.canonicalize.hostname") ?? "true").toLowerCase() === "true";
  return (host) => ({ service, host, canonicalizes: isCanonical ? "any" : "address" });
}

async function loadTls(host: StoresHost, values: ConfigValues<typeof clientKeys>): Promise<ZooKeeperSecurity["tls"]> {
  if (!values.zookeeperSslClientEnable) return undefined;
  if (values.zookeeperSslCrlEnable || values.zookeeperSslOcspEnable)
    throw new OperationalError(
      "ERR_TLS_SETTINGS",
      "certificates are not checked for revocation: remove zookeeper.ssl.crl.enable and zookeeper.ssl.ocsp.enable",
    );
  const settings: TlsSettings = {
    keyStore: {
      setting: "zookeeper.ssl.keystore.location",
      path: values.zookeeperSslKeystoreLocation,
      password: values.zookeeperSslKeystorePassword,
    },
    trustStore: {
      setting: "zookeeper.ssl.truststore.location",
      path: values.zookeeperSslTruststoreLocation,
      password: values.zookeeperSslTruststorePassword,
    },
    allowsWeak: values.odradekSslAllowWeakCertificates,
    protocol: values.zookeeperSslProtocol,
    enabledProtocols: values.zookeeperSslEnabledProtocols,
    cipherSuites: values.zookeeperSslCipherSuites,
  };
  return followStores(host, {
    name: "zookeeper.ssl",
    paths: pathsOf(settings),
    verifiesHostName: values.zookeeperSslEndpointIdentificationAlgorithm !== "",
    load: () => loadCredentials(host, settings),
  });
}

/** Whether a member will know the client by a name that an ACL can hold. */
export function hasIdentity({ tls, sasl }: ZooKeeperSecurity): boolean {
  return sasl !== undefined || tls?.credentials.identity !== undefined;
}

/** Rejects like `Network.connect`, or with a TLS error. */
export function connectToMember(
  host: Pick<Host, "net" | "tls">,
  options: ConnectOptions,
  { tls }: ZooKeeperSecurity = {},
): Promise<Connection> {
  const connecting = tls?.refresh?.().then(() => host.net.connect(options)) ?? host.net.connect(options);
  if (tls === undefined) return connecting;
  return connecting.then(async (plain) => {
    const secured = await host.tls.connect(plain, { ...tls, serverName: options.host, timeoutMs: options.timeoutMs });
    return secured.connection;
  });
}
