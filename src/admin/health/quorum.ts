import type { Decoded, Input } from "../../codec/schema.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import type { describeQuorum } from "../../kafka/protocol/messages/kraft-admin.ts";
import type { Address } from "../../lib/network/address.ts";
import { maxOf } from "../../lib/collections/lists.ts";

/** The controllers of a KRaft cluster, as their leader sees them. */
export interface Quorum {
  readonly leaderId: number;
  readonly voters: readonly QuorumReplica[];
  /** The brokers, and controllers that have no vote. */
  readonly observers: readonly QuorumReplica[];
}

export interface QuorumReplica {
  readonly id: number;
  /** Tells a controller from an earlier one with the same id. */
  readonly directoryId: string;
  /** Only for a voter. */
  readonly address: Address | undefined;
  readonly isInSync: boolean;
}

export const QUORUM_REQUEST: Input<typeof describeQuorum.request> = {
  topics: [{ topicName: "__cluster_metadata", partitions: [{ partitionIndex: 0 }] }],
};

/** A follower fetches at least twice a second. */
const LAG_MS_MAX = 3000;

/** Undefined unless the response is the leader's, which a broker passes on. */
export function quorumOf({ topics, nodes }: Decoded<typeof describeQuorum.response>): Quorum | undefined {
  const log = topics[0]?.partitions[0];
  if (log?.errorCode !== ErrorCode.NONE) return undefined;
  // The leader's own entry has its present time.
  const nowMs = maxOf(log.currentVoters.map(({ lastCaughtUpTimestamp }) => lastCaughtUpTimestamp));
  const replica = (state: (typeof log.observers)[number]): QuorumReplica => {
    const listener = nodes.find(({ nodeId }) => nodeId === state.replicaId)?.listeners[0];
    return {
      id: state.replicaId,
      directoryId: state.replicaDirectoryId,
      address: listener && { host: listener.host, port: listener.port },
      isInSync: nowMs - state.lastCaughtUpTimestamp < LAG_MS_MAX,
    };
  };
  return {
    leaderId: log.leaderId,
    voters: log.currentVoters.map(replica).toSorted((a, b) => a.id - b.id),
    observers: log.observers.map(replica),
  };
}
