import type { BrokerConfig } from "../../config/broker-config.ts";
import { GroupCoordinator, type GroupConfig } from "../../coordinators/group/group-coordinator.ts";
import {
  TransactionCoordinator,
  type TransactionConfig,
} from "../../coordinators/transaction/transaction-coordinator.ts";
import { consumerEnvironment } from "../consumer-groups/environment.ts";
import { CONSUMER_PROTOCOL, ProtocolSupport, SHARE_PROTOCOL } from "../consumer-groups/protocol-support.ts";
import { EndSampler } from "../histories/end-sampler.ts";
import type { ActivitySources } from "../histories/group-activities.ts";
import { WaitingRecords } from "../histories/waiting-records.ts";
import { createPartitionEnds, type PartitionEnds } from "../partition-ends.ts";
import { createLogOutlines, type LogOutlines } from "../share-fetch/log-outlines.ts";
import { DoubtedTransactions } from "../producers/doubted-transactions.ts";
import { Inquiries } from "../producers/inquiries.ts";
import { MarkerSender } from "../producers/marker-sender.ts";
import { MarkerWriter } from "../producers/marker-writer.ts";
import { PartitionVerifier } from "../producers/partition-verifier.ts";
import { ProducerIds } from "../producers/producer-ids.ts";
import { CoordinatorTopic, offsetsTopicSpec, transactionTopicSpec } from "../topics/coordinator-topic.ts";
import type { TopicAdmin } from "../topics/topic-admin.ts";
import type { StartupContext } from "./context.ts";
import { peersOf } from "./links.ts";
import type { Replication } from "./replication.ts";
import { readLeaderEpoch, shareEnvironment } from "./share-environment.ts";

export interface Coordinators {
  readonly groups: GroupCoordinator;
  readonly consumerProtocol: ProtocolSupport;
  readonly shareProtocol: ProtocolSupport;
  /** For the lag of groups. */
  readonly partitionEnds: PartitionEnds;
  readonly logOutlines: LogOutlines;
  readonly endSampler: EndSampler;
  readonly activitySources: ActivitySources;
  readonly offsetsTopic: CoordinatorTopic;
  readonly transactions: TransactionCoordinator;
  readonly transactionTopic: CoordinatorTopic;
  readonly producerIds: ProducerIds;
  readonly markerWriter: MarkerWriter;
  readonly verifier: PartitionVerifier;
  start(): void;
  close(): Promise<void>;
}

/** Creates the coordinators and subscribes each to the leadership of its internal topic. The caller starts them. */
export function createCoordinators(
  context: StartupContext,
  replication: Replication,
  topics: TopicAdmin,
): Coordinators {
  const { host, log, brokerId, zookeeper, config, metadata, statePool } = context;
  const { inSyncMin } = context;
  const { replicas } = replication;
  const offsetsTopic = new CoordinatorTopic({ host, zookeeper, metadata, topics, spec: offsetsTopicSpec(config), log });
  const groups = new GroupCoordinator({
    host,
    statePool,
    config: groupConfigOf(config),
    consumers: consumerEnvironment(context, shareEnvironment(context)),
    currentLeaderEpoch: (key) => readLeaderEpoch(context, key),
    replicas: () => replicas,
    inSyncMin,
    partitionCount: () => offsetsTopic.partitionCount(),
  });
  replication.onLeadershipChange(offsetsTopic.name, (partition, leaderEpoch) => groups.onRole(partition, leaderEpoch));

  const { requestTimeoutMs } = config;
  const peers = peersOf(context);
  const producerIds = new ProducerIds(zookeeper, brokerId, () => context.topicConfigs.hasSeenStandby);
  const markerWriter: MarkerWriter = new MarkerWriter({
    host,
    replicas,
    inSyncMin,
    groups,
    timeoutMs: requestTimeoutMs,
    onHeld: (partition) => doubted.notice(partition),
  });
  const markerSender = new MarkerSender({ peers, writer: markerWriter, zookeeper });
  const transactionTopic = new CoordinatorTopic({
    host,
    zookeeper,
    metadata,
    topics,
    spec: transactionTopicSpec(config),
    log,
  });
  const transactions = new TransactionCoordinator({
    host,
    statePool,
    config: transactionConfigOf(context),
    replicas,
    inSyncMin,
    partitionCount: () => transactionTopic.partitionCount(),
    newProducerId: () => producerIds.next(),
    sendMarkers: (marker, partitions) => markerSender.send(marker, partitions),
  });
  replication.onLeadershipChange(transactionTopic.name, (partition, leaderEpoch) =>
    transactions.onRole(partition, leaderEpoch),
  );
  const verifier = new PartitionVerifier({ peers, transactions, topic: transactionTopic });
  const inquiries = new Inquiries({ peers, transactions, zookeeper });
  const doubted = new DoubtedTransactions({ host, replicas, inquiries, writer: markerWriter });
  replication.onElected((partition) => doubted.notice(partition));
  const consumerProtocol = new ProtocolSupport(
    peers,
    log,
    CONSUMER_PROTOCOL,
    config.groupCoordinatorRebalanceProtocols.includes("consumer"),
  );
  const shareProtocol = new ProtocolSupport(peers, log, SHARE_PROTOCOL);
  const partitionEnds = createPartitionEnds(peers, replicas);
  const logOutlines = createLogOutlines(peers, replicas);
  const endSampler = new EndSampler(host, statePool, replicas);
  const waiting = new WaitingRecords(peers, replicas, endSampler);

  return {
    groups,
    consumerProtocol,
    shareProtocol,
    partitionEnds,
    logOutlines,
    endSampler,
    activitySources: { host, groups, metadata, ends: partitionEnds, waiting },
    offsetsTopic,
    transactions,
    transactionTopic,
    producerIds,
    markerWriter,
    verifier,
    start: () => {
      groups.start();
      transactions.start();
    },
    close: async () => {
      offsetsTopic.close();
      transactionTopic.close();
      verifier.close();
      doubted.close();
      inquiries.close();
      consumerProtocol.close();
      shareProtocol.close();
      partitionEnds.close();
      logOutlines.close();
      waiting.close();
      endSampler.close();
      markerSender.close();
      await Promise.all([transactions.close(), groups.close()]);
    },
  };
}

function transactionConfigOf({ config, settings }: StartupContext): TransactionConfig {
  return {
    rules: {
      timeoutMsMax: config.transactionMaxTimeoutMs,
      get idExpirationMs() {
        return settings.config.transactionalIdExpirationMs;
      },
    },
    appendTimeoutMs: config.requestTimeoutMs,
    loadBytes: config.transactionStateLogLoadBufferSize,
    timeoutCheckMs: config.transactionAbortTimedOutTransactionCleanupIntervalMs,
    expiryCheckMs: config.transactionRemoveExpiredTransactionCleanupIntervalMs,
  };
}

function groupConfigOf(config: BrokerConfig): GroupConfig {
  const acks = config.offsetsCommitRequiredAcks;
  return {
    rules: {
      minSessionTimeoutMs: config.groupMinSessionTimeoutMs,
      maxSessionTimeoutMs: config.groupMaxSessionTimeoutMs,
      initialRebalanceDelayMs: config.groupInitialRebalanceDelayMs,
      maxSize: config.groupMaxSize,
      offsetMetadataCharsMax: config.offsetMetadataMaxBytes,
      offsetsRetentionMs: config.offsetsRetentionMinutes * 60_000,
    },
    commitTimeoutMs: config.offsetsCommitTimeoutMs,
    requiredAcks: acks === 0 || acks === 1 ? acks : -1,
    codec: config.offsetsTopicCompressionCodec,
    loadBytes: config.offsetsLoadBufferSize,
    retentionCheckMs: config.offsetsRetentionCheckIntervalMs,
  };
}
