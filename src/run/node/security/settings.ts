import type { KeyAndCertificate } from "../../../host/tls/certificates.ts";
import { MODULE_CLASSES } from "../../../kafka/security/sasl/login-modules.ts";
import { formatLoginModule } from "../../../lib/java/jaas.ts";
import { formatProperties } from "../../../lib/java/properties.ts";
import { ADMIN_USER, BROKER_USER, usersOf, type ClusterSecrets } from "./credentials.ts";

/* A secure node's configuration. With `securityIn`, Apache Kafka 2.7.1 and ZooKeeper 3.5.9 read it the same way. */

export type Setting = readonly [key: string, value: string];

export interface SecureFile {
  /** Within the directory that the settings name. */
  readonly name: string;
  readonly text: string;
  /** 0o600 for a file with a key or a password. */
  readonly mode: number;
}

/** The name and the protocol of a secure broker's listener for clients. */
export const SECURE_LISTENER = "SASL_SSL";
/** Where deployed brokers reach each other if the clients' listener has another authority's certificate. */
export const INTERNAL_LISTENER = "INTERNAL";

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

export interface NodeSecurity {
  readonly identityPath: string;
  readonly authorityPath: string;
  /** The path of a SECRETS_FILE, or the passwords themselves for settings that never reach a disk. */
  readonly secrets: string | Passwords;
  /** The names of the broker's listeners, if the user has named them. */
  readonly listeners?: readonly string[] | undefined;
  readonly logins?: Logins | undefined;
  /** Selects among the settings, while a running cluster is being secured. */
  readonly isDue?: (key: string) => boolean;
}

interface Passwords extends Pick<ClusterSecrets, "brokerPassword" | "adminPassword"> {
  readonly encoderSecret: string | undefined;
}

/**
 * For the files of `nodeSecretFiles`. `directory` is absolute and has no `:` or `}`, because those end the path in a
 * config provider's variable.
 */
export function securityIn(directory: string): NodeSecurity {
  return {
    identityPath: `${directory}/${NODE_IDENTITY_FILE}`,
    authorityPath: `${directory}/${AUTHORITY_FILE}`,
    secrets: `${directory}/${SECRETS_FILE}`,
  };
}

/** What goes with listeners whose protocol is SASL_SSL. */
export function secureBrokerSettings(security: NodeSecurity): Setting[] {
  const { identityPath, authorityPath, secrets, listeners, logins } = security;
  const superUsers = new Set([BROKER_USER, ADMIN_USER, ...(logins?.superUsers.toSorted() ?? [])]);
  const inFile = (key: string): string | undefined =>
    typeof secrets === "string" ? `\${file:${secrets}:${key}}` : undefined;
  const given = typeof secrets === "string" ? undefined : secrets;
  const scram = formatLoginModule({ className: MODULE_CLASSES["SCRAM-SHA-512"], options: new Map() });
  const modules = {
    plain: given ? brokerLogin(given) : inFile("jaas"),
    "scram-sha-256": scram,
    "scram-sha-512": scram,
  };
  return due(security, [
    ["config.providers", given ? undefined : "file"],
    ["config.providers.file.class", given ? undefined : "org.apache.kafka.common.config.provider.FileConfigProvider"],
    ["security.inter.broker.protocol", listeners ? undefined : SECURE_LISTENER],
    ["sasl.mechanism.inter.broker.protocol", "PLAIN"],
    ["sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"],
    ...(listeners ?? [SECURE_LISTENER]).flatMap((name) =>
      Object.entries(modules).map(
        ([mechanism, module]) => [`listener.name.${name.toLowerCase()}.${mechanism}.sasl.jaas.config`, module] as const,
      ),
    ),
    ["ssl.keystore.type", "PEM"],
    // Kafka 2.7.1 reads a PEM key from a file only if it is encrypted.
    ["ssl.keystore.location", given && identityPath],
    ["ssl.keystore.key", inFile("key")],
    ["ssl.keystore.certificate.chain", inFile("certificate")],
    ["ssl.truststore.type", "PEM"],
    ["ssl.truststore.location", authorityPath],
    ["password.encoder.secret", given?.encoderSecret ?? inFile("encoder")],
    ["password.encoder.old.secret", logins?.hasOldEncoderSecret === true ? inFile("oldEncoder") : undefined],
    ["authorizer.class.name", "kafka.security.authorizer.AclAuthorizer"],
    ["allow.everyone.if.no.acl.found", "false"],
    ["super.users", [...superUsers].map((name) => `User:${name}`).join(";")],
    ["zookeeper.set.acl", "true"],
    ...zookeeperClientSettings(identityPath, authorityPath),
  ]);
}

function due({ isDue }: NodeSecurity, all: readonly (readonly [string, string | undefined])[]): Setting[] {
  return all.filter((each): each is Setting => each[1] !== undefined && (isDue?.(each[0]) ?? true));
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
export function secureMemberSettings(security: NodeSecurity): Setting[] {
  return due(security, [
    ["serverCnxnFactory", "org.apache.zookeeper.server.NettyServerCnxnFactory"],
    ["sslQuorum", "true"],
    ...["ssl", "ssl.quorum"].flatMap((prefix): Setting[] => [
      [`${prefix}.keyStore.location`, security.identityPath],
      [`${prefix}.trustStore.location`, security.authorityPath],
    ]),
  ]);
}

/** As whom a broker logs in with PLAIN, and whom it accepts. */
function brokerLogin(secrets: Passwords & Pick<ClusterSecrets, "userSuffix">, overlap?: Overlap): string {
  const { broker, admin } = usersOf(secrets);
  const own = new Map([
    [broker, secrets.brokerPassword],
    [admin, secrets.adminPassword],
  ]);
  const others = [...(overlap?.logins ?? [])].filter(([name]) => !own.has(name));
  const logins = new Map([...own, ...others.toSorted(([a], [b]) => (a < b ? -1 : 1))]);
  const user = overlap?.user ?? broker;
  const accepted = [...logins].map(([name, password]): Setting => [`user_${name}`, password]);
  return plainLogin(user, logins.get(user) ?? "", accepted);
}

/** The authority's key is not among them. */
export function nodeSecretFiles(secrets: ClusterSecrets, identity: KeyAndCertificate, overlap?: Overlap): SecureFile[] {
  const values = {
    jaas: brokerLogin(secrets, overlap),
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
