import { must } from "../../src/lib/assert.ts";
import { partitionName } from "../../src/kafka/log/files/names.ts";
import { Violation } from "../zookeeper/violation.ts";
import { PlannedMoveCheck } from "./check-planned-moves.ts";
import { checkRead, checkWritten, type FinalLog } from "./check-records.ts";
import type { BrokerLogLine } from "./cluster-world.ts";
import type { Draw } from "./draw.ts";
import { LogCoverage } from "./log-coverage.ts";
import { IdempotentProducer, PlainProducer, type ProducerOptions } from "./producers.ts";
import { PartitionReader } from "./reader.ts";
import { known, type Harness } from "./harness.ts";
import { ensureTopic, removeTopic, TopicChurn, type TopicSpec } from "./topic-churn.ts";

export interface RecordsDraw extends Pick<
  Draw,
  "unclean" | "retained" | "synced" | "producers" | "readers" | "churnPauseMsMax"
> {
  /** Overrides for the producers of all partitions but the first, whose leader the faults target. */
  readonly background?: Partial<Draw["producers"]>;
}

export interface RecordsOutcome {
  readonly acknowledged: number;
  readonly read: number;
  readonly readFromFollowers: number;
  readonly topicsCreated: number;
  readonly topicsDeleted: number;
  readonly partitionsAdded: number;
  /** The planned moves of leaders that had acknowledged acks=1 records, all of which have survived. */
  readonly movesChecked: number;
  /** Produce response counts by error code. */
  readonly responseCounts: Readonly<Record<string, number>>;
  /** How often brokers logged each message of a rare branch. */
  readonly coverage: Readonly<Record<string, number>>;
}

export const SAFE = "safe";
const SAFE_PARTITIONS = 3;
const LOOSE = "loose";
export const RECORD_TOPICS: readonly string[] = [SAFE, LOOSE];
const REPLICAS_MAX = 3;

/** Whether an unclean leader election may lose records that consumers have read. */
export function mayBeUnclean(draw: Pick<Draw, "unclean">, topic: string): boolean {
  return topic === LOOSE && draw.unclean;
}

/**
 * The record workload: idempotent and plain producers and readers on two topics, plus topic churn. Besides the
 * invariants of check-records.ts, check-planned-moves.ts and reader.ts:
 * 1. No leader sends a corrupt batch to a follower.
 * 2. No replica truncates below its high watermark, unless unclean elections or power failures are possible.
 * 3. Partitions that were added survive.
 */
export class RecordsWork {
  readonly #harness: Harness;
  readonly #draw: RecordsDraw;
  readonly #topics: readonly TopicSpec[];
  readonly #producers: (IdempotentProducer | PlainProducer)[] = [];
  readonly #readers: PartitionReader[] = [];
  readonly #coverage = new LogCoverage();
  readonly #moves = new PlannedMoveCheck();
  readonly #churn: TopicChurn;

  constructor(harness: Harness, draw: RecordsDraw) {
    this.#harness = harness;
    this.#draw = draw;
    const { brokers } = harness.cluster.shape;
    const replicas = Math.min(brokers, REPLICAS_MAX);
    const loose = {
      "min.insync.replicas": "1",
      "unclean.leader.election.enable": String(draw.unclean),
      ...(draw.retained && { "retention.bytes": "12000", "segment.bytes": "4096" }),
    };
    this.#topics = [
      {
        name: SAFE,
        partitions: SAFE_PARTITIONS,
        replicas,
        settings: { "min.insync.replicas": String(Math.min(2, replicas)) },
      },
      { name: LOOSE, partitions: 2, replicas, settings: loose },
    ];
    this.#churn = new TopicChurn(harness.client(harness.clientNode(0)), {
      brokers,
      pauseMsMax: draw.churnPauseMsMax,
      permanent: must(this.#topics[0], SAFE),
    });
    harness.logListeners.push((line) => this.#onLogLine(line));
  }

  async createTopics(): Promise<void> {
    for (const topic of this.#topics) await this.#harness.world.settle(ensureTopic(this.#harness.checkerClient, topic));
  }

  start(): void {
    const harness = this.#harness;
    const { producers, readers, unclean, retained, background } = this.#draw;
    const add = (producer: IdempotentProducer | PlainProducer): void => {
      this.#producers.push(producer);
      if (producer instanceof IdempotentProducer)
        harness.acknowledged.watchProducer(producer, { retained: retained && producer.options.topic === LOOSE });
      producer.start();
    };
    for (const { name: topic, partitions } of this.#topics) {
      const lossy = topic !== SAFE;
      for (let partition = 0; partition < partitions; partition++) {
        const isFirst = topic === SAFE && partition === 0;
        const options = (name: string): ProducerOptions => ({
          ...producers,
          ...(!isFirst && background),
          ...(lossy && retained && { largeBytes: 0, valueBytesMax: 700 }),
          name: `${partitionName(topic, partition)}/${name}`,
          topic,
          partition,
        });
        if (!lossy || (!unclean && partition === 0))
          add(new IdempotentProducer(harness.client(harness.clientNode(0)), options("all")));
        const epochOf = (broker: number): number | undefined =>
          harness.cluster.running(broker)?.partitions.find((one) => one.topic === topic && one.partition === partition)
            ?.leaderEpoch;
        if (lossy) add(new PlainProducer(harness.client(harness.clientNode(0)), options("one"), epochOf));
        const reader = new PartitionReader(harness.client(harness.clientNode(1)), {
          ...readers,
          topic,
          partition,
          retained: lossy && retained,
          mayBeTruncated: this.#mayBeTruncated(topic),
          mayReuseOffsets: this.#draw.synced,
        });
        this.#readers.push(reader);
        reader.start();
      }
    }
    this.#churn.start();
    harness.startMetadataRefresh(SAFE);
  }

  /** The leader of the first partition, according to the clients' metadata. */
  get leader(): number | undefined {
    return known(this.#harness.checkerClient.partition(SAFE, 0)?.leader);
  }

  /** Waits until every producer gets a new acknowledgement. */
  async progress(): Promise<void> {
    const before = this.#producers.map((producer) => producer.acknowledged.size);
    await this.#harness.convergence.until("records are acknowledged", () => {
      const stuck = this.#producers.find((producer, index) => producer.acknowledged.size === before[index]);
      return stuck && `${stuck.options.name} (${JSON.stringify([...stuck.responseCounts])})`;
    });
  }

  /** No more topics or partitions are created. */
  endChurn(): Promise<void> {
    return this.#harness.convergence.within("clients stop", this.#churn.stop(), () => "topic changes");
  }

  /** Stops the producers and the topic churn, and waits until everything is read. */
  async stop(): Promise<void> {
    const { convergence, checkerClient } = this.#harness;
    await convergence.within(
      "clients stop",
      Promise.all([...this.#producers, this.#churn].map((one) => one.stop())),
      () => "a producer",
    );
    for (const name of this.#churn.names)
      await convergence.within("topics can be deleted", removeTopic(checkerClient, name), () => name);
    // A partition may have been added since the last convergence.
    await convergence.agreed({ preferred: true });
    await convergence.until("everything can be read", () => {
      const late = this.#readers.find(
        ({ options, position }) => position < convergence.leaderOf(options.topic, options.partition).log.recordsEnd,
      );
      return late && `${partitionName(late.options.topic, late.options.partition)} is read up to ${late.position}`;
    });
    await convergence.within(
      "readers stop",
      Promise.all(this.#readers.map((reader) => reader.stop())),
      () => "a reader",
    );
  }

  /** Checks the final logs against the producers and the readers. */
  check(finals: readonly FinalLog[]): void {
    const { unclean, retained } = this.#draw;
    const added = finals.filter(({ topic, partition }) => topic === SAFE && partition >= SAFE_PARTITIONS);
    if (added.length < this.#churn.grown)
      throw new Violation("added partitions survive", `${SAFE} has gained ${added.length} of ${this.#churn.grown}`);
    for (const final of finals.filter(({ topic }) => RECORD_TOPICS.includes(topic))) {
      const allowed = { unclean: final.topic !== SAFE && unclean, retained: final.topic !== SAFE && retained };
      const here = (options: { readonly topic: string; readonly partition: number }): boolean =>
        options.topic === final.topic && options.partition === final.partition;
      const producers = this.#producers.filter((producer) => here(producer.options));
      checkWritten(final, producers, allowed);
      if (!this.#mayBeTruncated(final.topic))
        for (const producer of producers) if (producer instanceof PlainProducer) this.#moves.check(final, producer);
      if (!added.includes(final))
        checkRead(
          final,
          must(
            this.#readers.find((reader) => here(reader.options)),
            "reader",
          ),
          { mayBeTruncated: this.#mayBeTruncated(final.topic) },
        );
      this.#harness.world.mark(final.endOffset);
    }
  }

  get outcome(): RecordsOutcome {
    const responseCounts: Record<string, number> = {};
    for (const producer of this.#producers)
      for (const [code, count] of producer.responseCounts)
        responseCounts[String(code ?? "none")] = (responseCounts[String(code ?? "none")] ?? 0) + count;
    return {
      acknowledged: this.#producers.reduce((sum, producer) => sum + producer.acknowledged.size, 0),
      read: this.#readers.reduce((sum, reader) => sum + reader.seen.size, 0),
      readFromFollowers: this.#readers.reduce((sum, reader) => sum + reader.fromFollowers, 0),
      topicsCreated: this.#churn.made,
      topicsDeleted: this.#churn.deleted,
      partitionsAdded: this.#churn.grown,
      movesChecked: this.#moves.checked,
      responseCounts,
      coverage: this.#coverage.seen,
    };
  }

  #onLogLine(line: BrokerLogLine): void {
    this.#coverage.record(line);
    this.#moves.record(line, this.#harness.world.nowMs);
    const partition = String(line.fields["partition"]);
    if (line.message === "Received corrupt records from the leader")
      this.#harness.fail(
        new Violation("no broker sends a corrupt batch", `broker ${line.broker} got one of ${partition}`),
      );
    if (
      line.message !== "Truncating below the high watermark" ||
      !RECORD_TOPICS.some((topic) => partition.startsWith(`${topic}-`)) ||
      this.#mayBeTruncated(partition)
    )
      return;
    this.#harness.fail(
      new Violation("committed records survive", `broker ${line.broker} truncates ${JSON.stringify(line.fields)}`),
    );
  }

  /**
   * Whether records that consumers have read may be lost: in an unclean election, or when a leader loses power before
   * it syncs records that its followers have. In the second case, acknowledged records still survive.
   */
  #mayBeTruncated(topic: string): boolean {
    return this.#draw.synced || (this.#draw.unclean && topic.startsWith(LOOSE));
  }
}
