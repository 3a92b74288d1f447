import type { KeyAndCertificate } from "../../../host/tls/certificates.ts";
import { formatProperties } from "../../../lib/java/properties.ts";
import { FAILOVER_SETTINGS } from "../../../lib/network/client-settings.ts";
import { usersOf, type ClusterSecrets } from "./credentials.ts";
import {
  AUTHORITY_FILE,
  authorityFile,
  identityFile,
  plainLogin,
  SECURE_LISTENER,
  zookeeperClientSettings,
  type SecureFile,
  type Setting,
} from "./settings.ts";

const NAMES = {
  java: "admin.properties",
  javaApplication: "admin.application.properties",
  librdkafka: "admin.librdkafka.properties",
  kafkajs: "admin.kafkajs.json",
  ca: AUTHORITY_FILE,
};
export const ZOOKEEPER_IDENTITY_FILE = "admin.zookeeper.pem";
const ZOOKEEPER_AUTHORITY_FILE = "admin.zookeeper-ca.pem";

/** Where `clientFiles` are, for users to see. */
export function clientPaths(directory: string): Record<keyof typeof NAMES, string> {
  const path = (name: string): string => `${directory}/${name}`;
  return {
    java: path(NAMES.java),
    javaApplication: path(NAMES.javaApplication),
    librdkafka: path(NAMES.librdkafka),
    kafkajs: path(NAMES.kafkajs),
    ca: path(NAMES.ca),
  };
}

export interface ClientSetup {
  readonly secrets: ClusterSecrets;
  /** Where the files go; absolute. */
  readonly directory: string;
  /** Each as `host:port`. */
  readonly brokers: readonly string[];
  /** The certificates of authorities that are being replaced. */
  readonly formerAuthorities?: readonly string[] | undefined;
  /** The roots of the listeners' own certificates. */
  readonly ownAuthorities?: readonly string[] | undefined;
}

export function clientAuthorityFile({ secrets, formerAuthorities = [], ownAuthorities = [] }: ClientSetup): SecureFile {
  return authorityFile(secrets, [...formerAuthorities, ...ownAuthorities]);
}

/** What `odradek` itself needs: the properties, in a file with this name, and the stores that they name. */
export function commandFiles(setup: ClientSetup, identity: KeyAndCertificate, name: string): SecureFile[] {
  const { secrets, directory, formerAuthorities, ownAuthorities = [] } = setup;
  // Only the generated authority vouches for ZooKeeper.
  const ofZooKeeper =
    ownAuthorities.length > 0 ? [{ ...authorityFile(secrets, formerAuthorities), name: ZOOKEEPER_AUTHORITY_FILE }] : [];
  const java = [
    ...javaProperties(setup),
    ...zookeeperClientSettings(
      `${directory}/${ZOOKEEPER_IDENTITY_FILE}`,
      `${directory}/${ofZooKeeper[0]?.name ?? AUTHORITY_FILE}`,
    ),
  ];
  return [
    clientAuthorityFile(setup),
    ...ofZooKeeper,
    identityFile(ZOOKEEPER_IDENTITY_FILE, identity),
    { name, text: formatProperties(java, ""), mode: 0o600 },
  ];
}

/** The administrator's files. `identity` is a certificate for ZooKeeper; Kafka's clients need none. */
export function clientFiles(setup: ClientSetup, identity: KeyAndCertificate): SecureFile[] {
  const application = [...javaProperties(setup), ...Object.entries(FAILOVER_SETTINGS.java)];
  // librdkafka's format has no escapes.
  const librdkafka = Object.entries({ ...librdkafkaOptions(setup), ...FAILOVER_SETTINGS.librdkafka }).map(
    ([key, value]) => `${key}=${value}\n`,
  );
  return [
    ...commandFiles(setup, identity, NAMES.java),
    { name: NAMES.javaApplication, text: formatProperties(application, ""), mode: 0o600 },
    { name: NAMES.librdkafka, text: librdkafka.join(""), mode: 0o600 },
    { name: NAMES.kafkajs, text: `${JSON.stringify(kafkajsOptions(setup), undefined, 2)}\n`, mode: 0o600 },
  ];
}

function javaProperties({ secrets, directory, brokers }: ClientSetup): Setting[] {
  return [
    ["bootstrap.servers", brokers.join(",")],
    ["security.protocol", SECURE_LISTENER],
    ["sasl.mechanism", "PLAIN"],
    ["sasl.jaas.config", plainLogin(usersOf(secrets).admin, secrets.adminPassword)],
    ["ssl.truststore.type", "PEM"],
    ["ssl.truststore.location", `${directory}/${AUTHORITY_FILE}`],
  ];
}

export function librdkafkaOptions({ secrets, directory, brokers }: ClientSetup): Record<string, string> {
  return {
    "bootstrap.servers": brokers.join(","),
    "security.protocol": SECURE_LISTENER,
    "sasl.mechanism": "PLAIN",
    "sasl.username": usersOf(secrets).admin,
    "sasl.password": secrets.adminPassword,
    "ssl.ca.location": `${directory}/${AUTHORITY_FILE}`,
    // Off by default before librdkafka 2.0.
    "ssl.endpoint.identification.algorithm": "https",
  };
}

export interface KafkajsOptions {
  brokers: string[];
  ssl: { ca: string[] };
  sasl: { mechanism: "plain"; username: string; password: string };
}

export function kafkajsOptions({
  secrets,
  brokers,
  formerAuthorities = [],
  ownAuthorities = [],
}: ClientSetup): KafkajsOptions {
  return {
    brokers: [...brokers],
    ssl: { ca: [secrets.authority.certificate, ...formerAuthorities, ...ownAuthorities] },
    sasl: { mechanism: "plain", username: usersOf(secrets).admin, password: secrets.adminPassword },
  };
}
