import { ClusterAdmin } from "../../src/kafka/client/admin/cluster-admin.ts";
import type { ConsumedRecord } from "../../src/kafka/client/fetch/fetched-batches.ts";
import type { KafkaClient } from "../../src/kafka/client/kafka-client.ts";
import { ShareGroupAdmin } from "../../src/kafka/client/admin/share-group-admin.ts";
import { DeadLetterConfig } from "../../src/kafka/protocol/dead-letters.ts";
import { ErrorCode } from "../../src/kafka/protocol/error-codes.ts";
import type { Partition } from "../../src/kafka/replication/partition.ts";
import { must } from "../../src/lib/assert.ts";
import { TaskGroup } from "../../src/lib/async/task-group.ts";
import { pushAll } from "../../src/lib/collections/lists.ts";
import { headerOf, readLetters } from "./letters.ts";
import { orUndefined } from "../kafka/client.ts";
import type { Harness } from "../kafka/harness.ts";
import { identityOf } from "../kafka/producers.ts";
import { COMPACTED_TOPIC } from "../kafka/stored-logs.ts";
import { kafkaClient, consumerOf } from "../kafka/transaction-clients.ts";
import { Violation } from "../zookeeper/violation.ts";
import { runClientWorker } from "./client-worker.ts";
import type { Coordinators } from "./coordinator.ts";
import type { QueueGroup } from "./draw.ts";
import { QueueLedger, type LedgerContext } from "./ledger.ts";
import { JOBS, LETTERS, LOOSE, QUEUE_TOPICS, QueueProducers, RECREATED, topicOf, TRIMMED } from "./producers.ts";
import type { ShareObserver } from "./tap.ts";
import { WireWorker } from "./wire-worker.ts";

/** Share groups, their workers and their producers. `QueueLedger` has the invariants. */
export class QueuesWork {
  /** How often each kind of event has occurred. */
  readonly counts: Record<string, number> = {};
  readonly #harness: Harness;
  #client: KafkaClient;
  readonly #producers: QueueProducers;
  readonly #ledgers: readonly QueueLedger[];
  readonly #workers: TaskGroup;
  /** The highest log start offset that any leader of `TRIMMED` has had. A failover can bring records below it back. */
  #trimmedOffset = 0;
  #phase: "calm" | "disturbed" | "stopped" = "calm";

  constructor(harness: Harness, groups: readonly QueueGroup[], coordinators: Coordinators) {
    this.#harness = harness;
    this.#client = kafkaClient(harness.cluster, harness.checkerNode, "queues");
    this.#producers = new QueueProducers(harness, this.#count);
    this.#workers = new TaskGroup((error) => harness.fail(error));
    const context: LedgerContext = {
      coordinators,
      nowMs: () => harness.world.nowMs,
      termOf: (broker, value, partition) => this.#termOf(broker, topicOf(value), partition),
      isUncommitted: (value) => this.#producers.uncommitted.has(value),
      isLoose: (value) => topicOf(value) === LOOSE.name,
      count: this.#count,
      fail: (violation) => harness.fail(violation),
    };
    for (const id of harness.cluster.brokerIds) harness.cluster.node(id).afterEvent.push(() => this.#noteTrimming(id));
    this.#ledgers = groups.map((group) => new QueueLedger(group, context));
  }

  readonly observer: ShareObserver = (request) => {
    const ledger = this.#ledgers.find(({ group }) => group.id === request.groupId);
    return must(ledger, "the group's ledger").onRequest(request);
  };

  /** Every group has its start offsets before the first record is written, so even one with `latest` must get them all. */
  async start(): Promise<void> {
    const { world, convergence } = this.#harness;
    for (const { group } of this.#ledgers) await world.settle(this.#configure(group));
    await world.settle(this.#producers.createTopics());
    await convergence.until("topics get leaders", () =>
      QUEUE_TOPICS.find((name) => !this.#leaders().some(({ topic }) => topic === name)),
    );
    for (const { group } of this.#ledgers)
      for (let slot = 0; slot < group.workers; slot++) this.#workers.run(() => this.#supervise(group, slot));
    await this.#untilNoLag();
    this.#phase = "disturbed";
    this.#producers.start();
  }

  /** Call it when the faults have ended. */
  async finish(): Promise<void> {
    const { world, convergence } = this.#harness;
    this.#phase = "calm";
    this.#producers.endTopicChanges();
    await convergence.agreed({ preferred: true });
    await world.settle(this.#producers.createTopics());
    await world.run({ forMs: 1500 });
    await convergence.within("clients stop", this.#producers.stop(), () => "the producers");
    await convergence.agreed({ preferred: true });
    await convergence.until(
      "transactions end",
      () => this.#leaders().find(({ log }) => log.lastStableOffset < log.endOffset)?.log.name,
    );
    // The first client's idle connections may lead to addresses that the brokers have left.
    await world.settle(this.#client.close());
    this.#client = kafkaClient(this.#harness.cluster, this.#harness.checkerNode, "queues-at-end");
    await this.#untilNoLag();
    for (const ledger of this.#ledgers)
      await convergence.within("the logs can be read", this.#check(ledger), () => ledger.group.id);
    this.#phase = "stopped";
    await convergence.within("clients stop", this.#workers.settled(), () => "the workers");
    await world.settle(this.#client.close());
  }

  readonly #count = (what: string): void => {
    this.counts[what] = (this.counts[what] ?? 0) + 1;
  };

  async #configure(group: QueueGroup): Promise<void> {
    const changes = Object.entries({
      "share.record.lock.duration.ms": group.lockMs,
      "share.delivery.count.limit": group.deliveryLimit,
      "share.partition.max.record.locks": group.recordLocksMax,
      "share.auto.offset.reset": group.offsetReset,
      "share.isolation.level": group.readsCommitted ? "read_committed" : "read_uncommitted",
      [DeadLetterConfig.topicName]: group.hasDeadLetters ? LETTERS.name : "",
      [DeadLetterConfig.copyRecord]: true,
    }).map(([name, value]) => ({ kind: "set" as const, name, value: String(value) }));
    const admin = new ClusterAdmin(this.#client, { timeoutMs: 2000 });
    for (;;) {
      const outcome = await orUndefined(admin.alterConfigs({ type: "group", name: group.id }, changes));
      if (outcome?.code === ErrorCode.NONE) return;
      await this.#client.pause(200);
    }
  }

  /** Runs one process of a worker after another. */
  async #supervise(group: QueueGroup, slot: number): Promise<void> {
    const harness = this.#harness;
    const draws = harness.world.prng(`incidents/${group.id}-${slot}`);
    const isDisturbed = (): boolean => this.#phase === "disturbed";
    const isStopped = (): boolean => this.#phase === "stopped";
    const hasIncident = (): boolean => isDisturbed() && draws.chance(1, group.incidentOneIn);
    const common = {
      harness,
      group,
      node: harness.clientNode(slot),
      isDisturbed,
      isStopped,
      hasIncident,
      count: this.#count,
    };
    for (let life = 1; !isStopped(); life++) {
      const context = { ...common, name: `${group.id}-${slot}.${life}` };
      await (slot === 0 ? runClientWorker(context) : new WireWorker(context).run());
    }
  }

  #noteTrimming(broker: number): void {
    const replica = this.#harness.cluster.running(broker)?.partitions.find(({ topic }) => topic === TRIMMED.name);
    if (replica?.isLeader === true) this.#trimmedOffset = Math.max(this.#trimmedOffset, replica.log.startOffset);
  }

  #termOf(broker: number, topic: string, partition: number): string | undefined {
    const { cluster } = this.#harness;
    const replica = cluster
      .running(broker)
      ?.partitions.find((one) => one.topic === topic && one.partition === partition);
    return replica?.isLeader === true ? `${broker} ${cluster.node(broker).lives} ${replica.leaderEpoch}` : undefined;
  }

  #leaders(): Partition[] {
    const replicas = this.#harness.convergence.running.flatMap(({ partitions }) => partitions);
    return replicas.filter(({ topic, isLeader }) => isLeader && QUEUE_TOPICS.includes(topic));
  }

  async #untilNoLag(): Promise<void> {
    let problem: string | undefined;
    const wait = async (): Promise<void> => {
      for (const { group } of this.#ledgers)
        while ((problem = await this.#lagOf(group)) !== undefined) await this.#client.pause(300);
    };
    await this.#harness.convergence.within("the lag reaches 0", wait(), () => problem ?? "no response", 60_000);
  }

  async #lagOf({ id }: QueueGroup): Promise<string | undefined> {
    const offsets = await orUndefined(new ShareGroupAdmin(this.#client).offsetsOrErrors(id));
    for (const { topic, partition, log } of this.#leaders()) {
      const found = offsets?.find((one) => one.topic === topic && one.partition === partition);
      const isAtEnd = found?.lag === 0 && log.beforeGap(found.startOffset) === log.recordsEnd;
      if (!isAtEnd)
        return `${log.name} has the offsets ${log.startOffset} to ${log.endOffset}, and ${id} has ${JSON.stringify(found)}`;
    }
    return undefined;
  }

  /** Compares the history with what an ordinary consumer finds in the logs. Removed records need not have been delivered. */
  async #check(ledger: QueueLedger): Promise<void> {
    const { group, delivered } = ledger;
    const stored = new Set<string>();
    const letters = await this.#lettersOf(group);
    for (const leader of this.#leaders()) {
      let mayStartLater = leader.topic === RECREATED.name && group.offsetReset === "latest";
      const records = await this.#read(leader, group.readsCommitted);
      for (const record of records) {
        if (leader.topic === TRIMMED.name && record.offset < this.#trimmedOffset) continue;
        const value = identityOf(must(record.value, "value"));
        stored.add(value);
        if (delivered.has(value)) mayStartLater = false;
        const hasLetter = letters.has([record.topic, record.partition, record.offset, value].join());
        if (!hasLetter && mayHaveBeenCompacted(record, records)) continue;
        if (!mayStartLater) ledger.checkFinished(value, `offset ${record.offset} of ${leader.log.name}`, hasLetter);
      }
    }
    const lost = this.#producers.acknowledged.find((value) => !stored.has(value));
    if (lost !== undefined) throw new Violation("acknowledged records survive", lost);
    const phantom = [...delivered].find((value) => topicOf(value) === JOBS.name && !stored.has(value));
    if (phantom !== undefined)
      throw new Violation("only committed records are delivered", `${group.id} got ${phantom}`);
  }

  /** The place that each letter names, and the value that it has copied. */
  async #lettersOf({ id }: QueueGroup): Promise<Set<string>> {
    const found = new Set<string>();
    for (const letter of await readLetters(this.#client, LETTERS.name)) {
      if (headerOf(letter, "group") !== id || letter.value === null) continue;
      const place = (["topic", "partition", "offset"] as const).map((name) => headerOf(letter, name));
      found.add([...place, identityOf(letter.value)].join());
    }
    return found;
  }

  async #read({ topic, partition, log }: Partition, readCommitted: boolean): Promise<ConsumedRecord[]> {
    const at = { topic, partition };
    const reader = consumerOf(
      this.#client,
      { kind: "partitions", partitions: [at] },
      { readCommitted, fetchWaitMs: 50 },
    );
    const records: ConsumedRecord[] = [];
    while ((reader.position(at) ?? 0) < log.recordsEnd) pushAll(records, await reader.poll(100));
    await reader.close();
    return records;
  }
}

/** Each replica compacts by itself, so an earlier leader may have removed a record that this one still has. */
function mayHaveBeenCompacted({ topic, key, offset }: ConsumedRecord, records: readonly ConsumedRecord[]): boolean {
  return (
    topic === COMPACTED_TOPIC && records.some((later) => later.offset > offset && String(later.key) === String(key))
  );
}
