import { NO_STREAMS_GROUPS } from "../streams-group-config.ts";
import { NO_TIERED_STORAGE } from "./later.ts";

/**
 * The broker configs of Kafka 3 and 4 that tune something which this broker does not have. They are accepted with any
 * value, and not described. A name that ends with * stands for all that begin like it. The switches that would turn such
 * a feature on are in `laterBrokerKeys`.
 */
export const IGNORED_KEYS: readonly { readonly reason: string; readonly names: readonly string[] }[] = [
  { reason: "it configures KRaft, and this broker uses ZooKeeper; the id is set by broker.id", names: ["node.id"] },
  {
    reason: "it configures KRaft, and this broker uses ZooKeeper",
    names: [
      "process.roles",
      "controller.listener.names",
      "controller.quorum.*",
      "controller.performance.*",
      "broker.heartbeat.interval.ms",
      "broker.session.timeout.ms",
      "initial.broker.registration.timeout.ms",
      "sasl.mechanism.controller.protocol",
      "metadata.log.*",
      "metadata.max.*",
      "internal.metadata.*",
      "zookeeper.metadata.migration.*",
      "early.start.listeners",
      "eligible.leader.replicas.enable",
      "log.dir.failure.timeout.ms",
      "unclean.leader.election.interval.ms",
      "alter.config.policy.kraft.compatibility.enable",
    ],
  },
  {
    reason: NO_TIERED_STORAGE,
    names: ["remote.*", "log.local.retention.*", "log.remote.*", "follower.fetch.last.tiered.offset.enable"],
  },
  { reason: "the writer of dead letters is built in", names: ["group.share.dlq.*"] },
  {
    reason: "the group coordinator keeps the state of share groups, in __consumer_offsets",
    names: ["share.coordinator.*", "group.share.persister.*", "group.share.initialize.*"],
  },
  {
    reason: "share groups are always served, with the assignor simple",
    names: ["group.share.enable", "group.share.assignors"],
  },
  { reason: "a waiting share fetch is removed when it ends", names: ["share.fetch.purgatory.*"] },
  { reason: NO_STREAMS_GROUPS, names: ["group.streams.*"] },
  {
    reason: "the group coordinator runs on the event loop, and appends each change at once",
    names: [
      "group.coordinator.threads",
      "group.coordinator.background.threads",
      "group.coordinator.append.linger.ms",
      "group.coordinator.cached.buffer.max.bytes",
      "group.coordinator.new.enable",
      "group.consumer.assignor.offload.enable",
      "group.share.assignor.offload.enable",
    ],
  },
  {
    reason: "producers add partitions to their transactions themselves (part 2 of KIP-890 is not implemented)",
    names: ["add.partitions.to.txn.retry.*"],
  },
  { reason: "logins with a JWT assertion are not implemented", names: ["sasl.oauthbearer.assertion.*"] },
  { reason: "client metrics (KIP-714) are not implemented", names: ["telemetry.max.bytes"] },
  {
    reason: "patterns are matched again whenever the topics change",
    names: ["group.consumer.regex.refresh.interval.ms"],
  },
  { reason: "there is no JMX", names: ["auto.include.jmx.reporter"] },
  { reason: "listeners have a backlog of 4,096", names: ["socket.listen.backlog.size"] },
  {
    reason: "only the tests of Apache Kafka use it",
    names: ["unstable.*", "server.max.startup.time.ms", "log.initial.task.delay.ms"],
  },
];

/** Undefined for a key that is not among `IGNORED_KEYS`. Ask only about keys that are in no table. */
export function whyKeyIsIgnored(key: string): string | undefined {
  const matches = (name: string): boolean => (name.endsWith("*") ? key.startsWith(name.slice(0, -1)) : key === name);
  return IGNORED_KEYS.find(({ names }) => names.some(matches))?.reason;
}
