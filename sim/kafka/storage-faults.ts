import type { SimNode } from "../../src/host/sim/node.ts";
import type { Partition } from "../../src/kafka/replication/partition.ts";
import { assertNever } from "../../src/lib/assert.ts";
import { Prng } from "../../src/lib/prng.ts";
import { FaultInjector, type Fault } from "../fault-plan.ts";
import { removablePartitions, removeFiles } from "./removals.ts";
import type { Harness } from "./harness.ts";
import { KEYED_TOPIC } from "./stored-logs.ts";

export const STORAGE_KINDS = ["roll", "remove"] as const;
export type StorageKind = (typeof STORAGE_KINDS)[number];
export type StorageFault = Fault<StorageKind, "any">;

export const STORAGE_LENGTHS: Readonly<Record<StorageKind, readonly [number, number]>> = {
  roll: [1000, 3000],
  remove: [1000, 4000],
};

const POLL_MS = 20;

export interface StorageFaultContext {
  readonly harness: Harness;
  /** Whether brokers may lose power. */
  readonly synced: boolean;
  /** Makes a log roll while writes are queued. */
  readonly burst: () => void;
}

/** Faults that hit a broker's files, beside those of `BrokerFaultInjector`, whose healing also ends these. */
export class StorageFaultInjector extends FaultInjector {
  readonly #context: StorageFaultContext;

  constructor(context: StorageFaultContext) {
    super(context.harness.world);
    this.#context = context;
  }

  begin(plan: readonly StorageFault[], startMs: number): void {
    this.schedule(plan, startMs, (fault) => {
      const draws = new Prng(String(fault.dice[0]));
      switch (fault.kind) {
        case "roll":
          return this.#killAtRoll(fault, draws);
        case "remove":
          return this.#remove(fault, draws);
        default:
          return assertNever(fault.kind);
      }
    });
  }

  /** Kills a broker that has rolled the keyed log, and has not written its previous segment yet. */
  #killAtRoll({ forMs }: StorageFault, draws: Prng): false {
    const { harness, synced, burst } = this.#context;
    const { cluster, world } = harness;
    const untilMs = world.nowMs + forMs;
    const latencyMs = draws.pick([60, 150]);
    const sparesLeaders = draws.chance(1, 4);
    // Usually the other replicas must have the queued records, or the victim would truncate its gap away.
    const waitsForOthers = draws.chance(3, 4);
    const keyedOn = (id: number): Partition | undefined =>
      cluster.running(id)?.partitions.find(({ topic }) => topic === KEYED_TOPIC);
    const isExposed = (id: number): boolean => {
      const log = keyedOn(id)?.log;
      const next = log?.segments.find(({ baseOffset }) => baseOffset > log.writtenOffset);
      if (next === undefined) return false;
      const ends = cluster.brokerIds.flatMap((other) => keyedOn(other)?.log.endOffset ?? []);
      return !waitsForOthers || ends.every((endOffset) => endOffset >= next.baseOffset);
    };
    let armed = true;
    const crash = (node: SimNode): void => {
      if (synced && draws.chance(1, 2)) node.powerLoss();
      else node.kill();
      this.count("roll");
      this.after(draws.between(1, draws.pick([100, 3000])), () => cluster.restart(node));
    };
    // The other replicas keep their speed, so that they get ahead of the victim's files.
    const slowed = cluster.brokerIds.filter((id) => keyedOn(id)?.isLeader === !sparesLeaders);
    for (const id of slowed) {
      const { options } = cluster.node(id).disk;
      options.latencyMs = [latencyMs / 3, latencyMs];
      this.after(forMs, () => (options.latencyMs = harness.diskLatencyMs));
    }
    for (const node of cluster.brokers)
      node.afterEvent.push(() => {
        const victim = armed && world.nowMs < untilMs ? slowed.find(isExposed) : undefined;
        if (victim === undefined) return;
        armed = false;
        // Long enough for the others to write what they have received.
        this.after(draws.below(latencyMs / 6), () => crash(cluster.node(victim)));
      });
    burst();
    return false;
  }

  /** Stops a broker, removes files of up to three partitions, and starts it again. */
  #remove({ forMs }: StorageFault, draws: Prng): false {
    const { harness } = this.#context;
    const { cluster } = harness;
    const id = draws.pick(cluster.brokerIds);
    const node = cluster.node(id);
    const partitions = draws.shuffle(removablePartitions(harness, id)).slice(0, 3);
    if (partitions.length === 0) return false;
    for (const { name } of partitions) cluster.damagedPartitions.add(name);
    const life = node.lives;
    const poll = (): void => {
      if (node.lives !== life) return;
      if (node.up) return this.after(POLL_MS, poll);
      if (removeFiles(harness, node, partitions, draws)) this.count("remove");
      this.after(draws.below(forMs), () => cluster.restart(node));
    };
    cluster.terminate(id);
    poll();
    return false;
  }
}
