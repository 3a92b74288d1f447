import type { KeyAndCertificate } from "../../host/tls/certificates.ts";
import { MODULE_CLASSES } from "../../kafka/security/sasl/login-modules.ts";
import { formatLoginModule } from "../../lib/jaas.ts";
import { formatProperties } from "../../lib/properties.ts";
import { ADMIN_USER, BROKER_USER, usersOf, type ClusterSecrets } from "./credentials.ts";

/*
 * A secure node's configuration, in settings that Apache Kafka 2.7.1 and ZooKeeper 3.5.9 read the same way. The
 * settings hold no secret: they point to the files of `nodeSecretFiles` in `directory`, which is absolute and has no
 * `:` or `}`, because those end the path in a config provider's variable.
 */

export type Setting = readonly [key: string, value: string];

export interface SecureFile {
  /** Within the directory that the settings name. */
  readonly name: string;
  readonly text: string;
  /** 0o600 for a file with a key or a password. */
  readonly mode: number;
}

/** The name and the protocol of a secure broker's only listener. */
export const SECURE_LISTENER = "SASL_SSL";

export const AUTHORITY_FILE = "ca.pem";
export const NODE_IDENTITY_FILE = "node.pem";
export const SECRETS_FILE = "secrets.properties";

/** What the settings must say about secrets that have been replaced, or are being. */
export interface Logins {
  readonly superUsers: readonly string[];
  readonly hasOldEncoderSecret: boolean;
}

/** What a node has beside the new secrets, or in their place, while the old ones are being replaced. */
export interface Overlap {
  readonly authorities: readonly string[];
  /** Passwords by name. */
  readonly logins: ReadonlyMap<string, string>;
  /** As whom the broker logs in. */
  readonly user: string;
  readonly encoderSecret: string;
  readonly oldEncoderSecret: string;
}

/** What goes with `listeners` and `advertised.listeners` of the form `SASL_SSL://host:port`. */
export function brokerSettings(directory: string, logins?: Logins): Setting[] {
  const superUsers = new Set([BROKER_USER, ADMIN_USER, ...(logins?.superUsers.toSorted() ?? [])]);
  const secret = (key: string): string => `\${file:${directory}/${SECRETS_FILE}:${key}}`;
  const scram = formatLoginModule({ className: MODULE_CLASSES["SCRAM-SHA-512"], options: new Map() });
  return [
    ["config.providers", "file"],
    ["config.providers.file.class", "org.apache.kafka.common.config.provider.FileConfigProvider"],
    ["security.inter.broker.protocol", SECURE_LISTENER],
    ["sasl.mechanism.inter.broker.protocol", "PLAIN"],
    ["sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"],
    ["listener.name.sasl_ssl.plain.sasl.jaas.config", secret("jaas")],
    ["listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config", scram],
    ["listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config", scram],
    // Kafka 2.7.1 reads a PEM key from a file only if it is encrypted.
    ["ssl.keystore.type", "PEM"],
    ["ssl.keystore.key", secret("key")],
    ["ssl.keystore.certificate.chain", secret("certificate")],
    ["ssl.truststore.type", "PEM"],
    ["ssl.truststore.location", `${directory}/${AUTHORITY_FILE}`],
    ["password.encoder.secret", secret("encoder")],
    ...(logins?.hasOldEncoderSecret === true ? [["password.encoder.old.secret", secret("oldEncoder")] as const] : []),
    ["authorizer.class.name", "kafka.security.authorizer.AclAuthorizer"],
    ["allow.everyone.if.no.acl.found", "false"],
    ["super.users", [...superUsers].map((name) => `User:${name}`).join(";")],
    ["zookeeper.set.acl", "true"],
    ...zookeeperClientSettings(`${directory}/${NODE_IDENTITY_FILE}`, `${directory}/${AUTHORITY_FILE}`),
  ];
}

export function zookeeperClientSettings(identityPath: string, authorityPath: string): Setting[] {
  return [
    ["zookeeper.ssl.client.enable", "true"],
    ["zookeeper.clientCnxnSocket", "org.apache.zookeeper.ClientCnxnSocketNetty"],
    ["zookeeper.ssl.keystore.type", "PEM"],
    ["zookeeper.ssl.keystore.location", identityPath],
    ["zookeeper.ssl.truststore.type", "PEM"],
    ["zookeeper.ssl.truststore.location", authorityPath],
  ];
}

/** What goes with `secureClientPort` and `secureClientPortAddress`, which replace the plain `clientPort` keys. */
export function memberSettings(directory: string): Setting[] {
  return [
    ["serverCnxnFactory", "org.apache.zookeeper.server.NettyServerCnxnFactory"],
    ["sslQuorum", "true"],
    ...["ssl", "ssl.quorum"].flatMap((prefix): Setting[] => [
      [`${prefix}.keyStore.location`, `${directory}/${NODE_IDENTITY_FILE}`],
      [`${prefix}.trustStore.location`, `${directory}/${AUTHORITY_FILE}`],
    ]),
  ];
}

/** The authority's key is not among them. */
export function nodeSecretFiles(secrets: ClusterSecrets, identity: KeyAndCertificate, overlap?: Overlap): SecureFile[] {
  const { broker, admin } = usersOf(secrets);
  const own = new Map([
    [broker, secrets.brokerPassword],
    [admin, secrets.adminPassword],
  ]);
  const others = [...(overlap?.logins ?? [])].filter(([name]) => !own.has(name));
  const logins = new Map([...own, ...others.toSorted(([a], [b]) => (a < b ? -1 : 1))]);
  const user = overlap?.user ?? broker;
  const accepted = [...logins].map(([name, password]): Setting => [`user_${name}`, password]);
  const values = {
    jaas: plainLogin(user, logins.get(user) ?? "", accepted),
    key: identity.key,
    certificate: identity.certificate,
    encoder: (overlap ?? secrets).encoderSecret,
    ...(overlap && { oldEncoder: overlap.oldEncoderSecret }),
  };
  return [
    authorityFile(secrets, overlap?.authorities),
    { name: SECRETS_FILE, text: formatProperties(Object.entries(values)), mode: 0o600 },
    // Last, because it is what tells whether a renewal is complete.
    identityFile(NODE_IDENTITY_FILE, identity),
  ];
}

export function authorityFile({ authority }: ClusterSecrets, others: readonly string[] = []): SecureFile {
  return { name: AUTHORITY_FILE, text: [authority.certificate, ...others].join(""), mode: 0o644 };
}

export function identityFile(name: string, { key, certificate }: KeyAndCertificate): SecureFile {
  return { name, text: key + certificate, mode: 0o600 };
}

export function plainLogin(username: string, password: string, users: readonly Setting[] = []): string {
  const options = new Map([["username", username], ["password", password], ...users]);
  return formatLoginModule({ className: MODULE_CLASSES.PLAIN, options });
}
