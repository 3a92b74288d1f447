import { expect, test } from "vitest";
import { SEED_OFFSET } from "../../../../test/support/harness/seed.ts";
import { must } from "../../../lib/assert.ts";
import { Prng } from "../../../lib/prng.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { FollowerClock } from "../../replication/testing/partition-bench.ts";
import { CoordinatorBench } from "./testing/coordinator-bench.ts";

/*
 * Two partitions whose replicas keep up, lag or are too few, with group and simple consumers, administrators and leader
 * changes. Appends complete within offsets.commit.timeout.ms. The property: once no operation is pending, the next
 * coordinator reports the same state as the current one.
 */

const GROUPS = ["a", "b", "c", "d"];
const SEEDS = 15;
const STEPS = 150;

class Story {
  readonly bench: CoordinatorBench;
  readonly #prng: Prng;
  readonly #followers: readonly FollowerClock[];
  #keepUp = true;
  #unanswered = 0;
  /** Groups that have a member, with the generation of its assignment. */
  readonly #members = new Map<string, { readonly memberId: string; readonly generation: number }>();

  constructor(seed: number) {
    this.#prng = new Prng(SEED_OFFSET + seed);
    const prng = this.#prng;
    const config = { codec: prng.below(5), loadBytes: prng.pick([100, 1000, 100_000]), commitTimeoutMs: 200 };
    this.bench = new CoordinatorBench({
      config,
      tailBytesMax: prng.pick([0, 2000, 1e6]),
      partitionCount: () => Promise.resolve(2),
    });
    this.bench.inSyncMin = 2;
    this.#followers = [0, 1].map(() => new FollowerClock(this.bench.partitions, 2));
  }

  async run(): Promise<void> {
    for (const index of [0, 1]) await this.bench.own(index, { isr: [1, 2] });
    for (let step = 0; step < STEPS; step++) {
      await this.#step();
      this.#replicate();
      await this.bench.run(this.#prng.pick([0, 1, 10]));
      if (step % 30 === 29) await this.#changeLeaders();
    }
    await this.bench.settle(this.bench.coordinator.close());
    expect(this.#unanswered).toBe(0);
  }

  #replicate(): void {
    if (!this.#keepUp) return;
    for (const [index, follower] of this.#followers.entries()) {
      const partition = this.bench.partition(index);
      if (partition.isLeader) follower.fetch(partition, partition.log.endOffset);
    }
  }

  async #step(): Promise<void> {
    const prng = this.#prng;
    const { bench } = this;
    const { coordinator } = bench;
    const group = prng.pick(GROUPS);
    const partitions = [{ topic: prng.pick(["t", "u"]), partition: prng.below(3) }];
    switch (prng.below(10)) {
      case 0:
        coordinator.deleteGroups([group]);
        break;
      case 1:
        coordinator.deleteOffsets(group, partitions);
        break;
      case 2:
        coordinator.partitionsDeleted(partitions);
        break;
      case 3:
        this.#keepUp = prng.chance(3, 4);
        break;
      case 4:
        await this.#join(group);
        break;
      case 5: {
        const member = this.#members.get(group);
        if (member !== undefined) coordinator.leave(group, [{ memberId: member.memberId, instanceId: null }]);
        this.#members.delete(group);
        break;
      }
      default:
        this.#ask(() =>
          bench.commit(
            group,
            ...Array.from({ length: prng.between(1, 3) }, () => ({
              topic: prng.pick(["t", "u"]),
              partition: prng.below(3),
              offset: prng.below(1000),
            })),
          ),
        );
    }
  }

  /** The member is alone in its group, if it gets in at all; responses may be errors. */
  async #join(group: string): Promise<void> {
    const { bench } = this;
    if (this.#members.has(group)) return;
    const joined = await bench.settle(bench.join(group, { sessionTimeoutMs: 1e6 }));
    if (joined === "superseded" || joined.error !== ErrorCode.NONE) return;
    this.#members.set(group, joined);
    this.#ask(() => bench.sync(group, joined, Buffer.from(`generation ${joined.generation}`)));
  }

  /** Sometimes too few replicas are in sync to store the assignment. */
  #ask(request: () => Promise<unknown>): void {
    this.#unanswered++;
    this.bench.inSyncMin = this.#prng.chance(1, 8) ? 3 : 2;
    void request().then(() => this.#unanswered--);
    this.bench.inSyncMin = 2;
  }

  /** Waits until nothing is pending: everything stored is replicated, and every failed append is reported. */
  async #changeLeaders(): Promise<void> {
    const { bench } = this;
    this.#keepUp = true;
    for (let round = 0; round < 5; round++) {
      this.#replicate();
      await bench.run(100);
    }
    expect(this.#unanswered).toBe(0);
    const before = this.#shown();
    for (let times = this.#prng.between(1, 6); times > 0; times--) {
      const index = this.#prng.below(2);
      if (this.#prng.chance(3, 4)) bench.follow(index);
      if (this.#prng.chance(1, 2)) await bench.run(this.#prng.below(3));
      bench.lead(index, { isr: [1, 2] });
      if (this.#prng.chance(1, 2)) await bench.run(this.#prng.below(3));
    }
    await bench.run(1000);
    for (const [name, { offsets, group }] of this.#shown()) {
      const { offsets: offsetsBefore, group: groupBefore } = must(before.get(name), name);
      expect([name, offsets]).toEqual([name, offsetsBefore]);
      // A rebalance in progress is not stored: the next coordinator returns to the previous generation. Nor is a group
      // without members or offsets.
      const stored =
        groupBefore.state === "Stable" || (groupBefore.state === "Empty" && groupBefore.protocolType !== "");
      if (stored) expect([name, group]).toEqual([name, groupBefore]);
    }
  }

  #shown(): Map<string, { offsets: string[]; group: ReturnType<CoordinatorBench["coordinator"]["describe"]> }> {
    const { coordinator } = this.bench;
    return new Map(
      GROUPS.map((group) => {
        const { offsets } = coordinator.fetchOffsets(group, null, false);
        const sorted = offsets
          .map(({ topic, partition, offset, error }) => `${topic}-${partition}=${offset} ${error}`)
          .toSorted((left, right) => left.localeCompare(right));
        return [group, { offsets: sorted, group: coordinator.describe(group) }];
      }),
    );
  }
}

test(`the next coordinator reports the same state as an idle predecessor (${SEEDS} seeds)`, async () => {
  for (let seed = 0; seed < SEEDS; seed++) {
    try {
      await new Story(seed).run();
    } catch (error) {
      throw new Error(`seed ${seed}`, { cause: error });
    }
  }
}, 120_000);
