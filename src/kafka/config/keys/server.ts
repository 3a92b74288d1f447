import { parseAddress } from "../../../lib/network/address.ts";
import { boolean, int, long, required, string } from "../../../lib/config/key.ts";
import { zookeeperTlsKeys } from "../../../zookeeper/client/tls-keys.ts";
import { ACL_AUTHORIZERS } from "./authorizer.ts";

const notYet = "not implemented yet";
const oneLoop = "a single event loop does this work";
const noSocketBuffers = "sockets use the operating system's default buffer sizes";

/** Accepts comma-separated hosts, each with an optional port and IPv6 in brackets, and an optional chroot path. */
function isConnectString(text: string): boolean {
  const [servers = ""] = text.split("/", 1);
  const members = servers
    .split(",")
    .map((member) => member.trim())
    .filter((member) => member !== "");
  return members.length > 0 && members.every((member) => parseAddress(member) !== undefined);
}

/** ZooKeeper, the broker's identity, listeners and connections. */
export const serverKeys = {
  "zookeeper.connect": string(required, {
    importance: "high",
    doc: "Comma-separated host:port of the ZooKeeper members, optionally followed by a chroot path for this cluster's data",
    check: { allowed: "host:port,host:port,… with an optional chroot path such as /kafka", test: isConnectString },
  }),
  "zookeeper.session.timeout.ms": int(6000, {
    importance: "high",
    doc:
      "How long a broker may be silent, cut from other brokers or held up by " +
      "its disk before others take over its roles. Kafka's default is 18000",
  }),
  "zookeeper.connection.timeout.ms": int(null, {
    importance: "high",
    doc: "How long a starting broker waits for ZooKeeper before logging that it is unreachable (at most 2 s); it keeps trying",
  }),
  "zookeeper.sync.time.ms": int(2000, {
    importance: "low",
    doc: "How far a ZooKeeper follower may lag behind its leader",
    noEffect: "Kafka 2.7.1 does not use it either",
  }),
  "zookeeper.set.acl": boolean(false, {
    importance: "high",
    doc: "Whether znodes are created with ACLs that let only brokers change them",
  }),
  "zookeeper.max.in.flight.requests": int(256, {
    importance: "high",
    min: 1,
    doc: "Maximum number of outstanding requests to ZooKeeper. Apache Kafka's default is 10, which slows the failover of a busy cluster",
  }),
  ...zookeeperTlsKeys,

  "broker.id.generation.enable": boolean(true, {
    doc: "Whether a broker without a broker.id generates one through ZooKeeper",
  }),
  "reserved.broker.max.id": int(1000, {
    min: 0,
    doc: "Largest broker.id that may be configured; generated ids are above it",
  }),
  "broker.id": int(-1, { importance: "high", doc: "This broker's unique id in the cluster; -1 generates one" }),
  "message.max.bytes": int(1_048_588, {
    importance: "high",
    update: "cluster-wide",
    min: 0,
    doc: "Maximum size of a record batch, in bytes; a topic's max.message.bytes overrides it",
  }),
  "num.network.threads": int(3, {
    importance: "high",
    update: "cluster-wide",
    min: 1,
    doc: "Number of threads for socket I/O",
    noEffect: oneLoop,
  }),
  "num.io.threads": int(8, {
    importance: "high",
    update: "cluster-wide",
    min: 1,
    doc: "Number of request handler threads",
    noEffect: oneLoop,
  }),
  "num.replica.alter.log.dirs.threads": int(null, {
    importance: "high",
    doc: "Number of threads that move replicas between log directories",
    noEffect: oneLoop,
  }),
  "background.threads": int(10, {
    importance: "high",
    update: "cluster-wide",
    min: 1,
    doc: "Number of threads for background tasks",
    noEffect: oneLoop,
  }),
  "queued.max.requests": int(500, {
    importance: "high",
    min: 1,
    doc: "Number of requests waiting behind others on their connections at which the broker stops reading ahead",
  }),
  "queued.max.request.bytes": long(268_435_456, {
    doc:
      "Memory for requests that are being received or produced, in bytes; further requests wait unread, except small " +
      "ones; the default is raised to socket.request.max.bytes if that is larger; -1 means no limit",
  }),
  "request.timeout.ms": int(30_000, {
    importance: "high",
    doc: "How long a broker waits for another broker's response, and for more bytes of an incomplete request",
  }),
  "socket.connection.setup.timeout.ms": long(10_000, {
    doc: "Timeout of the first attempt to connect to another broker",
    noEffect: notYet,
  }),
  "socket.connection.setup.timeout.max.ms": long(127_000, {
    doc: "Upper limit of the connection timeout, which doubles with each attempt",
    noEffect: notYet,
  }),
  "authorizer.class.name": string("", {
    importance: "low",
    doc: "The authorizer that checks requests against ACLs; if empty, every client may do everything",
    check: {
      allowed: `${ACL_AUTHORIZERS.join(" or ")}, since other Java classes can't be loaded`,
      test: (name) => name === "" || ACL_AUTHORIZERS.includes(name),
    },
  }),

  port: int(9092, { importance: "high", doc: "Port to listen on; superseded by listeners" }),
  "host.name": string("", {
    importance: "high",
    doc: "Address to listen on, or empty for all interfaces; superseded by listeners",
  }),
  listeners: string(null, {
    importance: "high",
    update: "per-broker",
    doc:
      "Comma-separated NAME://host:port to listen on; an empty host or 0.0.0.0 means all interfaces; " +
      "unless advertised.listeners is set, an empty host is advertised as the machine's host name",
  }),
  "advertised.host.name": string(null, {
    importance: "high",
    doc: "Host to advertise; superseded by advertised.listeners",
  }),
  "advertised.port": int(null, { importance: "high", doc: "Port to advertise; superseded by advertised.listeners" }),
  "advertised.listeners": string(null, {
    importance: "high",
    update: "per-broker",
    doc: "Addresses that clients and other brokers should connect to; defaults to listeners",
  }),
  "listener.security.protocol.map": string(
    "PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL",
    {
      importance: "low",
      update: "per-broker",
      doc: "Security protocol of each listener, as comma-separated NAME:PROTOCOL",
    },
  ),
  "control.plane.listener.name": string(null, {
    importance: "high",
    doc: "Listener reserved for requests from the controller to brokers",
    noEffect: notYet,
  }),
  "socket.send.buffer.bytes": int(102_400, {
    importance: "high",
    doc: "Socket send buffer size for client connections",
    noEffect: noSocketBuffers,
  }),
  "socket.receive.buffer.bytes": int(102_400, {
    importance: "high",
    doc: "Socket receive buffer size for client connections",
    noEffect: noSocketBuffers,
  }),
  "socket.request.max.bytes": int(104_857_600, {
    importance: "high",
    min: 1,
    doc: "Maximum request size in bytes; a connection that sends a larger request is closed",
  }),
  "max.connections.per.ip": int(2_147_483_647, {
    update: "cluster-wide",
    min: 0,
    doc: "Maximum number of connections from one IP address",
  }),
  "max.connections.per.ip.overrides": string("", {
    update: "cluster-wide",
    doc: "Connection limits for specific addresses, as comma-separated address:number",
  }),
  "max.connections": int(2_147_483_647, {
    update: "cluster-wide",
    min: 0,
    doc: "Maximum number of connections to the broker, or to one listener with the prefix listener.name.NAME",
  }),
  "max.connection.creation.rate": int(2_147_483_647, {
    update: "cluster-wide",
    min: 0,
    doc: "Maximum number of new connections per second to the broker, or to one listener with the prefix listener.name.NAME",
  }),
  "connections.max.idle.ms": long(600_000, { doc: "Time without a request after which a connection is closed" }),
  "connection.failed.authentication.delay.ms": int(100, {
    importance: "low",
    min: 0,
    doc: "Delay before closing a connection that failed authentication",
  }),
  "broker.rack": string(null, { doc: "Rack or availability zone of this broker, used to spread replicas" }),
};
