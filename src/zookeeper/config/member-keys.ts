import {
  configKey,
  double,
  int,
  list,
  long,
  oneOf,
  password,
  required,
  string,
  type ConfigKey,
  type KeyOptions,
} from "../../lib/config/key.ts";

const noAdmin = "the AdminServer is not implemented yet";
const noTls = "TLS is not supported yet";
const noSasl = "SASL is not supported yet";
const onlyJvm = "it applies only to a JVM";
export const PROMETHEUS_PROVIDER = "org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider";
const BUILT_IN_PROVIDERS = [
  "org.apache.zookeeper.metrics.impl.DefaultMetricsProvider",
  "org.apache.zookeeper.metrics.impl.NullMetricsProvider",
] as const;
const oneLoop = "a single event loop replaces these threads";
const noDelay = "TCP_NODELAY is always enabled";

/**
 * A boolean parsed like Java's Boolean.parseBoolean: anything but `true` is false. For yes/no keys, an unknown value
 * means the default. Unknown values produce a warning.
 */
function lenient(fallback: boolean, facts: KeyOptions, yes: "true" | "yes" = "true"): ConfigKey<boolean> {
  const no = yes === "true" ? "false" : "no";
  return configKey<boolean, boolean>(
    "boolean",
    fallback,
    `${yes} or ${no}`,
    (text) => {
      const given = yes === "yes" ? text : text.toLowerCase();
      const known = given === yes || given === no;
      const value = given === yes || (!known && yes === "yes" && fallback);
      const [meant, other] = value ? [yes, no] : [no, yes];
      return {
        value,
        text: meant,
        ...(known ? {} : { warning: `treated as ${meant}, like any value other than ${other}` }),
      };
    },
    (value) => (value ? yes : no),
    facts,
  );
}

/** `true` or `false`, case-insensitive. Anything else is an error, as in Apache ZooKeeper. */
function strict(fallback: boolean, facts: KeyOptions): ConfigKey<boolean> {
  const spec = oneOf(["true", "false"], fallback ? "true" : "false", { ...facts, ignoreCase: true });
  const parse = (text: string): { value: boolean; text: string } | undefined => {
    const setting = spec.parse(text);
    return setting === undefined ? undefined : { value: setting.value === "true", text: setting.text };
  };
  return configKey<boolean, boolean>("boolean", fallback, "true or false", parse, String, facts);
}

/** A number that Apache ZooKeeper replaces with the default if it is malformed. Here that produces a warning. */
function orDefault<T>(spec: ConfigKey<T>): ConfigKey<T> {
  const { value, text } = spec.default ?? { value: undefined as T, text: "" };
  const warning = `not a decimal number, so the default${text === "" ? "" : ` ${text}`} is used`;
  return { ...spec, parse: (given) => (/^\s*[+-]?\d+\s*$/.test(given) ? spec.parse(given) : { value, text, warning }) };
}

/** Like `orDefault`, for a number read by Java's Integer.getInteger: 0x10 and #10 are hexadecimal, and 010 is octal. */
function anyRadix<T>(spec: ConfigKey<T>): ConfigKey<T> {
  const decimal = orDefault(spec);
  return {
    ...spec,
    parse: (given) => {
      const [, sign = "", hex, octal] = /^([+-]?)(?:(?:0x|#)([\da-f]{1,16})|0([0-7]{1,22}))$/i.exec(given.trim()) ?? [];
      if (hex !== undefined) return spec.parse(`${sign}${BigInt(`0x${hex}`)}`);
      if (octal === undefined) return decimal.parse(given);
      const setting = spec.parse(`${sign}${BigInt(`0o${octal}`)}`);
      return setting && { ...setting, warning: `a leading 0 makes this an octal number, ${setting.text}` };
    },
  };
}

/**
 * Keys that Apache's config parser handles itself. Source: server/quorum/QuorumPeerConfig.java at release-3.5.9. See
 * ensemble.ts for `server.N`, `group.N` and `weight.N`.
 */
const fileKeys = {
  dataDir: string(required, {
    importance: "high",
    doc: "Directory for snapshots and for the myid file, which contains this member's id",
    check: { allowed: "a path", test: (path) => path !== "" },
  }),
  dataLogDir: string(null, {
    importance: "high",
    doc: "Directory for transaction logs, ideally on a dedicated disk; defaults to dataDir",
  }),
  clientPort: int(0, {
    importance: "high",
    min: 0,
    max: 65_535,
    doc: "Port for client connections; 0 means none, unless this member's server line sets one",
  }),
  clientPortAddress: string(null, { doc: "Address to listen on for clients; all addresses if unset" }),
  secureClientPort: int(0, { min: 0, max: 65_535, doc: "Port for TLS client connections", refused: noTls }),
  secureClientPortAddress: string(null, { doc: "Address to listen on for TLS clients", noEffect: noTls }),
  tickTime: int(3000, {
    importance: "high",
    min: 1,
    doc: "Length of a tick in ms, the unit of initLimit and syncLimit",
  }),
  maxClientCnxns: int(60, { importance: "high", doc: "Maximum connections per client address; 0 means no limit" }),
  minSessionTimeout: int(-1, { doc: "Minimum session timeout granted to a client, in ms; -1 means 2 ticks" }),
  maxSessionTimeout: int(-1, { doc: "Maximum session timeout granted to a client, in ms; -1 means 20 ticks" }),
  initLimit: int(0, {
    importance: "high",
    min: 0,
    doc: "Ticks allowed for a follower to connect to and sync with the leader; required in an ensemble",
  }),
  syncLimit: int(0, {
    importance: "high",
    min: 0,
    doc: "Ticks a follower may go without responding to the leader; required in an ensemble",
  }),
  localSessionsEnabled: lenient(false, {
    doc: "Whether a session stays local to one member until it creates an ephemeral znode",
    noEffect: "all sessions are global",
  }),
  localSessionsUpgradingEnabled: lenient(false, {
    doc: "Whether a local session can be upgraded to a global one",
    noEffect: "all sessions are global",
  }),
  electionAlg: int(3, {
    importance: "low",
    min: 0,
    max: 3,
    doc: "Leader election algorithm; 3 is fast leader election over TCP",
    refused: "the older algorithms have been removed from ZooKeeper too",
  }),
  quorumListenOnAllIPs: lenient(false, {
    doc: "Whether the quorum and election ports bind all addresses instead of the one in this member's server line",
  }),
  peerType: oneOf(["participant", "observer"], "participant", {
    ignoreCase: true,
    importance: "low",
    doc: "This member's role; its server line takes precedence",
  }),
  syncEnabled: lenient(true, {
    importance: "low",
    doc: "Whether an observer writes transactions and snapshots to disk; observer.syncEnabled takes precedence",
    noEffect: "observers always write to disk",
  }),
  dynamicConfigFile: string(null, { doc: "Separate file for the server, group and weight lines" }),
  "autopurge.snapRetainCount": int(3, { doc: "Number of snapshots that a purge retains; at least 3" }),
  "autopurge.purgeInterval": int(0, {
    doc: "Hours between purges of old snapshots and logs; 0 disables purging",
  }),
  standaloneEnabled: strict(true, {
    doc: "Whether a single server line means standalone mode instead of an ensemble of one",
  }),
  reconfigEnabled: strict(false, {
    doc: "Whether the ensemble's membership can be changed at runtime",
    noEffect: "dynamic reconfiguration is not supported",
  }),
  sslQuorum: lenient(false, { doc: "Whether members connect to each other over TLS", refused: noTls }),
  portUnification: lenient(false, {
    doc: "Whether members accept both TLS and plaintext from each other",
    noEffect: noTls,
  }),
  sslQuorumReloadCertFiles: lenient(false, {
    importance: "low",
    doc: "Whether certificate files are reloaded when they change",
    noEffect: noTls,
  }),
  "quorum.auth.enableSasl": lenient(false, {
    doc: "Whether members authenticate each other with SASL",
    refused: noSasl,
  }),
  "quorum.auth.serverRequireSasl": lenient(false, {
    doc: "Whether a member accepts only authenticated peers",
    refused: noSasl,
  }),
  "quorum.auth.learnerRequireSasl": lenient(false, {
    doc: "Whether a member must authenticate when it connects to a peer",
    refused: noSasl,
  }),
  "quorum.auth.learner.saslLoginContext": string("QuorumLearner", {
    importance: "low",
    doc: "JAAS section for outgoing quorum connections",
    noEffect: noSasl,
  }),
  "quorum.auth.server.saslLoginContext": string("QuorumServer", {
    importance: "low",
    doc: "JAAS section for incoming quorum connections",
    noEffect: noSasl,
  }),
  "quorum.auth.kerberos.servicePrincipal": string("zkquorum/localhost", {
    importance: "low",
    doc: "Kerberos service principal of the members",
    noEffect: noSasl,
  }),
  "quorum.cnxn.threads.size": int(20, {
    importance: "low",
    doc: "Threads for authenticating quorum connections",
    noEffect: noSasl,
  }),
};

/** Keys that Apache's config parser passes to the server as the Java system property `zookeeper.<key>`. */
export const propertyKeys = {
  globalOutstandingLimit: orDefault(
    int(1000, {
      doc: "Maximum queued requests before a member stops reading from its clients",
    }),
  ),
  preAllocSize: orDefault(long(65_536, { min: 0, doc: "Size in KiB by which a transaction log file is preallocated" })),
  snapCount: orDefault(
    int(100_000, {
      min: 2,
      doc: "Transactions between snapshots and log rolls; the actual number is random, from half of this value up",
    }),
  ),
  forceSync: lenient(true, { doc: "Whether a transaction is synced to disk before it is acknowledged" }, "yes"),
  "fsync.warningthresholdms": anyRadix(
    long(1000, {
      doc: "Log a warning if syncing the transaction log takes longer than this many ms",
    }),
  ),
  "snapshot.trust.empty": lenient(false, {
    doc: "Whether a member may start from transaction logs without a snapshot",
  }),
  "datadir.autocreate": lenient(true, { doc: "Whether missing data directories are created" }),
  snapshotSizeFactor: double(0.33, {
    doc: "Maximum log size, relative to the latest snapshot, for syncing a follower from the log; negative disables this",
  }),
  forceSnapshotSync: lenient(false, { importance: "low", doc: "Whether a follower is always synced with a snapshot" }),
  leaderServes: lenient(
    true,
    { doc: "Whether the leader serves clients", noEffect: "the leader always serves clients" },
    "yes",
  ),
  "leader.maxConcurrentSnapshots": anyRadix(
    int(10, {
      min: 1,
      doc: "Maximum snapshots that a leader sends concurrently; other learners wait",
    }),
  ),
  "leader.maxConcurrentSnapshotTimeout": anyRadix(
    long(5, {
      doc: "Maximum time in seconds that a leader tracks a snapshot transfer",
      noEffect: "a transfer is tracked until it ends or its connection closes",
    }),
  ),
  cnxTimeout: int(5000, { min: 1, doc: "Timeout in ms for connecting to another member's election port" }),
  electionPortBindRetry: anyRadix(int(3, { doc: "Attempts to bind the election port; 0 means unlimited" })),
  tcpKeepAlive: lenient(false, {
    importance: "low",
    doc: "Whether TCP keepalive is enabled on election connections",
    noEffect: "keepalive is always enabled, after one idle minute",
  }),
  "observer.syncEnabled": lenient(true, {
    importance: "low",
    doc: "Overrides syncEnabled",
    noEffect: "observers always write to disk",
  }),
  skipACL: lenient(false, { doc: "Whether ACL checks are skipped" }, "yes"),
  "DigestAuthenticationProvider.superDigest": string(null, { doc: "The superuser, as name:digest" }),
  superUser: string(null, { importance: "low", doc: "SASL name of the superuser", noEffect: noSasl }),
  letAnySaslUserDoX: string(null, {
    importance: "low",
    doc: "Whether SASL users may name other users in ACLs",
    noEffect: noSasl,
  }),
  "X509AuthenticationProvider.superUser": string(null, {
    importance: "low",
    doc: "Certificate principal of the superuser",
    noEffect: noTls,
  }),
  "SASLAuthenticationProvider.superPassword": password({
    importance: "low",
    doc: "SASL password of the user super",
    noEffect: noSasl,
  }),
  allowSaslFailedClients: lenient(false, {
    importance: "low",
    doc: "Whether clients stay connected after failed SASL authentication",
    noEffect: noSasl,
  }),
  sessionRequireClientSASLAuth: lenient(false, { doc: "Whether clients must authenticate with SASL", refused: noSasl }),
  "sasl.serverconfig": string("Server", { importance: "low", doc: "JAAS section of the server", noEffect: noSasl }),
  "kerberos.removeHostFromPrincipal": lenient(false, {
    importance: "low",
    doc: "Whether the host is removed from a Kerberos principal",
    noEffect: noSasl,
  }),
  "kerberos.removeRealmFromPrincipal": lenient(false, {
    importance: "low",
    doc: "Whether the realm is removed from a Kerberos principal",
    noEffect: noSasl,
  }),
  "security.auth_to_local": string("DEFAULT", {
    importance: "low",
    doc: "Rules that map Kerberos principals to user names",
    noEffect: noSasl,
  }),
  extendedTypesEnabled: lenient(false, { doc: "Whether TTL znodes are enabled" }),
  emulate353TTLNodes: lenient(false, {
    importance: "low",
    doc: "Whether TTL znodes are recognized by ZooKeeper 3.5.3's encoding",
  }),
  "4lw.commands.whitelist": list(["srvr"], {
    importance: "high",
    doc: "Comma-separated four-letter words to enable in addition to srvr, or * for all",
  }),
  "admin.enableServer": lenient(true, {
    doc: "Whether the HTTP AdminServer runs; it is not implemented yet",
  }),
  "admin.serverAddress": string("0.0.0.0", { doc: "Address of the AdminServer", noEffect: noAdmin }),
  "admin.serverPort": anyRadix(int(8080, { min: 0, max: 65_535, doc: "Port of the AdminServer", noEffect: noAdmin })),
  "admin.idleTimeout": anyRadix(
    int(30_000, { doc: "Idle timeout in ms for AdminServer connections", noEffect: noAdmin }),
  ),
  "admin.commandURL": string("/commands", { doc: "URL path of the AdminServer's commands", noEffect: noAdmin }),
  serverCnxnFactory: string(null, {
    importance: "low",
    doc: "Java class that accepts client connections",
    noEffect: onlyJvm,
  }),
  "nio.numSelectorThreads": anyRadix(
    int(null, { importance: "low", doc: "Number of NIO selector threads", noEffect: oneLoop }),
  ),
  "nio.numWorkerThreads": anyRadix(
    int(null, {
      importance: "low",
      doc: "Number of NIO worker threads",
      noEffect: oneLoop,
    }),
  ),
  "nio.directBufferBytes": anyRadix(
    int(65_536, {
      importance: "low",
      doc: "Size of each NIO worker thread's write buffer",
      noEffect: oneLoop,
    }),
  ),
  "nio.shutdownTimeout": anyRadix(
    int(5000, {
      importance: "low",
      doc: "Shutdown timeout in ms for NIO worker threads",
      noEffect: oneLoop,
    }),
  ),
  "nio.sessionlessCnxnTimeout": anyRadix(
    int(10_000, {
      min: 1,
      doc: "Time in ms after which a connection without a session is closed",
    }),
  ),
  "commitProcessor.numWorkerThreads": anyRadix(
    int(null, {
      importance: "low",
      doc: "Number of commit processor threads",
      noEffect: oneLoop,
    }),
  ),
  "commitProcessor.shutdownTimeout": anyRadix(
    long(5000, {
      importance: "low",
      doc: "Shutdown timeout in ms for commit processor threads",
      noEffect: oneLoop,
    }),
  ),
  "client.portUnification": lenient(false, {
    doc: "Whether the client port accepts both TLS and plaintext",
    noEffect: noTls,
  }),
  "jute.maxbuffer.extrasize": anyRadix(
    int(null, {
      importance: "low",
      doc: "Bytes by which a record from disk or from another member may exceed jute.maxbuffer; defaults to jute.maxbuffer",
    }),
  ),
};

/**
 * Keys from ZooKeeper 3.6 and later (3.6.3: QuorumPeerConfig.java, PrometheusMetricsProvider.java); 3.5.9 ignores them.
 */
const metricsKeys = {
  "metricsProvider.className": configKey<string, string>(
    "class",
    BUILT_IN_PROVIDERS[0],
    `${PROMETHEUS_PROVIDER}, or another class`,
    (text) => ({
      value: text,
      text,
      ...(text === PROMETHEUS_PROVIDER || BUILT_IN_PROVIDERS.some((name) => name === text)
        ? {}
        : { warning: `has no effect: ${onlyJvm}` }),
    }),
    (value) => value,
    { doc: "Metrics provider; the Prometheus provider opens an HTTP port that serves /metrics and /ready" },
  ),
  "metricsProvider.httpHost": string("0.0.0.0", { doc: "Address of the metrics port" }),
  "metricsProvider.httpPort": int(7000, { min: 1, max: 65_535, doc: "Port for /metrics and /ready" }),
  "metricsProvider.exportJvmInfo": lenient(true, {
    importance: "low",
    doc: "Whether JVM metrics are exported",
    noEffect: onlyJvm,
  }),
};

/**
 * Keys that Apache ZooKeeper accepts only as JVM options and ignores in the config file. There is no JVM here, so they
 * can be set in the file.
 */
export const commandLineKeys = {
  "jute.maxbuffer": anyRadix(
    int(0xf_ffff, {
      importance: "high",
      min: 1,
      doc: "Maximum request size in bytes, which also limits znode size; Apache ZooKeeper reads it only from -Djute.maxbuffer",
    }),
  ),
  "readonlymode.enabled": lenient(false, {
    doc:
      "Whether a member without a quorum serves reads (not implemented yet: it only enables the isro command); " +
      "Apache ZooKeeper reads it only from -Dreadonlymode.enabled",
  }),
  "znode.container.checkIntervalMs": anyRadix(
    int(60_000, {
      importance: "low",
      min: 1,
      doc:
        "Interval in ms between checks for empty containers and expired TTL znodes; " +
        "Apache ZooKeeper reads it only from -Dznode.container.checkIntervalMs",
    }),
  ),
  "znode.container.maxPerMinute": anyRadix(
    int(10_000, {
      importance: "low",
      min: 1,
      doc: "Maximum container and TTL znodes deleted per minute; Apache ZooKeeper reads it only from -Dznode.container.maxPerMinute",
    }),
  ),
  "leader.nodelay": lenient(true, {
    importance: "low",
    doc: "Whether the leader's sockets set TCP_NODELAY",
    noEffect: noDelay,
  }),
  "follower.nodelay": lenient(true, {
    importance: "low",
    doc: "Whether a follower's sockets set TCP_NODELAY",
    noEffect: noDelay,
  }),
};

export const tlsKeys = {
  "ssl.protocol": string("TLSv1.2", { importance: "low", doc: "TLS protocol for client connections", noEffect: noTls }),
  "ssl.enabledProtocols": list(null, {
    importance: "low",
    doc: "TLS protocols enabled for client connections",
    noEffect: noTls,
  }),
  "ssl.ciphersuites": list(null, {
    importance: "low",
    doc: "Cipher suites enabled for client connections",
    noEffect: noTls,
  }),
  "ssl.keyStore.location": string(null, { doc: "Key store for client connections", noEffect: noTls }),
  "ssl.keyStore.password": password({ doc: "Password of the client key store", noEffect: noTls }),
  "ssl.keyStore.type": string(null, { importance: "low", doc: "Format of the client key store", noEffect: noTls }),
  "ssl.trustStore.location": string(null, {
    doc: "Trust store for client connections",
    noEffect: noTls,
  }),
  "ssl.trustStore.password": password({ doc: "Password of the client trust store", noEffect: noTls }),
  "ssl.trustStore.type": string(null, { importance: "low", doc: "Format of the client trust store", noEffect: noTls }),
  "ssl.hostnameVerification": lenient(true, {
    importance: "low",
    doc: "Whether a client's certificate must match its host name",
    noEffect: noTls,
  }),
  "ssl.crl": lenient(false, {
    importance: "low",
    doc: "Whether client certificates are checked against revocation lists",
    noEffect: noTls,
  }),
  "ssl.ocsp": lenient(false, {
    importance: "low",
    doc: "Whether client certificates are checked with OCSP",
    noEffect: noTls,
  }),
  "ssl.clientAuth": string("need", {
    importance: "low",
    doc: "Whether clients must present a certificate",
    noEffect: noTls,
  }),
  "ssl.handshakeDetectionTimeoutMillis": int(5000, {
    importance: "low",
    doc: "Time in ms that a unified client port waits for the first byte",
    noEffect: noTls,
  }),
  "ssl.authProvider": string("x509", {
    importance: "low",
    doc: "Authentication scheme for clients with certificates",
    noEffect: noTls,
  }),
  "ssl.quorum.protocol": string("TLSv1.2", {
    importance: "low",
    doc: "TLS protocol for quorum connections",
    noEffect: noTls,
  }),
  "ssl.quorum.enabledProtocols": list(null, {
    importance: "low",
    doc: "TLS protocols enabled for quorum connections",
    noEffect: noTls,
  }),
  "ssl.quorum.ciphersuites": list(null, {
    importance: "low",
    doc: "Cipher suites enabled for quorum connections",
    noEffect: noTls,
  }),
  "ssl.quorum.keyStore.location": string(null, {
    doc: "Key store for quorum connections",
    noEffect: noTls,
  }),
  "ssl.quorum.keyStore.password": password({ doc: "Password of the quorum key store", noEffect: noTls }),
  "ssl.quorum.keyStore.type": string(null, {
    importance: "low",
    doc: "Format of the quorum key store",
    noEffect: noTls,
  }),
  "ssl.quorum.trustStore.location": string(null, {
    doc: "Trust store for quorum connections",
    noEffect: noTls,
  }),
  "ssl.quorum.trustStore.password": password({ doc: "Password of the quorum trust store", noEffect: noTls }),
  "ssl.quorum.trustStore.type": string(null, {
    importance: "low",
    doc: "Format of the quorum trust store",
    noEffect: noTls,
  }),
  "ssl.quorum.hostnameVerification": lenient(true, {
    importance: "low",
    doc: "Whether a member's certificate must match its host name",
    noEffect: noTls,
  }),
  "ssl.quorum.crl": lenient(false, {
    importance: "low",
    doc: "Whether members' certificates are checked against revocation lists",
    noEffect: noTls,
  }),
  "ssl.quorum.ocsp": lenient(false, {
    importance: "low",
    doc: "Whether members' certificates are checked with OCSP",
    noEffect: noTls,
  }),
  "ssl.quorum.clientAuth": string("need", {
    importance: "low",
    doc: "Whether members must present a certificate",
    noEffect: noTls,
  }),
  "ssl.quorum.handshakeDetectionTimeoutMillis": int(5000, {
    importance: "low",
    doc: "Time in ms that a unified quorum port waits for the first byte",
    noEffect: noTls,
  }),
};

/** Every key of a ZooKeeper 3.5.9 config file. docs/config.md is generated from this table. */
export const memberKeys = { ...fileKeys, ...propertyKeys, ...metricsKeys, ...commandLineKeys, ...tlsKeys };

export type MemberKey = keyof typeof memberKeys;
