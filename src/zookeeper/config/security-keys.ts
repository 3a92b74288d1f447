import { configKey, int, list, password, string, type ConfigKey, type KeyOptions } from "../../lib/config/key.ts";
import type { ClientAuth } from "../../host/tls.ts";
import { weakCertificateKeys } from "../../host/tls/keys.ts";
import { exactlyTrue, lenient } from "./key-types.ts";

/** A member's keys for TLS and SASL. member-config.ts refuses what is not supported once TLS is in use. */

const byContent = "the format is recognized from the content";
const noRevocation = "revocation is not checked, so TLS is refused with it";
const oneTimeout = "the whole handshake has one time limit";

const CLIENT_AUTH: Readonly<Record<string, ClientAuth>> = { need: "required", want: "requested", none: "none" };

function clientAuth(facts: KeyOptions): ConfigKey<ClientAuth> {
  const show = (value: ClientAuth): string =>
    Object.keys(CLIENT_AUTH).find((name) => CLIENT_AUTH[name] === value) ?? "";
  const parse = (given: string): { value: ClientAuth; text: string; warning?: string } => {
    const text = given.toLowerCase();
    const value = Object.hasOwn(CLIENT_AUTH, text) ? CLIENT_AUTH[text] : undefined;
    return value === undefined
      ? { value: "required", text: "need", warning: "treated as need, like any value other than want and none" }
      : { value, text };
  };
  return configKey<ClientAuth, ClientAuth>("string", "required", "need, want or none", parse, show, facts);
}

/** Keys that only the config file sets. */
export const securityFileKeys = {
  ...weakCertificateKeys,
  secureClientPort: int(0, { min: 0, max: 65_535, doc: "Port for TLS client connections; 0 means none" }),
  secureClientPortAddress: string(null, { doc: "Address to listen on for TLS clients; all addresses if unset" }),
  sslQuorum: lenient(false, { doc: "Whether members connect to each other over TLS" }),
  portUnification: lenient(false, { doc: "Whether members accept both TLS and plaintext from each other" }),
  sslQuorumReloadCertFiles: lenient(false, {
    importance: "low",
    doc: "Whether new connections use renewed stores at once, and not only when the certificate expires; on the client ports too",
  }),
  "quorum.auth.enableSasl": lenient(false, { doc: "Whether members can authenticate each other with SASL" }),
  "quorum.auth.serverRequireSasl": lenient(false, { doc: "Whether a member accepts only authenticated peers" }),
  "quorum.auth.learnerRequireSasl": lenient(false, {
    doc: "Whether a member authenticates when it connects to a peer",
  }),
  "quorum.auth.learner.saslLoginContext": string("QuorumLearner", {
    importance: "low",
    doc: "JAAS section for outgoing quorum connections",
  }),
  "quorum.auth.server.saslLoginContext": string("QuorumServer", {
    importance: "low",
    doc: "JAAS section for incoming quorum connections",
  }),
  "quorum.auth.kerberos.servicePrincipal": string("zkquorum/localhost", {
    importance: "low",
    doc: "Kerberos service principal of the members; _HOST stands for a server line's host",
  }),
  "quorum.cnxn.threads.size": int(20, {
    importance: "low",
    doc: "Threads for authenticating quorum connections",
    noEffect: "a single event loop replaces these threads",
  }),
};

function tlsKeys(connections: string) {
  return {
    protocol: string("TLSv1.2", {
      importance: "low",
      doc: `TLS version for ${connections}, unless enabledProtocols is set`,
    }),
    enabledProtocols: list(null, { importance: "low", doc: `TLS versions for ${connections}` }),
    ciphersuites: list(null, { importance: "low", doc: `Cipher suites for ${connections}` }),
    "keyStore.location": string(null, { doc: `Key store for ${connections}: PEM, PKCS12, JKS or JCEKS` }),
    "keyStore.password": password({ doc: "Password of that key store" }),
    "keyStore.type": string(null, { importance: "low", doc: `Format of that key store; ${byContent}` }),
    "trustStore.location": string(null, { doc: `Trust store for ${connections}` }),
    "trustStore.password": password({ doc: "Password of that trust store" }),
    "trustStore.type": string(null, { importance: "low", doc: `Format of that trust store; ${byContent}` }),
    clientAuth: clientAuth({ doc: `Whether ${connections} need a certificate on the connecting side` }),
    crl: lenient(false, { importance: "low", doc: "Whether revocation lists are checked", noEffect: noRevocation }),
    ocsp: lenient(false, { importance: "low", doc: "Whether OCSP is used", noEffect: noRevocation }),
    handshakeDetectionTimeoutMillis: int(5000, {
      importance: "low",
      doc: "Time in ms that a unified port waits for the first byte",
      noEffect: oneTimeout,
    }),
  };
}

function prefixed<Prefix extends string, Table extends object>(
  prefix: Prefix,
  table: Table,
): { [Key in keyof Table & string as `${Prefix}${Key}`]: Table[Key] } {
  const entries = Object.entries(table).map(([key, value]: [string, unknown]) => [prefix + key, value]);
  return Object.fromEntries(entries) as ReturnType<typeof prefixed<Prefix, Table>>;
}

/** Keys that are also the Java system property `zookeeper.<key>`. */
export const securityPropertyKeys = {
  "DigestAuthenticationProvider.superDigest": string(null, { doc: "The superuser, as name:digest" }),
  superUser: string(null, { importance: "low", doc: "SASL name of the superuser" }),
  letAnySaslUserDoX: string(null, { importance: "low", doc: "A name that stands for every SASL user in ACLs" }),
  "X509AuthenticationProvider.superUser": string(null, {
    importance: "low",
    doc: "Certificate subject of the superuser",
  }),
  "SASLAuthenticationProvider.superPassword": password({ importance: "low", doc: "SASL password of the user super" }),
  allowSaslFailedClients: lenient(false, {
    importance: "low",
    doc: "Whether clients stay connected after failed SASL authentication",
  }),
  sessionRequireClientSASLAuth: lenient(false, { doc: "Whether clients must authenticate with SASL" }),
  "sasl.serverconfig": string("Server", {
    importance: "low",
    doc: "JAAS section with the clients' passwords, or the keytab",
  }),
  "kerberos.removeHostFromPrincipal": exactlyTrue({
    importance: "low",
    doc: "Whether the host is removed from a Kerberos principal",
  }),
  "kerberos.removeRealmFromPrincipal": exactlyTrue({
    importance: "low",
    doc: "Whether the realm is removed from a Kerberos principal",
  }),
  "security.auth_to_local": string("DEFAULT", {
    importance: "low",
    doc: "Rules that map Kerberos principals to user names",
  }),
  "enforce.auth.enabled": lenient(false, {
    importance: "low",
    doc: "Whether clients must authenticate, in ZooKeeper 3.7 and later",
    refused: "use sessionRequireClientSASLAuth, or only a secureClientPort",
  }),
  "client.portUnification": lenient(false, { doc: "Whether clientPort accepts both TLS and plaintext" }),
  ...prefixed("ssl.", tlsKeys("client connections")),
  "ssl.hostnameVerification": lenient(true, {
    importance: "low",
    doc: "Whether a client checks the member's host name",
    noEffect: "only clients read it, as with Apache",
  }),
  "ssl.authProvider": string("x509", {
    importance: "low",
    doc: "ACL scheme of clients with certificates; only x509 exists",
  }),
  ...prefixed("ssl.quorum.", tlsKeys("quorum connections")),
  "ssl.quorum.hostnameVerification": lenient(true, {
    importance: "low",
    doc: "Whether a peer's certificate must be for its host",
  }),
};

export const SASL_PROVIDER = "org.apache.zookeeper.server.auth.SASLAuthenticationProvider";
export const X509_PROVIDER = "org.apache.zookeeper.server.auth.X509AuthenticationProvider";

export function isAuthProviderKey(key: string): boolean {
  return key.startsWith("authProvider.");
}
