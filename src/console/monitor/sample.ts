import type { Endpoint, TopicPartition } from "../../kafka/client/kafka-client.ts";
import type { MemberMode } from "../../zookeeper/client/four-letter-word.ts";

/** The state of a cluster at one moment. */
export interface Sample {
  readonly atMs: number;
  readonly clusterId: string | null;
  readonly controller: number | null;
  /** By ascending id. */
  readonly brokers: readonly BrokerSample[];
  /** Empty without a ZooKeeper address. */
  readonly members: readonly MemberSample[];
  /** Sorted. While no broker responds, these are the last known ones. */
  readonly partitions: readonly PartitionSample[];
}

/**
 * `unreachable` is registered but does not respond, as a frozen broker is until its session expires. `joining` responds
 * but is not registered.
 */
export type BrokerState = "up" | "unreachable" | "joining" | "down";

export interface BrokerSample {
  readonly id: number;
  /** Null for a broker that is known only by its replicas. */
  readonly address: Endpoint | null;
  readonly rack: string | null;
  readonly state: BrokerState;
}

/** `electing` runs without a quorum. `silent` has an open port, but does not respond. */
export type MemberRole = MemberMode | "electing" | "silent" | "down";

export interface MemberSample {
  /** Null until the member has served. */
  readonly id: number | null;
  readonly address: Endpoint;
  readonly role: MemberRole;
  /** Null unless it serves. */
  readonly stats: MemberStats | null;
}

export interface MemberStats {
  readonly version: string;
  readonly zxid: bigint;
  readonly znodes: number;
  readonly connections: number;
  readonly outstanding: number;
  readonly latencyMs: number;
}

export interface PartitionSample extends TopicPartition {
  /** -1 if there is none. */
  readonly leader: number;
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
}

export interface Health {
  /** `unavailable`: some data cannot be read or written. `degraded`: all can, with less redundancy. */
  readonly level: "healthy" | "degraded" | "unavailable" | "unreachable";
  readonly underReplicated: number;
  /** Partitions without a leader, or whose leader does not respond. */
  readonly offline: number;
}

export function responds({ state }: BrokerSample): boolean {
  return state === "up" || state === "joining";
}

export function leads({ role }: MemberSample): boolean {
  return role === "leader" || role === "standalone";
}

export function healthOf({ brokers, members, partitions, controller }: Sample): Health {
  const up = new Set(brokers.filter(responds).map(({ id }) => id));
  const offline = partitions.filter(({ leader }) => !up.has(leader)).length;
  const underReplicated = partitions.filter(({ isr, replicas }) => isr.length < replicas.length).length;
  const isWhole =
    underReplicated === 0 &&
    controller !== null &&
    brokers.every(({ state }) => state === "up") &&
    members.every(({ stats }) => stats !== null);
  const level = up.size === 0 ? "unreachable" : offline > 0 ? "unavailable" : isWhole ? "healthy" : "degraded";
  return { level, underReplicated, offline };
}
