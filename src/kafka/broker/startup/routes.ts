import { formatPressure, PRESSURE_CONFIG } from "../../../host/memory-pressure.ts";
import { scaledTo } from "../../../host/memory.ts";
import { SATURATION_CONFIG } from "../../../host/saturation.ts";
import { SpaceProbe } from "../../../host/space-probe.ts";
import type { StateLimit } from "../../../host/state-limits.ts";
import type { Family } from "../../../lib/metrics.ts";
import type { LogManager } from "../../log/manager/log-manager.ts";
import { ParallelValidation } from "../../log/work/parallel-validation.ts";
import type { Route } from "../../network/request.ts";
import { RESPONSE_BYTES_MAX } from "../../network/unsent-responses.ts";
import { STANDBY_CONFIG } from "../../marks/standby.ts";
import { readTopicId } from "../../znodes/topic-id.ts";
import { ABSENT_RACKS_CONFIG, formatAbsentRacks } from "../../protocol/absent-racks.ts";
import { formatRecentLosses } from "../../loss/recent-losses.ts";
import {
  AWAITED_REPLICAS_CONFIG,
  CREATABLE_TOPICS_CONFIG,
  LOST_LOGS_CONFIG,
  RECENT_LOSSES_CONFIG,
  UNCLEAN_ELECTIONS_CONFIG,
} from "../../protocol/extensions.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import { desanitizeName } from "../../znodes/names.ts";
import { anyPartitionInMetadata } from "../../znodes/announced-partitions.ts";
import { readTopicConfigs } from "../../znodes/operations.ts";
import { ConsumerSessions } from "../fetch/consumer-sessions.ts";
import { FetchMemory } from "../fetch/fetch-memory.ts";
import { fetchSessionFamilies } from "../fetch/metrics.ts";
import { aclRoutes } from "../handlers/acls.ts";
import { addOffsetsToTxnRoute } from "../handlers/add-offsets-to-txn.ts";
import { addPartitionsToTxnRoute } from "../handlers/add-partitions-to-txn.ts";
import { alterConfigsRoute } from "../handlers/alter-configs.ts";
import { alterReplicaLogDirsRoute } from "../handlers/alter-replica-log-dirs.ts";
import { alterUserScramCredentialsRoute } from "../handlers/alter-user-scram-credentials.ts";
import { apiVersionsRoute } from "../handlers/api-versions.ts";
import { changeShareGroupOffsetsRoutes } from "../handlers/change-share-group-offsets.ts";
import { clientQuotaRoutes } from "../handlers/client-quotas.ts";
import { clusterControlRoutes } from "../handlers/cluster-control.ts";
import { consumerGroupDescribeRoute } from "../handlers/consumer-group-describe.ts";
import { consumerGroupHeartbeatRoute } from "../handlers/consumer-group-heartbeat.ts";
import { controllerRoutes } from "../handlers/controller-requests.ts";
import { createPartitionsRoute } from "../handlers/create-partitions.ts";
import { createTopicsRoute } from "../handlers/create-topics.ts";
import { deleteGroupsRoute } from "../handlers/delete-groups.ts";
import { deleteRecordsRoute } from "../handlers/delete-records.ts";
import { deleteTopicsRoute } from "../handlers/delete-topics.ts";
import { describeClusterRoute } from "../handlers/describe-cluster.ts";
import { describeConfigsRoute } from "../handlers/describe-configs.ts";
import { describeGroupsRoute } from "../handlers/describe-groups.ts";
import { describeLogDirsRoute } from "../handlers/describe-log-dirs.ts";
import { describeProducersRoute } from "../handlers/describe-producers.ts";
import { describeShareGroupOffsetsRoute } from "../handlers/describe-share-group-offsets.ts";
import { describeTopicPartitionsRoute } from "../handlers/describe-topic-partitions.ts";
import { describeTransactionsRoute } from "../handlers/describe-transactions.ts";
import { describeUserScramCredentialsRoute } from "../handlers/describe-user-scram-credentials.ts";
import { electLeadersRoute } from "../handlers/elect-leaders.ts";
import { endTxnRoute } from "../handlers/end-txn.ts";
import { fetchRoute } from "../handlers/fetch.ts";
import { findCoordinatorRoute } from "../handlers/find-coordinator.ts";
import { heartbeatRoute } from "../handlers/heartbeat.ts";
import { incrementalAlterConfigsRoute } from "../handlers/incremental-alter-configs.ts";
import { initProducerIdRoute } from "../handlers/init-producer-id.ts";
import { joinGroupRoute } from "../handlers/join-group.ts";
import { refuseLateRequests } from "../handlers/late-requests.ts";
import { leaveGroupRoute } from "../handlers/leave-group.ts";
import { listConfigResourcesRoute } from "../handlers/list-config-resources.ts";
import { listGroupsRoute } from "../handlers/list-groups.ts";
import { listOffsetsRoute } from "../handlers/list-offsets.ts";
import { listTransactionsRoute } from "../handlers/list-transactions.ts";
import { metadataRoute } from "../handlers/metadata.ts";
import { offsetCommitRoute } from "../handlers/offset-commit.ts";
import { offsetDeleteRoute } from "../handlers/offset-delete.ts";
import { offsetFetchRoute } from "../handlers/offset-fetch.ts";
import { offsetForLeaderEpochRoute } from "../handlers/offset-for-leader-epoch.ts";
import { produceRoute } from "../handlers/produce.ts";
import { reassignmentRoutes } from "../handlers/reassignments.ts";
import { saslRoutes } from "../handlers/sasl.ts";
import { shareAcknowledgeRoute } from "../handlers/share-acknowledge.ts";
import { shareFetchRoute } from "../handlers/share-fetch.ts";
import { shareGroupDescribeRoute } from "../handlers/share-group-describe.ts";
import { shareGroupHeartbeatRoute } from "../handlers/share-group-heartbeat.ts";
import { shareGroupStateRoutes } from "../handlers/share-group-state.ts";
import { streamsGroupHeartbeatRoute } from "../handlers/streams-group-heartbeat.ts";
import { syncGroupRoute } from "../handlers/sync-group.ts";
import { txnOffsetCommitRoute } from "../handlers/txn-offset-commit.ts";
import { writeTxnMarkersRoute } from "../handlers/write-txn-markers.ts";
import type { EndSampler } from "../histories/end-sampler.ts";
import { findActivities } from "../histories/group-activities.ts";
import { MissedTopicDeletions } from "../lifecycle/missed-deletions.ts";
import { isFromReplica, StartGate } from "../lifecycle/start-gate.ts";
import { carryOutDeletions } from "../lifecycle/ordered-deletions.ts";
import { StrayReplicas } from "../lifecycle/stray-replicas.ts";
import type { TopicIds } from "../metadata/topic-ids.ts";
import { RefusedWrites } from "../producers/refused-writes.ts";
import { ConfigAdmin } from "../settings/config-admin.ts";
import type { ShareServices } from "../share-fetch/share-view.ts";
import type { TopicAdmin } from "../topics/topic-admin.ts";
import type { StartupContext } from "./context.ts";
import type { Coordinators } from "./coordinators.ts";
import { creatableTopics } from "../topics/coordinator-topic.ts";
import { createRepairCluster } from "./repair-cluster.ts";
import type { Replication } from "./replication.ts";
import { isProtected } from "../../config/protection.ts";

/** The components that request handlers call. */
export interface RouteServices {
  readonly logs: LogManager;
  readonly replication: Replication;
  readonly coordinators: Coordinators;
  readonly shares: ShareServices;
  readonly topics: TopicAdmin;
}

export interface Routes {
  readonly all: readonly Route[];
  readonly families: readonly Family[];
  /** False while client requests are held back until the controller has sent metadata. */
  servesClients(): boolean;
  close(): void;
}

/** Creates a route for every API that the broker serves. */
export function createRoutes(
  context: StartupContext,
  services: RouteServices,
  partitionsAtStart: readonly TopicPartition[],
): Routes {
  const { host, zookeeper, zookeeperTasks: tasks, metadata, topicIds } = context;
  metadata.watch((updatedTopics) => {
    tasks.run(() => topicIds.prefetchAll(metadata, updatedTopics));
    return false;
  });
  const missedDeletions = new MissedTopicDeletions({
    metadata,
    topicIds,
    zookeeper,
    timers: host.timers,
    tasks,
    // Topic configs are kept: a replica of a new topic with the same name may just have loaded them.
    onDeleted: (partitions) => services.coordinators.groups.partitionsDeleted(partitions),
  });
  const strayReplicas = new StrayReplicas({
    brokerId: context.brokerId,
    metadata,
    logs: services.logs,
    replicas: services.replication.replicas,
    peers: createRepairCluster(context, []),
    zookeeper,
    host,
    tasks,
    log: context.log,
  });
  const sessions = createSessions(context, services.replication);
  const refusedWrites = new RefusedWrites(host, context.log, context.requests, context.refusals);
  const ends = services.coordinators.endSampler;
  const clientRoutes = refuseLateRequests(host, [
    ...dataRoutes(context, services, sessions, refusedWrites, ends),
    ...adminRoutes(context, services, topicIds),
    ...groupRoutes(context, services),
    ...shareGroupRoutes(context, services),
    ...transactionRoutes(context, services),
  ]);
  const gate = new StartGate({
    metadata,
    host,
    log: context.log,
    tasks,
    partitions: partitionsAtStart,
    isAnyPending: (missing) => zookeeper.run(anyPartitionInMetadata(missing), { unlessStalled: true }),
    passes: isFromReplica,
  });
  const all: readonly Route[] = [
    apiVersionsRoute(() => all, context),
    streamsGroupHeartbeatRoute(),
    ...saslRoutes(),
    ...controlRoutes(context, services, topicIds, missedDeletions),
    ...gate.guard(clientRoutes),
  ];
  return {
    all,
    families: fetchSessionFamilies(sessions, services.replication.replicas.sessions),
    servesClients: () => gate.isOpen,
    close: () => {
      gate.close();
      refusedWrites.close();
      missedDeletions.close();
      strayReplicas.close();
    },
  };
}

/** Requests from and to the controller. They bypass the start gate, which they open. */
function controlRoutes(
  { brokerId, log, metadata, topicConfigs, membership, zookeeper, zookeeperTasks }: StartupContext,
  { logs, replication: { replicas }, coordinators: { groups } }: RouteServices,
  topicIds: TopicIds,
  missedDeletions: MissedTopicDeletions,
): Route[] {
  return [
    ...clusterControlRoutes({
      metadata,
      replicas,
      brokerEpoch: () => membership.brokerEpoch,
      onRegistrationSeen: () => {
        topicIds.forgetAll();
        zookeeperTasks.run(() => carryOutDeletions({ brokerId, zookeeper, logs, replicas, groups, log }));
      },
      onUpdatesResumed: () => missedDeletions.suspect(),
      onTopicGone: (topic) => {
        topicIds.forget(topic);
        topicConfigs.forget(topic);
        replicas.traffic.forget(topic);
      },
      onPartitionsGone: (partitions) => groups.partitionsDeleted(partitions),
    }),
    ...controllerRoutes(() => membership.controller, zookeeper),
  ];
}

function createSessions(context: StartupContext, { replicas }: Replication): ConsumerSessions {
  const { host, config } = context;
  const limit: StateLimit = context.statePool.add("fetch_sessions", { bytes: () => sessions.bytes });
  const sessions = new ConsumerSessions({
    slots: config.maxIncrementalFetchSessionCacheSlots,
    random: host.random,
    timers: host.timers,
    traffic: replicas.traffic,
    localPartitions: () => replicas.size,
    limit,
    pool: context.statePool,
  });
  return sessions;
}

function dataRoutes(
  context: StartupContext,
  services: RouteServices,
  sessions: ConsumerSessions,
  refusedWrites: RefusedWrites,
  ends: EndSampler,
): Route[] {
  const { host, clusterId, config, topicConfigs, metadata, topicIds } = context;
  const { topics } = services;
  const { work } = services.logs;
  const { replicas } = services.replication;
  const { offsetsTopic, transactionTopic, verifier } = services.coordinators;
  const fetchMemory = new FetchMemory(scaledTo(host.memory, RESPONSE_BYTES_MAX));
  return [
    metadataRoute({
      clusterId,
      metadata,
      topicIds,
      autoCreateTopics: config.autoCreateTopicsEnable,
      createTopic: (topic, pace, client) => topics.createWithDefaults(topic, pace, client),
      offsetsTopic,
      transactionTopic,
    }),
    describeClusterRoute({
      clusterId,
      metadata,
      refusals: context.refusals,
      scramSessions: context.sasl.scramSessions,
      zookeeper: context.zookeeper,
      clock: host.clock,
    }),
    describeTopicPartitionsRoute({ metadata, topicIds, partitionsMax: config.maxRequestPartitionSizeLimit }),
    produceRoute({
      metadata,
      replicas,
      clock: host.clock,
      timers: host.timers,
      inSyncMin: context.inSyncMin,
      work,
      producerLimit: services.logs.producers.limit,
      parallel: new ParallelValidation(host),
      verifier,
      refusedWrites,
      leadership: context.guards.leadership,
    }),
    fetchRoute(
      {
        metadata,
        replicas,
        topicIds,
        sessions,
        clock: host.clock,
        work,
        buffers: host.buffers,
        configOf: (topic) => topicConfigs.of(topic),
        configVersion: () => topicConfigs.version,
        fetchBytesMax: config.fetchMaxBytes,
      },
      fetchMemory,
    ),
    shareFetchRoute(services.shares, fetchMemory),
    shareAcknowledgeRoute(services.shares),
    listOffsetsRoute(replicas, ends),
    offsetForLeaderEpochRoute(replicas),
  ];
}

function adminRoutes(context: StartupContext, services: RouteServices, topicIds: TopicIds): Route[] {
  const { host, brokerId, zookeeper, config, settings, metadata, membership } = context;
  const { logs, topics } = services;
  const { replicas } = services.replication;
  const isController = (): boolean => membership.controller?.active === true;
  const configAdmin = new ConfigAdmin({ brokerId, metadata, settings, zookeeper });
  // The cache may lag, so a protection that was just set or lifted is read from ZooKeeper.
  const isProtectedNow = async (topic: string): Promise<boolean> =>
    config.topicProtectionEnable &&
    isProtected((await zookeeper.run(readTopicConfigs([topic]))).get(topic) ?? new Map());
  const hasMark = async (topic: string, topicId: string, mark: string): Promise<boolean> =>
    (await zookeeper.run(readTopicId(topic))) === topicId &&
    (await zookeeper.run(readTopicConfigs([topic]))).get(topic)?.get(STANDBY_CONFIG) === mark;
  return [
    createTopicsRoute({ topics, topicIds, settings, isController }),
    deleteTopicsRoute({
      topics,
      topicIds,
      metadata,
      enabled: config.deleteTopicEnable,
      isController,
      isProtected: isProtectedNow,
      hasMark,
    }),
    deleteRecordsRoute({
      metadata,
      replicas,
      timers: host.timers,
      // Other topics are trimmed without ZooKeeper, which Kafka Streams does all the time.
      isProtected: async (topic) => isProtected(context.topicConfigs.overridesOf(topic)) && isProtectedNow(topic),
    }),
    createPartitionsRoute({ topics, deleting: () => membership.controller?.deleting }),
    electLeadersRoute({
      metadata,
      clock: host.clock,
      timers: host.timers,
      zookeeper,
      controller: () => membership.controller,
    }),
    ...reassignmentRoutes(metadata, () => membership.controller),
    alterReplicaLogDirsRoute(services.replication.moves),
    describeLogDirsRoute({ logs, replicas, space: new SpaceProbe(host.timers, host.disk) }),
    describeUserScramCredentialsRoute(zookeeper),
    alterUserScramCredentialsRoute(zookeeper, isController),
    describeConfigsRoute({
      brokerId,
      metadata,
      settings,
      zookeeper,
      log: context.log,
      factorFrom: (factorMin) => topics.factorFrom(factorMin),
      strain: () => ({
        [PRESSURE_CONFIG]: formatPressure(host.memory, context.statePool),
        [SATURATION_CONFIG]: context.saturation.text,
        [LOST_LOGS_CONFIG]: replicas.repairs.missingText,
        [AWAITED_REPLICAS_CONFIG]: replicas.repairs.awaitedText,
        [CREATABLE_TOPICS_CONFIG]:
          metadata.absentIds.length > 0 ? creatableTopics(settings.config, topics.factorFrom(1)).join() : undefined,
        [RECENT_LOSSES_CONFIG]: formatRecentLosses(replicas.partitions, host.clock.wallMs()),
        [ABSENT_RACKS_CONFIG]: formatAbsentRacks(metadata.absentRacks),
        [UNCLEAN_ELECTIONS_CONFIG]: membership.controller?.uncleanElections.text,
      }),
    }),
    listConfigResourcesRoute({
      metadata,
      configuredGroups: () => Array.from(context.groupConfigs.names, desanitizeName),
    }),
    alterConfigsRoute(configAdmin),
    ...clientQuotaRoutes(zookeeper),
    incrementalAlterConfigsRoute(configAdmin, context.log),
    ...aclRoutes(context.acls),
  ];
}

function groupRoutes(
  { host, zookeeper, config, metadata, topicIds }: StartupContext,
  {
    topics,
    coordinators: { groups, consumerProtocol, offsetsTopic, transactionTopic, activitySources },
  }: RouteServices,
): Route[] {
  return [
    findCoordinatorRoute({ metadata, topics, offsetsTopic, transactionTopic }),
    joinGroupRoute(groups),
    syncGroupRoute(groups),
    heartbeatRoute(groups),
    leaveGroupRoute(groups),
    consumerGroupHeartbeatRoute({ groups, metadata, topicIds, support: consumerProtocol, random: host.random }),
    consumerGroupDescribeRoute(groups),
    offsetCommitRoute({ groups, metadata, topicIds, zookeeper, offsetMetadataMax: config.offsetMetadataMaxBytes }),
    offsetFetchRoute({ groups, metadata, topicIds, zookeeper }),
    offsetDeleteRoute({ groups, metadata }),
    describeGroupsRoute(groups, (ids) => findActivities(activitySources, groups.named(ids))),
    listGroupsRoute(groups),
    deleteGroupsRoute(groups),
  ];
}

function shareGroupRoutes(
  { host, metadata, topicIds }: StartupContext,
  { coordinators, shares }: RouteServices,
): Route[] {
  const { groups, shareProtocol: support, partitionEnds: ends, logOutlines: outlines } = coordinators;
  return [
    shareGroupHeartbeatRoute({ groups, metadata, topicIds, support }),
    shareGroupDescribeRoute(groups),
    ...shareGroupStateRoutes({ local: groups.shareStates, relayed: shares.relayedStates }),
    describeShareGroupOffsetsRoute({ groups, metadata, topicIds, ends, outlines, scheduler: host.scheduler }),
    ...changeShareGroupOffsetsRoutes({ groups, metadata, topicIds, support }),
  ];
}

function transactionRoutes(
  { host, metadata }: StartupContext,
  { logs, replication, coordinators }: RouteServices,
): Route[] {
  const { transactions, groups, offsetsTopic, producerIds, markerWriter, verifier } = coordinators;
  producerIds.reserve();
  return [
    initProducerIdRoute(producerIds, transactions, logs.producers.limit),
    addPartitionsToTxnRoute(transactions, metadata),
    addOffsetsToTxnRoute(transactions, offsetsTopic),
    endTxnRoute(transactions),
    writeTxnMarkersRoute(markerWriter, replication.replicas),
    txnOffsetCommitRoute({ groups, metadata, verifier }),
    describeProducersRoute(replication.replicas),
    describeTransactionsRoute(transactions),
    listTransactionsRoute(transactions, host.clock),
  ];
}
