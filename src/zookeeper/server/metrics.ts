import { stateFamilies } from "../../host/state-limits.ts";
import { certificateExpiryFamily } from "../../host/tls/expiry-metric.ts";
import { family, labels, single, summary, type Family, type Histogram } from "../../lib/metrics.ts";
import { voters } from "../config/ensemble.ts";
import type { Database } from "../store/database.ts";
import type { Role } from "./role.ts";
import type { ClientServer } from "./server.ts";

interface Gauge {
  /** The name used by PrometheusMetricsProvider. */
  readonly name: string;
  /** The MBean attribute's name under the Prometheus JMX exporter; undefined if dashboards don't use it. */
  readonly bean?: string;
  readonly help: string;
  readonly read: (server: ClientServer, role: Role) => number | undefined;
}

const GAUGES: readonly Gauge[] = [
  {
    name: "avg_latency",
    bean: "avgrequestlatency",
    help: "Average request latency since the last srst, in whole ms",
    read: ({ stats }) => stats.latency.average,
  },
  {
    name: "min_latency",
    bean: "minrequestlatency",
    help: "Minimum request latency since the last srst, in whole ms",
    read: ({ stats }) => stats.latency.min,
  },
  {
    name: "max_latency",
    bean: "maxrequestlatency",
    help: "Maximum request latency since the last srst, in whole ms",
    read: ({ stats }) => stats.latency.max,
  },
  {
    name: "packets_received",
    bean: "packetsreceived",
    help: "Packets received from clients since the last srst",
    read: ({ stats }) => stats.packetsReceived,
  },
  {
    name: "packets_sent",
    bean: "packetssent",
    help: "Packets sent to clients since the last srst",
    read: ({ stats }) => stats.packetsSent,
  },
  {
    name: "num_alive_connections",
    bean: "numaliveconnections",
    help: "Open client connections",
    read: (server) => server.connections().size,
  },
  {
    name: "outstanding_requests",
    bean: "outstandingrequests",
    help: "Requests waiting for a response",
    read: (server) => server.outstandingRequests,
  },
  {
    name: "uptime",
    help: "Time since the member started, in ms",
    read: ({ host, startedAt }) => Math.round(host.clock.monotonicMs() - startedAt),
  },
  {
    name: "leader_uptime",
    help: "Time since this member became leader, in ms (leader only)",
    read: ({ host, roleSince }, { mode }) =>
      mode === "leader" ? Math.round(host.clock.monotonicMs() - roleSince) : undefined,
  },
  {
    name: "znode_count",
    bean: "inmemorydatatree_nodecount",
    help: "Number of znodes",
    read: (_server, { tree }) => tree.nodeCount,
  },
  {
    name: "watch_count",
    bean: "inmemorydatatree_watchcount",
    help: "Watches set by this member's clients",
    read: (_server, { tree }) => tree.watches.data.size + tree.watches.child.size,
  },
  { name: "ephemerals_count", help: "Number of ephemeral znodes", read: (_server, { tree }) => tree.ephemeralCount },
  {
    name: "approximate_data_size",
    help: "Total size of all znode paths and data, in bytes",
    read: (_server, { tree }) => tree.approximateDataSize,
  },
  { name: "global_sessions", help: "Open sessions in the ensemble", read: (_server, { tree }) => tree.sessions.size },
  {
    name: "learners",
    help: "Learners connected to this leader",
    read: (_server, role) => role.mntrValues()["followers"],
  },
  ...Object.entries({
    synced_followers: "Followers that are in sync with this leader",
    pending_syncs: "Sync requests that wait for a commit on this leader",
    last_proposal_size: "Bytes of this leader's last proposal",
    max_proposal_size: "Bytes of this leader's largest proposal",
    min_proposal_size: "Bytes of this leader's smallest proposal",
  }).map(([name, help]): Gauge => ({ name, help, read: (_server, role) => role.mntrValues()[name] })),
];

/** The `state` labels of odradek_member_state. ZooKeeper has no numeric metric for the server state. */
const MODES = ["standalone", "leader", "follower", "observer", "read-only"] as const;

/**
 * A member's metrics, named as in ZooKeeper 3.6's PrometheusMetricsProvider, which common ZooKeeper dashboards query.
 * Those that Kafka dashboards show are also exported under their JMX exporter names. Role-dependent gauges are absent
 * while the member has no role. Quantiles cover the last one to two minutes.
 * Sources: ZooKeeperServer.registerMetrics, LeaderZooKeeperServer.registerMetrics, ServerMetrics at release-3.6.3;
 * examples/metrics/kafka-metrics.yaml and strimzi-zookeeper.json of strimzi/strimzi-kafka-operator.
 */
export function memberFamilies(server: ClientServer, database: Database): readonly Family[] {
  const { stats, config, host } = server;
  const member = (role: Role): string =>
    labels({
      memberType: role.mode === "leader" ? "Leader" : role.mode === "standalone" ? "Standalone" : "Follower",
      replicaId: String(config.myId ?? 1),
    });
  const names = ({ name, bean, help, read }: Gauge): Family[] => {
    const value = (): number | undefined => (server.role === undefined ? undefined : read(server, server.role));
    const own = single("gauge", name, help, value);
    if (bean === undefined) return [own];
    const other = family("gauge", `zookeeper_${bean}`, help, () => {
      const now = value();
      return now === undefined || server.role === undefined ? [] : [[member(server.role), now]];
    });
    return [own, other];
  };
  const counters: readonly (readonly [name: string, help: string, read: () => number])[] = [
    ["connection_request_count", "Connections accepted from clients", () => stats.connectionsAccepted],
    ["connection_rejected", "Connections rejected because of maxClientCnxns", () => stats.connectionsRejected],
    ["commit_count", "Transactions committed", () => stats.commits],
    ["proposal_count", "Transactions proposed by this member as leader", () => stats.proposals],
    ["looking_count", "Elections started by this member", () => stats.elections],
  ];
  const summaries: readonly (readonly [name: string, help: string, observed: Histogram])[] = [
    ["fsynctime", "Time to fsync the transaction log, in ms", database.syncTimes],
    ["snapshottime", "Time to write a snapshot, in ms", database.snapshotTimes],
    ["election_time", "Duration of leader elections, in ms", stats.electionTimes],
    ["readlatency", "Read latency from arrival to response, in ms", stats.readLatency],
    ["updatelatency", "Write latency for this member's clients from arrival to response, in ms", stats.updateLatency],
  ];
  const quorumSize = (): number => Math.max(1, voters(server.config.ensemble).length);
  const options = { nowMs: () => host.clock.monotonicMs(), quantiles: ["0.5", "0.9", "0.99"] };
  return [
    ...GAUGES.flatMap(names),
    single("gauge", "quorum_size", "Voting members of the ensemble", quorumSize),
    single("gauge", "zookeeper_quorumsize", "Voting members of the ensemble", quorumSize),
    family("gauge", "odradek_member_state", "1 for the member's current state, otherwise 0", () =>
      MODES.map((state) => [labels({ state }), Number(server.role?.mode === state)]),
    ),
    certificateExpiryFamily(() => [
      ["ZooKeeper clients", server.security.clientTls?.credentials.current],
      ["ZooKeeper quorum", server.security.quorum?.tls?.credentials.current],
    ]),
    ...stateFamilies(server.statePool),
    ...counters.map(([name, help, read]) => single("counter", name, help, read)),
    ...summaries.map(([name, help, observed]) => summary(name, help, options, () => [["", observed]])),
  ];
}
