import { className, double, int, list, long, oneOf, password, short, string } from "../../../lib/config/key.ts";

const noTls = "TLS listeners are not supported yet";
const noSasl = "SASL listeners are not supported yet";
const noKerberos = "Kerberos requires a JVM";
const onlyJvm = "Java classes can't be loaded";
const noTokens = "delegation tokens are not supported yet";
const noEncoder = "storing passwords in ZooKeeper is not supported yet";

/** TLS, SASL, delegation tokens and stored passwords. Defaults that a JVM computes are those of Java 11 and later. */
export const securityKeys = {
  "connections.max.reauth.ms": long(0, {
    doc: "How long a SASL session lasts before the client must re-authenticate; 0 means forever",
    noEffect: noSasl,
  }),
  "security.providers": string(null, {
    importance: "low",
    doc: "Java classes that provide security algorithms",
    noEffect: onlyJvm,
  }),

  "principal.builder.class": className(null, {
    update: "per-broker",
    doc: "Java class that derives a connection's principal",
    noEffect: onlyJvm,
  }),
  "ssl.protocol": string("TLSv1.3", { update: "per-broker", doc: "TLS protocol version", noEffect: noTls }),
  "ssl.provider": string(null, { update: "per-broker", doc: "Java security provider for TLS", noEffect: onlyJvm }),
  "ssl.enabled.protocols": list(["TLSv1.2", "TLSv1.3"], {
    update: "per-broker",
    doc: "Allowed TLS protocol versions",
    noEffect: noTls,
  }),
  "ssl.keystore.type": string("JKS", { update: "per-broker", doc: "Format of the key store", noEffect: noTls }),
  "ssl.keystore.location": string(null, {
    update: "per-broker",
    doc: "Key store file with the broker's private key and certificate",
    noEffect: noTls,
  }),
  "ssl.keystore.password": password({ update: "per-broker", doc: "Password of the key store", noEffect: noTls }),
  "ssl.key.password": password({ update: "per-broker", doc: "Password of the private key", noEffect: noTls }),
  "ssl.keystore.key": password({
    update: "per-broker",
    doc: "The broker's private key, in PEM format",
    noEffect: noTls,
  }),
  "ssl.keystore.certificate.chain": password({
    update: "per-broker",
    doc: "The broker's certificate chain, in PEM format",
    noEffect: noTls,
  }),
  "ssl.truststore.type": string("JKS", { update: "per-broker", doc: "Format of the trust store", noEffect: noTls }),
  "ssl.truststore.location": string(null, {
    update: "per-broker",
    doc: "Trust store file with the trusted certificates",
    noEffect: noTls,
  }),
  "ssl.truststore.password": password({ update: "per-broker", doc: "Password of the trust store", noEffect: noTls }),
  "ssl.truststore.certificates": password({
    update: "per-broker",
    doc: "Trusted certificates, in PEM format",
    noEffect: noTls,
  }),
  "ssl.keymanager.algorithm": string("SunX509", {
    update: "per-broker",
    doc: "Java key manager algorithm",
    noEffect: onlyJvm,
  }),
  "ssl.trustmanager.algorithm": string("PKIX", {
    update: "per-broker",
    doc: "Java trust manager algorithm",
    noEffect: onlyJvm,
  }),
  "ssl.endpoint.identification.algorithm": string("https", {
    importance: "low",
    update: "per-broker",
    doc: "Host name verification of server certificates: https enables it, an empty value disables it",
    noEffect: noTls,
  }),
  "ssl.secure.random.implementation": string(null, {
    importance: "low",
    update: "per-broker",
    doc: "Java random number generator for TLS",
    noEffect: onlyJvm,
  }),
  "ssl.client.auth": oneOf(["required", "requested", "none"], "none", {
    update: "per-broker",
    doc: "Whether clients must present a certificate",
    noEffect: noTls,
  }),
  "ssl.cipher.suites": list([], {
    update: "per-broker",
    doc: "Allowed TLS cipher suites; empty means all",
    noEffect: noTls,
  }),
  "ssl.principal.mapping.rules": string("DEFAULT", {
    importance: "low",
    doc: "Rules that map a certificate's distinguished name to a principal",
    noEffect: noTls,
  }),
  "ssl.engine.factory.class": className(null, {
    importance: "low",
    update: "per-broker",
    doc: "Java class that creates TLS engines",
    noEffect: onlyJvm,
  }),

  "sasl.mechanism.inter.broker.protocol": string("GSSAPI", {
    update: "per-broker",
    doc: "SASL mechanism between brokers",
    noEffect: noSasl,
  }),
  "sasl.jaas.config": password({
    update: "per-broker",
    doc: "Login configuration, in JAAS syntax",
    noEffect: noSasl,
  }),
  "sasl.enabled.mechanisms": list(["GSSAPI"], {
    update: "per-broker",
    doc: "SASL mechanisms that clients may use",
    noEffect: noSasl,
  }),
  "sasl.server.callback.handler.class": className(null, {
    doc: "Java class that verifies SASL credentials",
    noEffect: onlyJvm,
  }),
  "sasl.client.callback.handler.class": className(null, {
    doc: "Java class that supplies credentials when connecting to other brokers",
    noEffect: onlyJvm,
  }),
  "sasl.login.class": className(null, { doc: "Java class that performs and renews the login", noEffect: onlyJvm }),
  "sasl.login.callback.handler.class": className(null, {
    doc: "Java class that obtains tokens for the login",
    noEffect: onlyJvm,
  }),
  "sasl.kerberos.service.name": string(null, {
    update: "per-broker",
    doc: "Kerberos service name of the brokers",
    noEffect: noKerberos,
  }),
  "sasl.kerberos.kinit.cmd": string("/usr/bin/kinit", {
    update: "per-broker",
    doc: "Path of the kinit command",
    noEffect: noKerberos,
  }),
  "sasl.kerberos.ticket.renew.window.factor": double(0.8, {
    update: "per-broker",
    doc: "Fraction of a Kerberos ticket's lifetime after which it is renewed",
    noEffect: noKerberos,
  }),
  "sasl.kerberos.ticket.renew.jitter": double(0.05, {
    update: "per-broker",
    doc: "Random jitter applied to the ticket renewal time",
    noEffect: noKerberos,
  }),
  "sasl.kerberos.min.time.before.relogin": long(60_000, {
    update: "per-broker",
    doc: "Minimum time between two ticket renewals",
    noEffect: noKerberos,
  }),
  "sasl.kerberos.principal.to.local.rules": list(["DEFAULT"], {
    update: "per-broker",
    doc: "Rules that map a Kerberos principal to a user name",
    noEffect: noKerberos,
  }),
  "sasl.login.refresh.window.factor": double(0.8, {
    update: "per-broker",
    doc: "Fraction of a login token's lifetime after which it is refreshed",
    noEffect: noSasl,
  }),
  "sasl.login.refresh.window.jitter": double(0.05, {
    update: "per-broker",
    doc: "Random jitter applied to the token refresh time",
    noEffect: noSasl,
  }),
  "sasl.login.refresh.min.period.seconds": short(60, {
    update: "per-broker",
    doc: "Minimum time between two token refreshes",
    noEffect: noSasl,
  }),
  "sasl.login.refresh.buffer.seconds": short(300, {
    update: "per-broker",
    doc: "Minimum remaining lifetime at which a token is refreshed",
    noEffect: noSasl,
  }),

  "delegation.token.master.key": password({
    doc: "Secret used to create delegation tokens; must be the same on every broker",
    noEffect: noTokens,
  }),
  "delegation.token.max.lifetime.ms": long(604_800_000, {
    min: 1,
    doc: "Maximum lifetime of a delegation token, including renewals",
    noEffect: noTokens,
  }),
  "delegation.token.expiry.time.ms": long(86_400_000, {
    min: 1,
    doc: "How long a delegation token is valid unless renewed",
    noEffect: noTokens,
  }),
  "delegation.token.expiry.check.interval.ms": long(3_600_000, {
    importance: "low",
    min: 1,
    doc: "Interval between removals of expired delegation tokens",
    noEffect: noTokens,
  }),

  "password.encoder.secret": password({
    doc: "Secret used to encrypt passwords stored in ZooKeeper",
    noEffect: noEncoder,
  }),
  "password.encoder.old.secret": password({
    doc: "Previous password.encoder.secret, used while rotating it",
    noEffect: noEncoder,
  }),
  "password.encoder.keyfactory.algorithm": string(null, {
    importance: "low",
    doc: "Algorithm that derives the password encryption key from the secret",
    noEffect: noEncoder,
  }),
  "password.encoder.cipher.algorithm": string("AES/CBC/PKCS5Padding", {
    importance: "low",
    doc: "Cipher used to encrypt stored passwords",
    noEffect: noEncoder,
  }),
  "password.encoder.key.length": int(128, {
    importance: "low",
    min: 8,
    doc: "Length of the password encryption key, in bits",
    noEffect: noEncoder,
  }),
  "password.encoder.iterations": int(4096, {
    importance: "low",
    min: 1024,
    doc: "Number of iterations used to derive the password encryption key",
    noEffect: noEncoder,
  }),
};
