import type { NodeKind, NodeSpec } from "./spec.ts";

/* The intended differences between the kinds of node. */

export type Value = string | number | undefined;
export type Server = "broker" | "member";

/** A kind without a cell takes `all`. Without that either, the setting is not written. */
type Row = Partial<Record<NodeKind | "all", Value | ((spec: NodeSpec) => Value)>>;

/** In the order of the files' lines, which must stay, because `odradek deploy` rewrites a file whose bytes differ. */
export const DEFAULTS: Readonly<Record<Server, Readonly<Record<string, Row>>>> = {
  broker: {
    // A ZooKeeper that is not the cluster's own may be far away or slow.
    "zookeeper.session.timeout.ms": { local: 6000, container: ({ broker }) => broker?.zookeeper && 6000 },
    // In development, a new group's first member need not wait for others.
    "group.initial.rebalance.delay.ms": { local: 0, container: ({ broker }) => (broker?.isAlone ? 0 : undefined) },
    // Engines kill after 10 s. With the usual 5 s, the last node of a cluster that stops all at once would take longer.
    "controlled.shutdown.retry.backoff.ms": { container: 1000 },
    // Keeps the way back open if the tarball is a later release.
    "inter.broker.protocol.version": { apache: "2.7" },
  },
  member: {
    maxClientCnxns: { all: 0 },
    // In a container, a variable that sets admin.serverPort turns it on.
    "admin.enableServer": { all: "false", container: undefined },
    // Compose files use these words as health checks.
    "4lw.commands.whitelist": { local: "*", container: "srvr,stat,ruok,mntr,isro" },
    tickTime: { all: 2000 },
    initLimit: { all: 10 },
    // Apache's engine keeps the value of ZooKeeper's sample file.
    syncLimit: { all: 2, apache: 5 },
    "autopurge.purgeInterval": { all: 24 },
  },
};

interface FileStyle {
  /** The first line. */
  readonly header: string;
  /** What is escaped in values beyond need. An escaped `#`, `$` or `"` tells the server that it is no typing mistake. */
  readonly escaped: string;
  /** By the key that each precedes. */
  readonly comments?: Readonly<Record<string, string>>;
}

const DEPLOYED: FileStyle = {
  // A stored format: deploy recognizes its files by this exact text.
  header: "Written by odradek deploy. Its next run undoes any change that is not also made in the cluster file.",
  escaped: "",
};

export const FILE_STYLES: Readonly<Record<NodeKind, FileStyle>> = {
  local: {
    header: "Written when the cluster was created, and yours to edit.",
    escaped: '#$"',
    comments: {
      listeners: "Where the broker listens, and what it tells clients and other brokers to connect to.",
      "log.dirs": "Where the records and the cluster's metadata are.",
      "default.replication.factor": "How many brokers store a record.",
      "zookeeper.session.timeout.ms": "Shorter waits than Kafka's, for a failed broker and for a new group's members.",
      "odradek.metrics.port": "Where the node serves /metrics and /ready.",
      "config.providers": "TLS, logins, and ACLs that deny by default.",
      dataDir: "The member's id is in the file myid in dataDir.",
      maxClientCnxns: "0 means no limit.",
      tickTime: "A tick in ms; the limits are in ticks.",
      "autopurge.purgeInterval": "Hours between purges of old snapshots and logs; the last three snapshots are kept.",
      serverCnxnFactory: "Clients and other members need a certificate.",
      "server.1": "The ensemble: host, quorum port, election port.",
    },
  },
  deployed: DEPLOYED,
  apache: DEPLOYED,
  container: { header: "Generated from the container's environment at each start.", escaped: "=:#!" },
};
