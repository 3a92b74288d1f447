import { adminOf, type Admin } from "../../src/admin/admin.ts";
import { readBounds } from "../../src/disaster-recovery/backup/cluster-reads.ts";
import type { RestoreOptions } from "../../src/disaster-recovery/restore/select/selection.ts";
import { backUp } from "../../src/disaster-recovery/backup/save/backup.ts";
import type { SimNode } from "../../src/host/sim/node.ts";
import type { WorldOptions } from "../../src/host/sim/options.ts";
import { World } from "../../src/host/sim/world.ts";
import { fetchPartition } from "../../src/kafka/client/fetch/fetch-partition.ts";
import { readFetched, type ConsumedRecord } from "../../src/kafka/client/fetch/fetched-batches.ts";
import type { TopicPartition } from "../../src/kafka/protocol/topic-partition.ts";
import { assert, must } from "../../src/lib/assert.ts";
import { restore, type RestoreResult } from "../../src/disaster-recovery/restore/restore.ts";
import { ClusterWorld } from "../kafka/cluster-world.ts";
import { toolClient } from "../kafka/transaction-clients.ts";
import { copyDisk, type DiskCopy } from "../operators/disk-copy.ts";

export const BACKUP = { directory: "/backup", timeoutMs: 10_000 };
const BROKER_SETTINGS = [
  "zookeeper.session.timeout.ms=2000",
  "replica.lag.time.max.ms=2000",
  "replica.fetch.backoff.ms=100",
  // Every batch begins a response, so a follower notices every gap.
  "replica.fetch.max.bytes=1",
  "log.retention.check.interval.ms=1000",
  "log.cleaner.backoff.ms=500",
  "log.index.size.max.bytes=4096",
  "offsets.topic.num.partitions=1",
  "transaction.state.log.num.partitions=1",
  "transaction.state.log.min.isr=1",
];
/** What a broker logs when it takes a log for damaged. */
export const ALARM =
  /damage|repair|corrupt|\bgap\b|set aside|setting aside|are lost|are missing|were removed|rebuilding|older copy/i;

/** A swap of segments that a kill has interrupted always gets new indexes, so those are no alarm. */
export function collectAlarms(alarms: string[]): NonNullable<ClusterWorld["onLine"]> {
  const swapped = new Set<string>();
  return ({ broker, message, fields }) => {
    const segment = JSON.stringify([broker, fields?.["log"], fields?.["baseOffset"]]);
    if (message === "Completing interrupted segment swap") swapped.add(segment);
    const isOfSwap = message === "Rebuilding segment indexes" && swapped.delete(segment);
    if (ALARM.test(message) && !isOfSwap) alarms.push(`broker ${broker}: ${message} ${JSON.stringify(fields)}`);
  };
}

/** A cluster of `size` brokers and members, and an operator's machine with a backup. */
export class OffsetsSite {
  readonly world: World;
  readonly cluster: ClusterWorld;
  readonly operator: SimNode;
  readonly alarms: string[] = [];
  #admin: Admin | undefined;

  constructor(
    size: number,
    seed: number | string,
    observers: Pick<WorldOptions, "print" | "onEvent"> = {},
    settings: readonly string[] = [],
  ) {
    this.world = new World({ ...observers, seed });
    this.cluster = new ClusterWorld(this.world, {
      members: size,
      brokers: size,
      clients: 2,
      logDirectories: 2,
      scrubPeriodMs: 10_000,
      chroot: "/kafka",
      memberSettings: ["tickTime=500", "initLimit=20", "syncLimit=4", "maxClientCnxns=0", "preAllocSize=1"],
      brokerSettings: [
        ...BROKER_SETTINGS,
        `offsets.topic.replication.factor=${size}`,
        `transaction.state.log.replication.factor=${size}`,
        ...settings,
      ],
    });
    this.operator = must(this.cluster.clients[1], "the operator's machine");
    this.cluster.onLine = collectAlarms(this.alarms);
  }

  get admin(): Admin {
    return (this.#admin ??= this.#adminOn(must(this.cluster.clients[0], "client")));
  }

  get nodes(): SimNode[] {
    return [...this.cluster.machines, this.operator];
  }

  #adminOn(node: SimNode): Admin {
    return adminOf(toolClient(this.cluster, node, `client-${this.world.events}`), BACKUP.timeoutMs);
  }

  launch(): void {
    this.#admin = undefined;
    for (const node of this.cluster.machines) this.cluster.restart(node);
  }

  /** Waits until all replicas are in sync. */
  async start(): Promise<void> {
    const { cluster, world } = this;
    this.launch();
    await world.run({ until: () => cluster.brokerIds.every((id) => cluster.running(id)), withinMs: 60_000 });
    await world.run({ forMs: 500 });
    const isInSync = (): boolean => {
      const replicas = cluster.brokerIds.flatMap((id) => cluster.running(id)?.partitions ?? []);
      const whole = replicas.filter(
        ({ isLeader, inSyncCount, replicaCount }) => isLeader && inSyncCount === replicaCount,
      );
      return replicas.every(({ log }) => whole.some((leader) => leader.log.name === log.name));
    };
    await world.run({ until: isInSync, withinMs: 60_000 });
  }

  async stop(): Promise<void> {
    await this.cluster.stopBrokers(120_000);
    this.crash("kill");
  }

  crash(how: "kill" | "powerLoss"): void {
    for (const node of this.nodes) node[how]();
    this.cluster.forgetMemberHistory();
  }

  /** Returns the operator's disk. */
  async backUp(): Promise<DiskCopy> {
    if (!this.operator.up) this.operator.start();
    const { problems } = await this.world.settle(backUp(this.#adminOn(this.operator), BACKUP));
    assert(problems.length === 0, problems.join());
    return copyDisk(this.operator);
  }

  /** From the operator's machine. */
  async restore(options: Partial<RestoreOptions> = {}): Promise<RestoreResult> {
    if (!this.operator.up) this.operator.start();
    const result = await this.world.settle(restore(this.#adminOn(this.operator), { ...BACKUP, ...options }));
    assert(result.problems.length === 0, result.problems.join());
    return result;
  }

  /** `START..END`, and `OFFSET=VALUE` for each committed record. Throws unless a consumer reaches the end. */
  async read(topic: string, partition = 0): Promise<string> {
    const { range, all } = await this.world.settle(this.#read({ topic, partition }));
    return [range, ...all.map(({ offset, value }) => `${offset}=${String(value)}`)].join(" ");
  }

  async records(topic: string): Promise<ConsumedRecord[]> {
    return (await this.world.settle(this.#read({ topic, partition: 0 }))).all;
  }

  async #read(at: TopicPartition): Promise<{ range: string; all: ConsumedRecord[] }> {
    const { start, end } = must((await readBounds(this.admin, [at], { readCommitted: true }))[0], "bounds");
    const all: ConsumedRecord[] = [];
    for (let from = start; from < end;) {
      const query = { ...at, offset: from, bytesMax: 1 << 20, readCommitted: true, channel: "check" };
      const { bytes, aborted } = await fetchPartition(this.admin.client, query);
      const { records, next } = readFetched({ ...at, bytes: must(bytes, "fetched bytes"), from, aborted });
      assert(next > from, `a consumer of ${at.topic} is stuck at offset ${from}`);
      for (const record of records) all.push(record);
      from = next;
    }
    return { range: `${start}..${end}`, all };
  }

  async offsets(group: string): Promise<string> {
    const offsets = await this.world.settle(this.admin.groups.offsets(group));
    return offsets
      .map(({ topic, partition, offset }) => `${topic}-${partition}@${offset}`)
      .toSorted()
      .join(" ");
  }
}
