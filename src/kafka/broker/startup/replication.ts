import type { Family } from "../../../lib/metrics.ts";
import { TaskGroup } from "../../../lib/async/task-group.ts";
import { batchesOf } from "../../../lib/collections/lists.ts";
import { BrokerConnection } from "../../client/connection/broker-connection.ts";
import { ControllerLink } from "../../client/connection/controller-link.ts";
import { PeerLink } from "../../client/connection/peer-link.ts";
import { RACK_AWARE_SELECTOR } from "../../config/keys/log.ts";
import type { TopicIdentity } from "../../log/files/topic-identity.ts";
import { IsrUpdates } from "../../replication/isr-updates.ts";
import { LogMoves } from "../../replication/log-moves.ts";
import { ReplicaFetchers, type FetcherOptions } from "../../replication/replica-fetchers.ts";
import type { Partition } from "../../replication/partition.ts";
import { ReplicaManager } from "../../replication/replica-manager.ts";
import { ZNODES_AT_ONCE } from "../../znodes/batches.ts";
import type { EarlierIsr } from "../../znodes/earlier-isrs.ts";
import { readTopicIdentities } from "../../znodes/operations.ts";
import { paths } from "../../znodes/paths.ts";
import { listChildren } from "../../znodes/requests.ts";
import { GrowthWatch } from "../growth-watch.ts";
import type { Generations } from "../lifecycle/generations.ts";
import { addressOf } from "../metadata/endpoints.ts";
import { replicaLagFamilies } from "../fetch/metrics.ts";
import { moveFamilies } from "../move-metrics.ts";
import type { StartupContext } from "./context.ts";
import { findController, openControlLink } from "./links.ts";
import { createLossStore } from "./loss-store.ts";
import { createRepairCluster } from "./repair-cluster.ts";
import type { Storage } from "./storage.ts";
import { createThrottles, type Throttles } from "./throttles.ts";

/** `leaderEpoch` is undefined if this broker does not lead the partition. */
type LeadershipListener = (partition: number, leaderEpoch: number | undefined) => void;

export interface Replication {
  readonly replicas: ReplicaManager;
  readonly isr: IsrUpdates;
  readonly moves: LogMoves;
  /** The metrics of the throttles and of moves between log directories. */
  readonly families: readonly Family[];
  /** Sets the listener for leadership changes in an internal topic. A coordinator follows its topic this way. */
  onLeadershipChange(topic: string, listener: LeadershipListener): void;
  /** Sets the listener for the elections of this broker in any partition. */
  onElected(listener: (partition: Partition) => void): void;
  close(): Promise<void>;
}

interface FoundAtStart extends Pick<Generations, "mayLackLogs"> {
  readonly earlierIsrs: readonly EarlierIsr[];
  readonly hasTemporaryLogs: boolean;
}

/** Creates the replica manager with its fetchers and its link to the controller. The caller starts it. */
export function createReplication(
  context: StartupContext,
  storage: Storage,
  { mayLackLogs, earlierIsrs, hasTemporaryLogs }: FoundAtStart,
): Replication {
  const { host, brokerId, zookeeper, config, topicConfigs, topicIds, metadata, membership } = context;
  const tasks = new TaskGroup((error) => host.fail(error));
  const link = openControlLink(context, () => findController(context));
  const toController = new ControllerLink({ host, endpoint: () => findController(context), link });
  // A request to a former controller that has fallen silent must not wait for its timeout.
  metadata.watch(() => {
    link.follow();
    return false;
  });
  const isr = new IsrUpdates({
    timers: host.timers,
    log: host.log.child("replication"),
    tasks,
    brokerId,
    brokerEpoch: () => membership.brokerEpoch,
    controller: toController,
  });
  let electionListener: ((partition: Partition) => void) | undefined;
  const listeners = new Map<string, LeadershipListener>();
  const throttles = createThrottles(context);
  const followers = createFetchers(context, tasks, throttles, (replica, data) =>
    replicas.repairs.mayCatchUp(replica, data),
  );
  const replicas: ReplicaManager = new ReplicaManager({
    host: { ...host, disk: storage.disk },
    brokerId,
    logs: storage.logs,
    lagMsMax: config.replicaLagTimeMaxMs,
    isr,
    leadership: context.guards.acks,
    demotions: context.guards.demotions,
    followers,
    throttle: throttles.leader,
    isRackAware: config.replicaSelectorClass === RACK_AWARE_SELECTOR,
    cluster: createRepairCluster(context, earlierIsrs),
    repairs: { ...config.repairs, hasTemporaryLogs },
    sessions: { slots: config.maxIncrementalFetchSessionCacheSlots },
    mayHaveHeld: (name) => mayLackLogs || storage.logs.wasRemoved(name),
    topicsBeingDeleted: () => zookeeper.run(listChildren(paths.deleteTopics)),
    isKnown: (topic, partition) => metadata.partition(topic, partition) !== undefined,
    beforeCreate: async (created) => {
      // A replica must know its topic's id, because clients may fetch with an id that they got from another broker.
      await Promise.all([topicConfigs.load(zookeeper, created), topicIds.prefetch(created)]);
    },
    topicIdOf: (topic) => topicIds.cachedIdOf(topic),
    identitiesOf: async (topics) => {
      const identities = new Map<string, TopicIdentity>();
      for (const batch of batchesOf(topics, ZNODES_AT_ONCE))
        for (const [topic, identity] of await zookeeper.run(readTopicIdentities(batch)))
          identities.set(topic, identity);
      return identities;
    },
    losses: createLossStore(context),
    onRole: (topic, partition, leaderEpoch) => {
      listeners.get(topic)?.(partition, leaderEpoch);
      const found = leaderEpoch === undefined ? undefined : replicas.find(topic, partition);
      if (typeof found === "object") electionListener?.(found);
    },
  });
  storage.onPartitionsOffline((partitions) => replicas.onDirectoryFailed(partitions));
  const moves = new LogMoves({ host, logs: storage.logs, replicas, throttle: throttles.log_dirs });
  const growth = new GrowthWatch(host, zookeeper, () => replicas.partitions);
  context.zookeeperTasks.run(() => growth.run());
  return {
    replicas,
    isr,
    moves,
    families: [
      ...moveFamilies(throttles, storage.logs),
      ...replicaLagFamilies(followers, context.config.metricsCompact),
    ],
    onLeadershipChange: (topic, listener) => void listeners.set(topic, listener),
    onElected: (listener) => void (electionListener = listener),
    close: async () => {
      // Close the link first: that rejects the requests it would otherwise retry forever.
      isr.close();
      toController.close();
      await Promise.all([growth.close(), moves.close(), replicas.close()]);
      await tasks.settled();
    },
  };
}

function createFetchers(
  { host, brokerId, config, settings, metadata, interBrokerSecurity }: StartupContext,
  tasks: TaskGroup,
  throttles: Throttles,
  mayCatchUp: NonNullable<FetcherOptions["mayCatchUp"]>,
): ReplicaFetchers {
  const fetchers = new ReplicaFetchers({
    host,
    tasks,
    mayCatchUp,
    fetchersPerLeader: config.numReplicaFetchers,
    rules: {
      replicaId: brokerId,
      maxWaitMs: config.replicaFetchWaitMaxMs,
      minBytes: config.replicaFetchMinBytes,
      maxBytes: config.replicaFetchResponseMaxBytes,
      partitionMaxBytes: config.replicaFetchMaxBytes,
      backoffMs: config.replicaFetchBackoffMs,
      throttle: throttles.follower,
    },
    open: (leader, fetcher) =>
      new PeerLink({
        address: () => addressOf(metadata, config.interBrokerListenerName, leader),
        whyUnknown: "the controller does not list the leader as a live broker",
        connect: (at, onHandshake) =>
          BrokerConnection.connect(host, {
            host: at.host,
            port: at.port,
            onHandshake,
            clientId: `broker-${brokerId}-fetcher-${fetcher}`,
            security: interBrokerSecurity,
            connectTimeoutMs: config.replicaSocketTimeoutMs,
            requestTimeoutMs: config.requestTimeoutMs,
            poolResponses: true,
          }),
      }),
  });
  settings.observe({ changed: () => fetchers.resize(settings.config.numReplicaFetchers) });
  return fetchers;
}
