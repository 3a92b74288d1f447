import type { Host } from "../../../host/host.ts";
import type { StateLimit } from "../../../host/state-limits.ts";
import type { ShareGroupSettings } from "../../config/share-group-config.ts";
import { onTopic, permits } from "../../network/authorizer.ts";
import type { RequestContext } from "../../network/request.ts";
import type { Api } from "../../protocol/api.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import type { ShareStateStore } from "../../protocol/share-state.ts";
import type { Partition } from "../../replication/partition.ts";
import type { ReplicaManager } from "../../replication/replica-manager.ts";
import type { SharePartitions } from "../../share/share-partitions.ts";
import { addressOf } from "../metadata/endpoints.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";
import type { TopicIds } from "../metadata/topic-ids.ts";
import type { TopicIdPartition } from "./share-session.ts";
import type { ShareSessions } from "./share-sessions.ts";

export interface ShareServices {
  readonly host: Host;
  readonly brokerId: number;
  readonly metadata: MetadataCache;
  readonly topicIds: Pick<TopicIds, "learn" | "nameOf">;
  readonly replicas: Pick<ReplicaManager, "find">;
  readonly sessions: ShareSessions;
  readonly partitions: SharePartitions;
  /** Passes on the calls of a leader that cannot reach the coordinator. */
  readonly relayedStates: ShareStateStore;
  readonly limit: StateLimit;
  readonly fetchBytesMax: number;
  settingsOf(groupId: string): ShareGroupSettings;
}

interface CurrentLeader {
  readonly leaderId: number;
  readonly leaderEpoch: number;
}

interface NodeEndpoint {
  readonly nodeId: number;
  readonly host: string;
  readonly port: number;
  readonly rack: string | null;
}

const UNKNOWN_LEADER: CurrentLeader = { leaderId: -1, leaderEpoch: -1 };

/** The partitions as one request of a share consumer sees them: which it may read here, and who leads the others. */
export class ShareView {
  readonly services: ShareServices;
  readonly context: RequestContext;
  /** The brokers that `leaderAfter` has named. */
  readonly nodeEndpoints: NodeEndpoint[] = [];
  readonly #api: Api;

  constructor(services: ShareServices, api: Api, context: RequestContext) {
    this.services = services;
    this.context = context;
    this.#api = api;
  }

  findLed({ topicId, partition: index }: TopicIdPartition): Partition | ErrorCode {
    const { topicIds, metadata, replicas } = this.services;
    const topic = topicIds.nameOf(topicId);
    if (topic === undefined) return ErrorCode.UNKNOWN_TOPIC_ID;
    if (!permits(this.context, this.#api, onTopic("Read", topic))) return ErrorCode.TOPIC_AUTHORIZATION_FAILED;
    if (metadata.partition(topic, index) === undefined) return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
    const partition = replicas.find(topic, index);
    if (typeof partition === "number") return partition;
    return partition.isLeader ? partition : partition.check({ currentLeaderEpoch: -1, leaderOnly: true });
  }

  /** Where the client should turn after this error. */
  leaderAfter(error: ErrorCode, { topicId, partition }: TopicIdPartition): CurrentLeader {
    if (error !== ErrorCode.NOT_LEADER_OR_FOLLOWER) return UNKNOWN_LEADER;
    const { topicIds, metadata, brokerId } = this.services;
    const state = metadata.partition(topicIds.nameOf(topicId) ?? "", partition);
    if (state === undefined || state.leader === brokerId) return UNKNOWN_LEADER;
    const { leader: leaderId, leaderEpoch } = state;
    const address = addressOf(metadata, this.context.listenerName, leaderId);
    if (address === undefined) return UNKNOWN_LEADER;
    if (!this.nodeEndpoints.some(({ nodeId }) => nodeId === leaderId))
      this.nodeEndpoints.push({
        nodeId: leaderId,
        host: address.host,
        port: address.port,
        rack: metadata.broker(leaderId)?.rack ?? null,
      });
    return { leaderId, leaderEpoch };
  }
}
