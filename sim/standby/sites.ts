import { adminOf, type Admin } from "../../src/admin/admin.ts";
import type { SimNode } from "../../src/host/sim/node.ts";
import type { World } from "../../src/host/sim/world.ts";
import type { Partition } from "../../src/kafka/replication/partition.ts";
import { must } from "../../src/lib/assert.ts";
import { ClusterWorld } from "../kafka/cluster-world.ts";
import { kafkaClient, toolClient } from "../kafka/transaction-clients.ts";
import { collectAlarms } from "../keep-offsets/site.ts";

export const TIMEOUT_MS = 3000;
export const SCRUB_PERIOD_MS = 10_000;
const BROKER_SETTINGS = [
  "auto.create.topics.enable=false",
  "zookeeper.session.timeout.ms=2000",
  "replica.lag.time.max.ms=2000",
  "replica.fetch.backoff.ms=100",
  "log.retention.check.interval.ms=1000",
  "log.cleaner.backoff.ms=1000",
  "log.index.size.max.bytes=4096",
  "offsets.topic.num.partitions=1",
  "group.min.session.timeout.ms=1000",
  "group.initial.rebalance.delay.ms=0",
  "transaction.state.log.num.partitions=1",
  "transaction.abort.timed.out.transaction.cleanup.interval.ms=1000",
];

/** A cluster of three brokers, and a machine for its applications. */
export class Site extends ClusterWorld {
  /** The brokers' reports of damage. */
  readonly alarms: string[] = [];
  #admins = 0;

  constructor(world: World, name: string, members: number, settings: readonly string[] = []) {
    super(world, {
      site: `${name}-`,
      members,
      brokers: 3,
      clients: 1,
      keepsFilesOpen: true,
      scrubPeriodMs: SCRUB_PERIOD_MS,
      chroot: "",
      memberSettings: ["tickTime=500", "initLimit=20", "syncLimit=4", "maxClientCnxns=0", "preAllocSize=1"],
      brokerSettings: [...BROKER_SETTINGS, ...settings],
    });
    this.onLine = collectAlarms(this.alarms);
  }

  get replicas(): Partition[] {
    return this.brokerIds.flatMap((id) => this.running(id)?.partitions ?? []);
  }

  newAdmin(node: SimNode = must(this.clients[0], "the applications' machine")): Admin {
    return adminOf(kafkaClient(this, node, `${this.shape.site}${++this.#admins}`), TIMEOUT_MS);
  }

  /** For the checks, which must see where a log ends behind a gap. */
  newToolAdmin(node: SimNode = must(this.clients[0], "the applications' machine")): Admin {
    return adminOf(toolClient(this, node, `${this.shape.site}${++this.#admins}`), TIMEOUT_MS);
  }

  /** Starts the machines that are down, and waits until all replicas are in sync. */
  async start(): Promise<void> {
    for (const node of this.machines) this.restart(node);
    await this.world.run({ until: () => this.brokerIds.every((id) => this.running(id)), withinMs: 60_000 });
    await this.world.run({ forMs: 500 });
    await this.world.run({ until: () => this.#isInSync(), withinMs: 120_000 });
  }

  #isInSync(): boolean {
    const { replicas } = this;
    const whole = replicas.filter(
      ({ isLeader, inSyncCount, replicaCount }) => isLeader && inSyncCount === replicaCount,
    );
    return replicas.every(({ log }) => whole.some((leader) => leader.log.name === log.name));
  }
}
