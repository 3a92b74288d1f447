import type { Host } from "../../src/host/host.ts";
import { must } from "../../src/lib/assert.ts";
import type { Prng } from "../../src/lib/prng.ts";
import { partitionName } from "../../src/kafka/log/files/names.ts";
import { checkIndexes } from "../../sim/kafka/check-indexes.ts";
import { checkRead, checkWritten, type FinalLog } from "../../sim/kafka/check-records.ts";
import { ClusterClient, orUndefined } from "../../sim/kafka/client.ts";
import { metadataProblem } from "../../sim/kafka/convergence.ts";
import { IdempotentProducer, PlainProducer, type ProducerOptions } from "../../sim/kafka/producers.ts";
import { PartitionReader } from "../../sim/kafka/reader.ts";
import { checkEqual, endOf, epochEndsOf, recordsOf, storedLogs } from "../../sim/kafka/stored-logs.ts";
import { ensureTopic } from "../../sim/kafka/topic-churn.ts";
import { eventually } from "../support/harness/processes.ts";
import type { ServerCluster } from "./server-cluster.ts";

/** SAFE is written with acks=all and min.insync.replicas=2, LOOSE with acks=1 and min.insync.replicas=1. */
const [SAFE, LOOSE] = ["nemesis-safe", "nemesis-loose"] as const;
const PARTITIONS: Readonly<Record<string, number>> = { [SAFE]: 3, [LOOSE]: 2 };
const REPLICAS = 3;
const PACE = { window: 4, pauseMsMax: 20, valueBytesMax: 800, largeBytes: 60_000 } as const;
const TIMEOUT_MS = 4000;
/** Allows for a 4 s session timeout, a 3 s replica lag limit, elections, and a leader rebalance every 5 s. */
const CONVERGENCE_MS_MAX = 60_000;

/**
 * Runs the simulation's producers, consumers and checkers against real brokers.
 *
 * Invariants:
 * 1. After the faults heal, all brokers agree on the controller, every ISR is full, and preferred replicas
 *    lead.
 * 2. Every index matches its log segment.
 * 3. All replicas of a partition are identical.
 * 4. The final log agrees with the producer's acknowledgements (`checkWritten`).
 * 5. The final log agrees with the records that the consumer received (`checkRead`).
 */
export class RecordsWorkload {
  readonly #cluster: ServerCluster;
  readonly #host: Host;
  readonly #draws: Prng;
  readonly #observer: ClusterClient;
  readonly #producers: (IdempotentProducer | PlainProducer)[] = [];
  readonly #readers: PartitionReader[] = [];

  constructor(cluster: ServerCluster, host: Host, draws: Prng) {
    this.#cluster = cluster;
    this.#host = host;
    this.#draws = draws;
    this.#observer = this.#client("judge");
  }

  async begin(): Promise<void> {
    for (const [name, partitions] of Object.entries(PARTITIONS)) {
      await ensureTopic(this.#observer, {
        name,
        partitions,
        replicas: REPLICAS,
        settings: { "min.insync.replicas": name === SAFE ? "2" : "1", "segment.bytes": "200000" },
      });
      for (let partition = 0; partition < partitions; partition++) this.#beginOn(name, partition);
    }
  }

  #beginOn(topic: string, partition: number): void {
    const name = partitionName(topic, partition);
    const options: ProducerOptions = { ...PACE, name: `${name}/writer`, topic, partition };
    const client = this.#client(options.name);
    const producer = topic === SAFE ? new IdempotentProducer(client, options) : new PlainProducer(client, options);
    const reader = new PartitionReader(this.#client(`${name}/reader`), {
      topic,
      partition,
      retained: false,
      mayBeTruncated: false,
      maxWaitMs: 200,
      maxBytes: 100_000,
    });
    this.#producers.push(producer);
    this.#readers.push(reader);
    producer.start();
    reader.start();
  }

  #client(name: string): ClusterClient {
    return new ClusterClient({
      host: this.#host,
      name,
      brokers: this.#cluster.network.addresses,
      draws: this.#draws.fork(name),
      timeoutMs: TIMEOUT_MS,
    });
  }

  get acknowledged(): number {
    return this.#producers.reduce((sum, producer) => sum + producer.acknowledged.size, 0);
  }

  get read(): number {
    return this.#readers.reduce((sum, reader) => sum + reader.seen.size, 0);
  }

  /** From the most recent metadata. */
  get controller(): number | undefined {
    return this.#observer.controllerId < 0 ? undefined : this.#observer.controllerId;
  }

  get leader(): number | undefined {
    const leader = this.#observer.partition(SAFE, 0)?.leader ?? -1;
    return leader < 0 ? undefined : leader;
  }

  /** Refreshes the metadata, so that faults can target the current controller and leader. */
  async refreshMetadata(): Promise<void> {
    await this.#observer.refresh(SAFE);
  }

  /** Waits until invariant 1 holds and every producer makes progress. */
  async waitForRecovery(): Promise<void> {
    let complaint: string | undefined = "no answer";
    const agreed = async (): Promise<boolean> => {
      const answers = await Promise.all(
        this.#cluster.servers.map((id) => orUndefined(this.#observer.describe(id, null))),
      );
      const controllers = new Set(answers.map((answer) => answer?.controllerId));
      complaint = answers
        .map((answer, index) =>
          answer === undefined
            ? `broker ${index + 1} does not answer`
            : metadataProblem(answer, index + 1, REPLICAS, true),
        )
        .find((one) => one !== undefined);
      if (complaint === undefined && controllers.size > 1)
        complaint = `the controller is ${[...controllers].join(" or ")}`;
      return complaint === undefined;
    };
    await eventually("the cluster converges", agreed, CONVERGENCE_MS_MAX).catch((error: unknown) => {
      throw new Error(`${String(error)}: ${complaint}`);
    });
    const before = this.#producers.map(({ acknowledged }) => acknowledged.size);
    await eventually("every producer makes progress", () =>
      this.#producers.every(({ acknowledged }, index) => acknowledged.size >= (before[index] ?? 0) + 10),
    );
  }

  /** Stops the clients once every record is acknowledged and consumed. */
  async stop(): Promise<void> {
    await Promise.all(this.#producers.map((producer) => producer.stop()));
    const wanted = (reader: PartitionReader): number =>
      Math.max(
        0,
        ...this.#producers
          .filter(
            ({ options }) => options.topic === reader.options.topic && options.partition === reader.options.partition,
          )
          .flatMap(({ acknowledged }) => [...acknowledged.values()]),
      ) + 1;
    await eventually("all that was acknowledged is read", () =>
      this.#readers.every((reader) => reader.position >= wanted(reader)),
    );
    await this.#waitForLogEnd();
    await Promise.all(this.#readers.map((reader) => reader.stop()));
    await this.#observer.close();
  }

  /**
   * Unacknowledged records may follow the last acknowledged one, so wait until the consumers stop
   * advancing.
   */
  async #waitForLogEnd(): Promise<void> {
    const ends = (): string => this.#readers.map(({ position }) => position).join();
    let [before, since] = [ends(), performance.now()];
    await eventually("readers are at the end", () => {
      const now = ends();
      if (now !== before) [before, since] = [now, performance.now()];
      return performance.now() - since > 1500;
    });
  }

  /** Checks invariants 2 to 5. All brokers must be stopped. */
  check(): void {
    for (const server of this.#cluster.servers) checkIndexes(this.#cluster.files(server));
    const stored = this.#cluster.servers.map((server) => storedLogs(this.#cluster.files(server)));
    for (const producer of this.#producers) {
      const { topic, partition } = producer.options;
      const name = partitionName(topic, partition);
      const replicas = stored.map((logs) => must(logs.get(name), name));
      checkEqual(replicas.map((log) => [log, 0]));
      const [log] = replicas;
      const final: FinalLog = {
        topic,
        partition,
        name,
        startOffset: 0,
        endOffset: endOf(must(log, name)),
        records: recordsOf(must(log, name)),
        gaps: [],
        epochEnds: epochEndsOf(must(log, name)),
      };
      checkWritten(final, [producer], { unclean: false, retained: false });
      checkRead(
        final,
        must(
          this.#readers.find(({ options }) => options.topic === topic && options.partition === partition),
          `reader of ${name}`,
        ),
        { mayBeTruncated: false },
      );
    }
  }
}
