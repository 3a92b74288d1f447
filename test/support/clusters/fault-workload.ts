import { createHash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "vitest";
import { GroupAdmin } from "../../../src/kafka/client/admin/group-admin.ts";
import type { KafkaClient } from "../../../src/kafka/client/kafka-client.ts";
import type { Consumer } from "../client-matrix/client.ts";
import { hasKcat } from "../client-matrix/drivers/kcat.ts";
import { confluentKafka } from "../client-matrix/drivers/python.ts";
import { ownClient } from "./own-client.ts";
import { eventually, run } from "../harness/processes.ts";
import { hasConfluentKafka, ProducerHistory } from "./producer-history.ts";

const PARTITIONS = 3;
const REPLICAS = 3;
const [IDEMPOTENT, PLAIN, GROUP] = ["idempotent", "plain", "readers"] as const;
const OFFSETS_TOPIC = "__consumer_offsets";
/** These topics must be fully in sync before a broker can be killed without data loss. */
export const FAULT_TOPICS: readonly string[] = [IDEMPOTENT, PLAIN, OFFSETS_TOPIC];

/** The group may lag its producers by a rebalance plus a coordinator failover. */
const GROUP_MS_MAX = 60_000;

export const hasFaultClients = hasConfluentKafka && hasKcat;

interface Stored {
  readonly offset: number;
  /** The prefix of the record's value: `partition number`. */
  readonly record: string;
}

/**
 * The workload of the fault tests: an idempotent producer and a plain one, both with acks=all and each on
 * its own topic, and a group of two consumers that reads the idempotent producer's topic.
 *
 * Invariants:
 * 1. No delivery fails.
 * 2. Every acknowledged record is stored at the offset given in its acknowledgement.
 * 3. The idempotent producer's records are stored once each and in order. The plain producer's may be
 *    duplicated, but their first copies are in order.
 * 4. The group consumes every record, and never receives two different records for one offset.
 * 5. The group's committed offsets reach the end of the log and never decrease.
 * 6. All replicas are identical at the end (`expectIdenticalReplicas`).
 */
export class FaultWorkload {
  readonly #bootstrap: string;
  readonly #producers: { readonly idempotent: ProducerHistory; readonly plain: ProducerHistory };
  readonly #members: readonly Consumer[];
  readonly #committed: CommittedOffsets;

  private constructor(bootstrap: string) {
    const producer = { bootstrap, partitions: PARTITIONS, pauseMs: 20 };
    const client = confluentKafka(bootstrap);
    this.#bootstrap = bootstrap;
    this.#producers = {
      idempotent: new ProducerHistory({ ...producer, topic: IDEMPOTENT, idempotent: true }),
      plain: new ProducerHistory({ ...producer, topic: PLAIN, idempotent: false }),
    };
    this.#members = [1, 2].map(() => client.consumer(IDEMPOTENT, GROUP, { commitsOneByOne: true }));
    this.#committed = new CommittedOffsets(bootstrap, GROUP);
  }

  /** Creates the topics with replicas on all three brokers, and starts the clients. */
  static async begin(bootstrap: string): Promise<FaultWorkload> {
    const known = async (topics: readonly string[]): Promise<void> => {
      for (const address of bootstrap.split(","))
        await eventually(`the broker at ${address} knows all brokers, and topics ${topics.join()}`, () =>
          knows(address, topics),
        );
    };
    await known([]);
    for (const topic of [IDEMPOTENT, PLAIN]) await confluentKafka(bootstrap).create?.(topic, PARTITIONS, REPLICAS);
    // librdkafka's producer trusts a broker that says that the topics do not exist, so wait until all
    // brokers know them.
    await known([IDEMPOTENT, PLAIN]);
    return new FaultWorkload(bootstrap);
  }

  /**
   * Waits until each producer has `count` more acknowledgements in every partition, and the group has
   * committed the new records of its topic.
   */
  async waitForMore(count: number): Promise<void> {
    const { idempotent, plain } = this.#producers;
    const goals = idempotent.acknowledged.map(({ length }) => length + count);
    await Promise.all([idempotent.waitForMore(count), plain.waitForMore(count)]);
    await this.#groupIsAt(goals);
  }

  async #groupIsAt(goals: readonly number[]): Promise<void> {
    const reached = (): boolean => goals.every((goal, partition) => (this.#committed.latest[partition] ?? 0) >= goal);
    await eventually("the group has committed what it was sent", reached, GROUP_MS_MAX).catch((error: unknown) => {
      throw new Error(
        `${String(error)}: wanted ${goals.join()}, have ${this.#committed.latest.join()}; ` +
          `${this.#committed.lastError}; ${this.#members.flatMap(({ errors }) => errors.slice(-3)).join("; ")}`,
      );
    });
  }

  /** Stops the producers and checks invariants 1 to 5. */
  async expectNothingLost(): Promise<void> {
    const { idempotent, plain } = this.#producers;
    await Promise.all([idempotent.finish(), plain.finish()]);
    expect([...idempotent.failures.slice(0, 3), ...plain.failures.slice(0, 3)]).toEqual([]);
    const inOrder = (history: ProducerHistory, partition: number): string[] =>
      history.acknowledged[partition]?.toSorted((a, b) => a - b).map((n) => `${partition} ${n}`) ?? [];
    for (let partition = 0; partition < PARTITIONS; partition++) {
      const once = await this.#stored(IDEMPOTENT, partition);
      expect(once.map(({ record }) => record)).toEqual(inOrder(idempotent, partition));
      expect(once.map(({ offset }) => offset)).toEqual(once.map((_, index) => index));
      // A retried record may appear again after later records, so only the first copies must be in order.
      const repeated = await this.#stored(PLAIN, partition);
      expect([...new Set(repeated.map(({ record }) => record))]).toEqual(inOrder(plain, partition));

      expectAcknowledgedOffsets(idempotent, partition, once);
      expectAcknowledgedOffsets(plain, partition, repeated);

      await this.#groupIsAt(Array.from({ length: partition + 1 }, (_, at) => (at === partition ? once.length : 0)));
      const untold = (): readonly Stored[] =>
        once.filter(({ offset }) => this.#seen()[partition]?.has(offset) !== true);
      await eventually(`the group has told of all of partition ${partition}`, () => untold().length === 0).catch(
        (error: unknown) => {
          throw new Error(
            `${String(error)}: ${untold().length} of ${once.length} records, at ${untold()
              .slice(0, 10)
              .map(({ offset }) => offset)
              .join()}; ${this.#members
              .flatMap(({ errors }) => errors)
              .slice(-20)
              .join("\n")}`,
          );
        },
      );
      const seen = this.#seen()[partition] ?? new Map<number, string>();
      expect(once.map(({ offset }) => ({ offset, record: seen.get(offset) }))).toEqual(once);
      expect(seen.size).toBe(once.length);
    }
    expect(this.#committed.wentBack).toEqual([]);
  }

  /**
   * The consumed records, by partition and offset. Throws if two different records were received for one
   * offset.
   */
  #seen(): Map<number, string>[] {
    const seen = Array.from({ length: PARTITIONS }, () => new Map<number, string>());
    for (const { partition, offset, value } of this.#members.flatMap(({ records }) => records)) {
      const record = recordOf(value);
      const before = seen[partition]?.get(offset) ?? record;
      if (before !== record)
        throw new Error(
          `the group was given two records at offset ${offset} of partition ${partition}: ${before} and ${record}`,
        );
      seen[partition]?.set(offset, record);
    }
    return seen;
  }

  async #stored(topic: string, partition: number): Promise<Stored[]> {
    const { stdout } = await run("kcat", [
      "-C",
      "-b",
      this.#bootstrap,
      "-t",
      topic,
      "-p",
      String(partition),
      "-o",
      "beginning",
      "-e",
      "-q",
      "-f",
      "%o %s\\n",
    ]);
    const lines = stdout.trimEnd().split("\n");
    return lines.map((line) => ({
      offset: Number.parseInt(line, 10),
      record: recordOf(line.slice(line.indexOf(" ") + 1)),
    }));
  }

  /** Stops the consumers, so that nothing writes to the cluster any more. */
  async leave(): Promise<void> {
    await Promise.all(this.#members.map((member) => member.stop()));
    await this.#committed.stop();
  }

  async kill(): Promise<void> {
    await this.#committed.stop();
    await Promise.all([
      ...this.#members.map((member) => member.kill()),
      this.#producers.idempotent.kill(),
      this.#producers.plain.kill(),
    ]);
  }
}

/** Whether this broker's metadata lists all brokers and a leader for every partition of the topics. */
async function knows(address: string, topics: readonly string[]): Promise<boolean> {
  // Use a new client: after its first request, a client may ask any broker.
  const client = ownClient(address);
  try {
    const told = await client.metadata(topics);
    return (
      told.brokers.length >= REPLICAS &&
      told.topics.every(
        ({ errorCode, partitions }) =>
          errorCode === 0 && partitions.length === PARTITIONS && partitions.every(({ leaderId }) => leaderId >= 0),
      )
    );
  } finally {
    await client.close();
  }
}

/** Checks invariant 2. */
function expectAcknowledgedOffsets({ offsets }: ProducerHistory, partition: number, stored: readonly Stored[]): void {
  const at = new Map(stored.map(({ offset, record }) => [offset, record]));
  const elsewhere = [...(offsets[partition] ?? [])].filter(([n, offset]) => at.get(offset) !== `${partition} ${n}`);
  expect(offsets[partition]?.size).toBeGreaterThan(0);
  expect(elsewhere.slice(0, 3)).toEqual([]);
}

function recordOf(value: string): string {
  return value.split(" ", 2).join(" ");
}

/** Polls a group's committed offsets for its only topic. */
class CommittedOffsets {
  /** By partition. */
  readonly latest: number[] = Array.from({ length: PARTITIONS }, () => 0);
  readonly wentBack: string[] = [];
  lastError = "";
  readonly #client: KafkaClient;
  readonly #watching: Promise<void>;
  #stopped = false;

  constructor(bootstrap: string, group: string) {
    this.#client = ownClient(bootstrap);
    this.#watching = this.#watch(new GroupAdmin(this.#client), group);
  }

  async #watch(admin: GroupAdmin, group: string): Promise<void> {
    while (!this.#stopped) {
      try {
        for (const { partition, offset } of await admin.offsets(group)) {
          const before = this.latest[partition] ?? 0;
          if (offset < before) this.wentBack.push(`partition ${partition} from ${before} to ${offset}`);
          this.latest[partition] = Number(offset);
        }
      } catch (error) {
        // The coordinator is unavailable.
        this.lastError = String(error);
      }
      await sleep(100);
    }
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#watching;
    await this.#client.close();
  }
}

/** The size and digest of every replica of the workload's topics and the offsets topic, by partition. */
function replicas(logDirs: readonly string[]): Map<string, string[]> {
  const names = logDirs.flatMap((logDir) =>
    readdirSync(logDir).filter((name) => FAULT_TOPICS.includes(name.slice(0, name.lastIndexOf("-")))),
  );
  return new Map(
    [...new Set(names)].toSorted().map((name) => {
      const digests = logDirs.map((logDir) => {
        const bytes = logBytes(join(logDir, name));
        return `${bytes.length} ${createHash("sha256").update(bytes).digest("hex")}`;
      });
      return [name, digests];
    }),
  );
}

/** Concatenates all segments, because replicas may have rolled at different offsets. */
function logBytes(directory: string): Buffer {
  const segments = readdirSync(directory)
    .filter((name) => name.endsWith(".log"))
    .toSorted();
  return Buffer.concat(segments.map((name) => readFileSync(join(directory, name))));
}

/**
 * Checks that all replicas are byte-identical, before and after `stop` stops the brokers. Call it after
 * `leave`.
 */
export async function expectIdenticalReplicas(logDirs: readonly string[], stop: () => Promise<void>): Promise<void> {
  const differing = (): [string, string[]][] =>
    [...replicas(logDirs)].filter(([, digests]) => new Set(digests).size > 1);
  // Followers may still lack writes that no client waited for.
  await eventually("all replicas are identical", () => differing().length === 0).catch(() =>
    expect(differing()).toEqual([]),
  );
  await stop();
  expect(differing()).toEqual([]);
  for (const topic of [IDEMPOTENT, PLAIN]) {
    for (let partition = 0; partition < PARTITIONS; partition++)
      expect(Number.parseInt(replicas(logDirs).get(`${topic}-${partition}`)?.[0] ?? "", 10)).toBeGreaterThan(1000);
  }
}
