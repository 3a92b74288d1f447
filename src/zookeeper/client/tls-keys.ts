import { boolean, list, password, string } from "../../lib/config/key.ts";

const byContent = "the format is recognized from the content";
const noRevocation = "revocation is not checked, so TLS is refused with it";

/** Kafka's names for a ZooKeeper client's TLS settings, in server.properties and in the files of its tools. */
export const zookeeperTlsKeys = {
  "zookeeper.ssl.client.enable": boolean(false, { doc: "Whether connections to ZooKeeper use TLS" }),
  "zookeeper.clientCnxnSocket": string(null, {
    doc: "Java class of the ZooKeeper client's socket; Apache needs its Netty class for TLS, and any value works here",
  }),
  "zookeeper.ssl.keystore.location": string(null, { doc: "Key store with this broker's certificate for ZooKeeper" }),
  "zookeeper.ssl.keystore.password": password({ doc: "Password of the key store for ZooKeeper" }),
  "zookeeper.ssl.keystore.type": string(null, { doc: `Format of the key store for ZooKeeper; ${byContent}` }),
  "zookeeper.ssl.truststore.location": string(null, { doc: "Trust store for verifying ZooKeeper's certificates" }),
  "zookeeper.ssl.truststore.password": password({ doc: "Password of the trust store for ZooKeeper" }),
  "zookeeper.ssl.truststore.type": string(null, { doc: `Format of the trust store for ZooKeeper; ${byContent}` }),
  "zookeeper.ssl.protocol": string("TLSv1.2", {
    importance: "low",
    doc: "TLS version for ZooKeeper connections, unless zookeeper.ssl.enabled.protocols is set",
  }),
  "zookeeper.ssl.enabled.protocols": list(null, { importance: "low", doc: "TLS versions for ZooKeeper connections" }),
  "zookeeper.ssl.cipher.suites": list(null, { importance: "low", doc: "Cipher suites for ZooKeeper connections" }),
  "zookeeper.ssl.endpoint.identification.algorithm": string("HTTPS", {
    importance: "low",
    doc: "Host name verification of ZooKeeper's certificate: an empty value disables it",
  }),
  "zookeeper.ssl.crl.enable": boolean(false, {
    importance: "low",
    doc: "Whether ZooKeeper's certificates are checked against revocation lists",
    noEffect: noRevocation,
  }),
  "zookeeper.ssl.ocsp.enable": boolean(false, {
    importance: "low",
    doc: "Whether ZooKeeper's certificates are checked for revocation with OCSP",
    noEffect: noRevocation,
  }),
};
