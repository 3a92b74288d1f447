import { className, list, oneOf, password, string } from "../../../lib/config/key.ts";

/** TLS. Defaults that a JVM computes are those of Java 11 and later. */
export const sslKeys = {
  "ssl.protocol": string("TLSv1.3", {
    update: "per-broker",
    doc: "TLS protocol version, used if ssl.enabled.protocols is empty",
  }),
  "ssl.provider": string(null, {
    update: "per-broker",
    doc: "Java security provider for TLS; with a TLS listener, only SunJSSE is accepted",
  }),
  "ssl.enabled.protocols": list(["TLSv1.2", "TLSv1.3"], {
    update: "per-broker",
    doc: "Allowed TLS protocol versions; those before TLSv1.2 are never used",
  }),
  "ssl.keystore.type": string("JKS", {
    update: "per-broker",
    doc: "Format of the key store: JKS, JCEKS, PKCS12 or PEM",
  }),
  "ssl.keystore.location": string(null, {
    update: "per-broker",
    doc: "Key store file with the broker's private key and certificate",
  }),
  "ssl.keystore.password": password({ update: "per-broker", doc: "Password of the key store" }),
  "ssl.key.password": password({ update: "per-broker", doc: "Password of the private key" }),
  "ssl.keystore.key": password({
    update: "per-broker",
    doc: "The broker's private key, in PEM format",
  }),
  "ssl.keystore.certificate.chain": password({
    update: "per-broker",
    doc: "The broker's certificate chain, in PEM format",
  }),
  "ssl.truststore.type": string("JKS", {
    update: "per-broker",
    doc: "Format of the trust store: JKS, JCEKS, PKCS12 or PEM",
  }),
  "ssl.truststore.location": string(null, {
    update: "per-broker",
    doc: "Trust store file with the trusted certificates",
  }),
  "ssl.truststore.password": password({ update: "per-broker", doc: "Password of the trust store" }),
  "ssl.truststore.certificates": password({
    update: "per-broker",
    doc: "Trusted certificates, in PEM format",
  }),
  "ssl.keymanager.algorithm": string("SunX509", {
    update: "per-broker",
    doc: "Java key manager algorithm; with a TLS listener, only the standard ones are accepted",
  }),
  "ssl.trustmanager.algorithm": string("PKIX", {
    update: "per-broker",
    doc: "Java trust manager algorithm; with a TLS listener, only the standard ones are accepted",
  }),
  "ssl.endpoint.identification.algorithm": string("https", {
    importance: "low",
    update: "per-broker",
    doc: "Host name verification of server certificates: https enables it, an empty value disables it",
  }),
  "ssl.secure.random.implementation": string(null, {
    importance: "low",
    update: "per-broker",
    doc: "Java random number generator for TLS; with a TLS listener, only the standard ones are accepted",
  }),
  "ssl.client.auth": oneOf(["required", "requested", "none"], "none", {
    update: "per-broker",
    doc: "Whether clients must present a certificate",
  }),
  "ssl.cipher.suites": list([], {
    update: "per-broker",
    doc: "Allowed TLS cipher suites; empty means the defaults of Node.js",
  }),
  "ssl.principal.mapping.rules": string("DEFAULT", {
    importance: "low",
    doc: "Rules that map a certificate's distinguished name to a principal",
  }),
  "ssl.engine.factory.class": className(null, {
    importance: "low",
    update: "per-broker",
    doc: "Java class that creates TLS engines; with a TLS listener, only Kafka's own is accepted",
  }),
};
