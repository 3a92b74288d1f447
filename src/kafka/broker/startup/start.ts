import { Ballast } from "../../../host/ballast.ts";
import { DiskQueue } from "../../../host/disk-queue.ts";
import type { Host } from "../../../host/host.ts";
import { SaturationWatch } from "../../../host/saturation.ts";
import { stateFamilies, StatePool } from "../../../host/state-limits.ts";
import { certificateExpiryFamily } from "../../../host/tls/expiry-metric.ts";
import { formatAddress } from "../../../lib/network/address.ts";
import { BUILD } from "../../../lib/build.ts";
import type { JaasFile } from "../../../lib/java/jaas-file.ts";
import type { Environment } from "../../../lib/java/java-options.ts";
import { single, type Family } from "../../../lib/metrics.ts";
import type { ZooKeeperSecurity } from "../../../zookeeper/client/security.ts";
import type { BrokerConfig } from "../../config/broker-config.ts";
import type { BrokerLayers } from "../../config/dynamic.ts";
import type { GroupCoordinator } from "../../coordinators/group/group-coordinator.ts";
import type { TransactionCoordinator } from "../../coordinators/transaction/transaction-coordinator.ts";
import { ProducerMemory } from "../../log/producers/producer-memory.ts";
import type { Authorizer } from "../../network/authorizer.ts";
import { RequestMetrics } from "../../network/request-metrics.ts";
import type { Route } from "../../network/request.ts";
import type { ReplicaManager } from "../../replication/replica-manager.ts";
import { listPartitions } from "../../znodes/announced-partitions.ts";
import { NO_FAULTS } from "../../znodes/demotion-policy.ts";
import { backupFamilies } from "../backup-metrics.ts";
import { WriteRefusals } from "../histories/write-refusals.ts";
import { Advertiser } from "../lifecycle/advertiser.ts";
import type { ListenerSet } from "../lifecycle/listener-set.ts";
import { Generations } from "../lifecycle/generations.ts";
import { testOfService } from "../lifecycle/has-served.ts";
import { Tenure } from "../lifecycle/tenure.ts";
import { MetadataCache } from "../metadata/metadata-cache.ts";
import { TopicIds } from "../metadata/topic-ids.ts";
import { oneRackFamily } from "../rack-metrics.ts";
import { brokerFamilies } from "../metrics.ts";
import { networkFamilies } from "../network-metrics.ts";
import { standbyFamilies } from "../standby-metrics.ts";
import { PartitionLimit } from "../topics/partition-limit.ts";
import { shareFetchFamilies } from "../share-fetch/metrics.ts";
import { transactionFamilies } from "../transaction-metrics.ts";
import { zookeeperFamilies } from "../zookeeper-metrics.ts";
import { startAuthorizer } from "./authorizer.ts";
import { createConfigWatcher, loadConfigs } from "./configs.ts";
import type { Membership, StartupContext } from "./context.ts";
import { createController } from "./controller.ts";
import { createCoordinators } from "./coordinators.ts";
import { createGroupLag } from "./group-lag.ts";
import { createGuards, createWatches } from "./health.ts";
import { resolveIdentity } from "./identity.ts";
import { bindListeners } from "./listeners.ts";
import { createQuotas } from "./quotas.ts";
import { register } from "./registration.ts";
import { readIsrsForRepairs } from "./repair-cluster.ts";
import { createReplication } from "./replication.ts";
import { createRoutes } from "./routes.ts";
import { RunState } from "./run-state.ts";
import { loadSecurity } from "./security.ts";
import { createShareServices } from "./share-fetch.ts";
import type { ShutdownSteps } from "./shutdown-steps.ts";
import { openStorage } from "./storage.ts";
import { createTopicAdmin } from "./topics.ts";
import { connectToZooKeeper, openSession } from "./zookeeper.ts";
import { CHANGES_COMPONENT } from "../../../host/log.ts";
import { OutsideChanges } from "../changes/outside-changes.ts";

export interface BrokerOptions {
  readonly host: Host;
  readonly config: BrokerConfig;
  readonly layers: BrokerLayers;
  readonly jaasFile?: JaasFile | undefined;
  /** Names the JAAS file for a SASL listener that only the dynamic configs have. */
  readonly environment?: Environment | undefined;
  /** The memory limit, across all logs, for caching recently appended batches. */
  readonly tailBytesMax?: number | undefined;
  /** Lets a simulation reach the logs' writeback with few bytes. */
  readonly writebackChunkBytes?: number | undefined;
  /** Applies if authorizer.class.name is not set. Without either, every request is allowed. */
  readonly authorizer?: Authorizer | undefined;
  readonly zookeeperSecurity?: ZooKeeperSecurity | undefined;
  /** Aborting it rejects a startup that is waiting for ZooKeeper. */
  readonly signal?: AbortSignal | undefined;
  readonly hooks?: BrokerHooks | undefined;
}

/** What `startCluster()` and the container change in a broker. No configuration sets them. */
export interface BrokerHooks {
  wrapRoutes(routes: readonly Route[], topicNameOf: (topicId: string) => string | undefined): readonly Route[];
  readonly firstLeaderEpoch?: (topic: string) => number;
  readonly trustsRoles?: () => boolean;
  /** The log directories are not meant to outlast the process, so no partition waits for a disk to come back. */
  readonly hasTemporaryLogs?: boolean;
}

export interface StartedBroker {
  readonly brokerId: number;
  readonly clusterId: string;
  readonly listeners: Pick<ListenerSet, "bound">;
  readonly metadata: MetadataCache;
  readonly replicas: ReplicaManager;
  readonly groups: GroupCoordinator;
  readonly transactions: TransactionCoordinator;
  readonly families: readonly Family[];
  readonly state: RunState;
  unready(): string | undefined;
}

/**
 * Runs the startup phases, and adds to `shutdown` the steps that undo them.
 * Source: kafka/server/KafkaServer.scala, whose startup order is kept.
 */
export async function startBroker(options: BrokerOptions, shutdown: ShutdownSteps): Promise<StartedBroker> {
  const { signal } = options;
  const ballast = new Ballast(options.host, options.config.diskReserveBytes === 0 ? [] : options.config.logDirs);
  const host: Host = { ...options.host, disk: ballast.disk };
  const log = host.log.child("broker");

  const connection = connectToZooKeeper(host, options.config, options.zookeeperSecurity);
  shutdown.add(() => connection.close());
  const abort = (): void => void connection.client.close();
  signal?.addEventListener("abort", abort);
  shutdown.add(() => signal?.removeEventListener("abort", abort));
  if (signal?.aborted === true) abort();
  const zookeeper = await openSession(options.config, connection.client);

  const { brokerId, clusterId, owners, failedDirectories, adviceForCopy } = await resolveIdentity(
    host,
    options.config,
    zookeeper,
  );
  const membership: Membership = {
    brokerEpoch: -1,
    controller: undefined,
    faults: NO_FAULTS,
    reportedFaults: NO_FAULTS,
  };
  const configs = await loadConfigs(brokerId, options, zookeeper, log, host.random);
  const statePool = new StatePool(host);
  shutdown.add(() => statePool.close());
  const metadata = new MetadataCache();
  const outside = new OutsideChanges({
    log: host.log.child(CHANGES_COMPONENT),
    isController: () => membership.controller?.active === true,
    leadsTopic: (topic) => {
      const leader = metadata.partition(topic, 0)?.leader ?? -1;
      return leader < 0 ? undefined : leader === brokerId;
    },
  });
  const unguarded: Omit<StartupContext, "guards"> = {
    host,
    log,
    brokerId,
    clusterId,
    zookeeper,
    zookeeperTasks: connection.tasks,
    ...configs,
    ...(await loadSecurity(options, configs, shutdown)),
    metadata,
    topicIds: new TopicIds(zookeeper, clusterId),
    ...(await startAuthorizer(options, { zookeeper, zookeeperTasks: connection.tasks, statePool, outside }, shutdown)),
    outside,
    membership,
    requests: new RequestMetrics(),
    refusals: new WriteRefusals(host.clock, statePool, metadata),
    statePool,
    saturation: new SaturationWatch(options.host.cpuTimes),
  };
  const context: StartupContext = { ...unguarded, guards: createGuards(unguarded, options.hooks?.trustsRoles) };
  shutdown.add(() => context.tls.close());
  context.tls.watchExpiry(options.zookeeperSecurity?.tls);

  const tenure = new Tenure(context);
  // This comes before the logs are loaded, so that a replaced server's data stays as it is.
  const refusal = await tenure.refusalAtStart([...owners.keys()]);
  if (refusal !== undefined) throw refusal;
  const producers = new ProducerMemory(host, statePool, context.config.odradekProducerIdMinIdleMs);
  const partitionLimit = new PartitionLimit(host, statePool, context.metadata, () => producers.logCount);
  const { diskWatch } = context.guards;
  const storage = await openStorage(context, {
    disk: new DiskQueue(host, options.config.logDirs, diskWatch).disk,
    directories: options.config.logDirs,
    failedDirectories,
    producers,
    tailBytesMax: options.tailBytesMax,
    writebackChunkBytes: options.writebackChunkBytes,
  });
  const { logs } = storage;
  shutdown.add(() => logs.close());
  ballast.onFull = (path) => logs.directories.find((one) => one.path === path)?.reserve.exhausted();
  ballast.start(
    (path) => logs.directories.some((one) => one.path === path && one.failure === undefined),
    (path) => logs.countIn(path),
  );
  shutdown.add(() => ballast.close());
  const generations = await Generations.open({ ...context, logs });
  shutdown.add(() => generations.close());
  logs.maintenance.start();

  const partitions = await zookeeper.run(listPartitions());
  // Nothing may wait between the creation of these and their shutdown steps. The coordinators' steps can be added
  // later, because they do nothing until they are started or receive a request.
  const replication = createReplication(context, storage, {
    mayLackLogs: generations.mayLackLogs,
    earlierIsrs: await readIsrsForRepairs(context, logs, generations.mayLackLogs),
    hasTemporaryLogs: options.hooks?.hasTemporaryLogs === true,
  });
  const { replicas } = replication;
  const topics = createTopicAdmin(context, partitionLimit);
  const coordinators = createCoordinators(context, replication, topics);
  const { groups, transactions, verifier } = coordinators;
  const shares = createShareServices(context, replication, coordinators);

  const routes = createRoutes(context, { logs, replication, coordinators, shares, topics }, partitions);
  shutdown.add(() => routes.close());
  shutdown.add(() => storage.failureReports.settled());
  shutdown.add(() => replication.close());

  const quotas = createQuotas(context);
  const served = options.hooks?.wrapRoutes(routes.all, (id) => context.topicIds.nameOf(id)) ?? routes.all;
  const { listeners, queueLimit, unsent } = await bindListeners(context, served, quotas, diskWatch, shutdown);
  const advertiser = new Advertiser(context, listeners);
  const registered = await register(context, {
    membership,
    logs,
    registration: advertiser.registration,
    adviceForCopy,
    owners,
    tenure,
  });
  signal?.throwIfAborted();

  generations.start(() => replicas.hasAllLogs);
  tenure.recordService(testOfService(context.brokerId, context.metadata, () => replicas.partitions));
  shutdown.add(() => tenure.close());

  const { watches, moves } = createWatches(context, { membership, replication, listeners, logs });
  const onRegistered = (sessionId: bigint, epoch: number): void => {
    for (const watch of watches) watch.join(sessionId, epoch);
    advertiser.publish();
  };
  const controller = createController(
    context,
    membership,
    registered,
    advertiser,
    onRegistered,
    options.hooks?.firstLeaderEpoch,
  );
  shutdown.add(() => connection.abandonWhenStalled());
  shutdown.add(() => controller.close());
  controller.start();
  for (const watch of watches) shutdown.add(() => watch.close());
  onRegistered(registered.sessionId, membership.brokerEpoch);

  const configWatcher = createConfigWatcher(context, logs, controller, transactions);
  shutdown.add(() => configWatcher.close());
  configWatcher.start();

  replicas.start();
  replication.moves.start();
  coordinators.start();
  // These close before the listeners do, so that waiting requests still get their error responses.
  shutdown.add(() => coordinators.close());
  shutdown.add(() => shares.close());
  shutdown.add(() => logs.work.close());
  const groupLag = createGroupLag(context, coordinators);

  listeners.start(() => advertiser.update());
  log.info("Broker started", {
    brokerId,
    listeners: listeners.bound
      .map(
        ({ endpoint, server }) =>
          `${endpoint.listenerName}://${formatAddress({ host: endpoint.host, port: server.port })}`,
      )
      .join(", "),
    clusterId,
    build: BUILD.build,
    // Scripts and test fixtures wait for Apache's words.
    status: `[KafkaServer id=${brokerId}] started (kafka.server.KafkaServer)`,
  });
  shutdown.add(() => advertiser.close());
  advertiser.start();
  signal?.removeEventListener("abort", abort);

  const state = new RunState(context, replicas, moves);
  const unready = (): string | undefined => {
    if (!state.isRunning) return "shutting down";
    if (connection.client.state !== "connected") return "not connected to ZooKeeper";
    return routes.servesClients() ? undefined : "waiting for metadata from the controller";
  };
  const families = brokerFamilies({
    clock: host.clock,
    scheduler: host.scheduler,
    requests: context.requests,
    replicas,
    inSyncMin: context.inSyncMin,
    logLatencies: logs.times,
    logs,
    offlineLogDirectories: () => logs.directories.filter((directory) => directory.failure !== undefined).length,
    controller,
    groups,
    connections: () => listeners.bound.map(({ endpoint, server }) => [endpoint.listenerName, server.connectionCount]),
    state: () => state.code,
    isCompact: context.config.metricsCompact,
  }).concat(
    networkFamilies(context.requests, queueLimit, listeners),
    zookeeperFamilies(connection.stats, host.clock),
    routes.families,
    replication.families,
    quotas.families,
    groupLag,
    shareFetchFamilies(shares),
    oneRackFamily(replicas, context.metadata),
    backupFamilies(host.timers, zookeeper),
    standbyFamilies(host, zookeeper),
    single(
      "gauge",
      "odradek_unsent_response_bytes",
      "Memory of responses that clients have not read",
      () => unsent.bytes,
    ),
    stateFamilies(statePool),
    single(
      "counter",
      "odradek_producers_expired_early_total",
      "Idle producer entries that were dropped to save memory",
      () => logs.producers.expiredEarly,
    ),
    certificateExpiryFamily(() => [
      ...context.tls.credentials(),
      ["broker to ZooKeeper", options.zookeeperSecurity?.tls?.credentials],
    ]),
    transactionFamilies({
      clock: host.clock,
      transactions,
      verifier,
      replicas,
      timeoutMsMax: context.config.transactionMaxTimeoutMs,
    }),
  );
  return {
    brokerId,
    clusterId,
    listeners,
    metadata: context.metadata,
    replicas,
    groups,
    transactions,
    families,
    state,
    unready,
  };
}
