import { configKey, double, int, list, long, oneOf, required, string } from "../../lib/config/key.ts";
import { anyRadix, lenient, orDefault, strict } from "./key-types.ts";
import { securityFileKeys, securityPropertyKeys } from "./security-keys.ts";

const onlyJvm = "it applies only to a JVM";
export const PROMETHEUS_PROVIDER = "org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider";
const BUILT_IN_PROVIDERS = [
  "org.apache.zookeeper.metrics.impl.DefaultMetricsProvider",
  "org.apache.zookeeper.metrics.impl.NullMetricsProvider",
] as const;
const oneLoop = "a single event loop replaces these threads";
const noDelay = "TCP_NODELAY is always enabled";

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
    doc: "Whether the ensemble's membership can be changed at runtime; the member then rewrites its config file",
  }),
  "odradek.listenOnLoopback": lenient(false, {
    doc: "Whether the client ports, the AdminServer and the metrics port listen on localhost beside their configured addresses",
  }),
  "odradek.nonMemberAddress": string(null, {
    importance: "low",
    doc: "Written by a member that the dynamic config does not list: its own server line, with which it restarts",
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
      doc:
        "Writes between snapshots and log rolls, counting each write of a multi; " +
        "the actual number is random, from half of this value up",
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
  extendedTypesEnabled: lenient(false, { doc: "Whether TTL znodes are enabled" }),
  emulate353TTLNodes: lenient(false, {
    importance: "low",
    doc: "Whether TTL znodes are recognized by ZooKeeper 3.5.3's encoding",
  }),
  "4lw.commands.whitelist": list(["srvr"], {
    importance: "high",
    doc: "Comma-separated four-letter words to enable in addition to srvr, or * for all",
  }),
  "admin.enableServer": lenient(false, {
    doc:
      "Whether the HTTP AdminServer runs, without authentication; if unset, it runs only if admin.serverPort is set, " +
      "whereas Apache ZooKeeper's runs by default",
  }),
  "admin.serverAddress": string("0.0.0.0", {
    doc: "Address of the AdminServer; if unset, a member with TLS for clients or a JAAS file uses 127.0.0.1",
  }),
  "admin.serverPort": anyRadix(int(8080, { min: 0, max: 65_535, doc: "Port of the AdminServer" })),
  "admin.idleTimeout": anyRadix(
    int(30_000, { doc: "Idle timeout in ms for AdminServer connections; 0 or less for none" }),
  ),
  "admin.commandURL": string("/commands", { doc: "URL path of the AdminServer's commands" }),
  serverCnxnFactory: string(null, {
    importance: "low",
    doc: "Java class that accepts client connections; Apache needs its Netty class for TLS, and any value works here",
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
        : { warning: `has no effect: ${onlyJvm}. For metrics, use ${PROMETHEUS_PROVIDER}` }),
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
  "java.security.auth.login.config": string(null, {
    doc: "JAAS file with the SASL passwords; Apache ZooKeeper reads it only from -Djava.security.auth.login.config",
  }),
  "jute.maxbuffer": anyRadix(
    int(0xf_ffff, {
      importance: "high",
      min: 1,
      doc: "Maximum request size in bytes, which also limits znode size; Apache ZooKeeper reads it only from -Djute.maxbuffer",
    }),
  ),
  "readonlymode.enabled": lenient(false, {
    doc:
      "Whether a member without a quorum serves reads to clients that accept stale data; " +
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

/** Every key of a ZooKeeper 3.5.9 config file. docs/reference/config.md is generated from this table. */
export const memberKeys = {
  ...fileKeys,
  ...propertyKeys,
  ...metricsKeys,
  ...commandLineKeys,
  ...securityFileKeys,
  ...securityPropertyKeys,
};
