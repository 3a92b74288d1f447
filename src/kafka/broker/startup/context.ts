import type { DiskWatch } from "../../../host/disk-watch.ts";
import type { Host } from "../../../host/host.ts";
import type { Logger } from "../../../host/log.ts";
import type { SaturationWatch } from "../../../host/saturation.ts";
import type { StatePool } from "../../../host/state-limits.ts";
import type { TaskGroup } from "../../../lib/async/task-group.ts";
import type { ClientSecurity } from "../../client/connection/security.ts";
import type { BrokerConfig } from "../../config/broker-config.ts";
import type { Controller } from "../../controller/controller.ts";
import type { Authorizer } from "../../network/authorizer.ts";
import type { RequestMetrics } from "../../network/request-metrics.ts";
import type { Demotions } from "../../replication/partition.ts";
import type { InSyncMin } from "../../replication/produce.ts";
import type { AclStore } from "../../security/acl/acl-store.ts";
import type { Faults } from "../../znodes/demotion-policy.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";
import type { LeaderWatch } from "../health/leader-watch.ts";
import type { LeaderAcks } from "../health/leadership/leader-acks.ts";
import type { LeadershipGuard } from "../health/leadership/leadership-guard.ts";
import type { WriteRefusals } from "../histories/write-refusals.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";
import type { TopicIds } from "../metadata/topic-ids.ts";
import type { BrokerSasl } from "../security/listener-sasl.ts";
import type { BrokerTls } from "../security/listener-tls.ts";
import type { BrokerSettings } from "../settings/broker-settings.ts";
import type { EntityConfigs } from "../settings/entity-configs.ts";
import type { TopicConfigs } from "../settings/topic-configs.ts";
import type { OutsideChanges } from "../changes/outside-changes.ts";

/** What every startup phase after the identity phase can use. */
export interface StartupContext {
  readonly host: Host;
  readonly log: Logger;
  readonly brokerId: number;
  readonly clusterId: string;
  readonly zookeeper: ZooKeeperSession;
  /** Background tasks that wait for ZooKeeper. They end when the ZooKeeper client closes. */
  readonly zookeeperTasks: TaskGroup;
  /** The config as of startup. Read dynamic keys from `settings.config` instead. */
  readonly config: BrokerConfig;
  readonly settings: BrokerSettings;
  readonly topicConfigs: TopicConfigs;
  /** The effective min.insync.replicas of a partition. */
  readonly inSyncMin: InSyncMin;
  readonly users: EntityConfigs;
  /** The configs of users, clients and addresses. */
  readonly entities: readonly EntityConfigs[];
  readonly groupConfigs: EntityConfigs;
  readonly tls: BrokerTls;
  readonly sasl: BrokerSasl;
  /** For every connection to another broker. */
  readonly interBrokerSecurity: ClientSecurity;
  readonly metadata: MetadataCache;
  readonly topicIds: TopicIds;
  readonly authorizer: Authorizer;
  /** Undefined without authorizer.class.name. */
  readonly acls: AclStore | undefined;
  readonly requests: RequestMetrics;
  readonly refusals: WriteRefusals;
  /** Each phase adds the kinds of state that it keeps for clients. */
  readonly statePool: StatePool;
  readonly saturation: SaturationWatch;
  readonly guards: Guards;
  readonly membership: Readonly<Membership>;
  readonly outside: OutsideChanges;
}

/** The parts of failover that other phases consult. health.ts builds them. */
export interface Guards {
  readonly leadership: LeadershipGuard;
  readonly acks: LeaderAcks;
  readonly diskWatch: DiskWatch;
  readonly leaders: LeaderWatch;
  readonly demotions: Demotions;
}

/**
 * The only forward reference in startup. Replication and the request handlers need the broker epoch and the controller,
 * but both exist only after registration, which needs bound listeners, which need the handlers. Only registration.ts,
 * controller.ts and failover.ts write to it.
 */
export interface Membership {
  /** -1 until the broker has registered. Changes whenever it registers again in a new ZooKeeper session. */
  brokerEpoch: number;
  controller: Controller | undefined;
  /** The faults that have lasted long enough to act on, and all that are reported. */
  faults: Faults;
  reportedFaults: Faults;
}
