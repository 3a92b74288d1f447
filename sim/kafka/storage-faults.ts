import type { SimNode } from "../../src/host/sim/node.ts";
import { assertNever, must } from "../../src/lib/assert.ts";
import { Prng } from "../../src/lib/prng.ts";
import { Trouble, type Fault } from "../trouble.ts";
import { removablePartitions, removeFiles } from "./removals.ts";
import type { Stage } from "./stage.ts";

export const STORAGE_KINDS = ["roll", "remove"] as const;
export type StorageKind = (typeof STORAGE_KINDS)[number];
export type StorageFault = Fault<StorageKind, "any">;

export const STORAGE_LENGTHS: Readonly<Record<StorageKind, readonly [number, number]>> = {
  roll: [1000, 3000],
  remove: [1000, 4000],
};

const POLL_MS = 20;

export interface StorageScene {
  readonly stage: Stage;
  /** Whether brokers may lose power. */
  readonly synced: boolean;
  /** Makes a log roll while writes are queued. */
  readonly burst: () => void;
}

/** Faults that hit a broker's files, beside those of `BrokerTrouble`, whose healing also ends these. */
export class StorageTrouble extends Trouble {
  readonly #scene: StorageScene;

  constructor(scene: StorageScene) {
    super(scene.stage.world);
    this.#scene = scene;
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

  /** Kills the first broker that has rolled a log whose previous segment is not written yet. */
  #killAtRoll({ forMs }: StorageFault, draws: Prng): false {
    const { stage, synced, burst } = this.#scene;
    const { cluster, world } = stage;
    const untilMs = world.nowMs + forMs;
    const latencyMs = draws.pick([15, 60]);
    const sparesLeaders = draws.chance(1, 4);
    const isExposed = (id: number): boolean =>
      (cluster.running(id)?.partitions ?? []).some(
        ({ isLeader, log }) =>
          !(isLeader && sparesLeaders) && log.writtenOffset < must(log.segments.at(-1), "segment").baseOffset,
      );
    let armed = true;
    const strike = (node: SimNode): void => {
      if (synced && draws.chance(1, 2)) node.powerLoss();
      else node.kill();
      this.count("roll");
      this.after(draws.between(1, draws.pick([100, 3000])), () => cluster.restart(node));
    };
    for (const id of cluster.brokerIds) {
      const node = cluster.node(id);
      const { options } = node.disk;
      const usual = stage.diskLatencyMs;
      options.latencyMs = [latencyMs / 3, latencyMs];
      this.after(forMs, () => (options.latencyMs = usual));
      node.afterEvent.push(() => {
        if (!armed || world.nowMs > untilMs) return;
        if (!isExposed(id)) return;
        armed = false;
        // Followers may fetch the queued records meanwhile, and so keep them in the partition.
        this.after(draws.below(latencyMs * 500) / 1000, () => {
          if (isExposed(id)) strike(node);
          else armed = true;
        });
      });
    }
    burst();
    return false;
  }

  /** Stops a broker, removes files of up to three partitions, and starts it again. */
  #remove({ forMs }: StorageFault, draws: Prng): false {
    const { stage } = this.#scene;
    const { cluster } = stage;
    const id = draws.pick(cluster.brokerIds);
    const node = cluster.node(id);
    const partitions = draws.shuffle(removablePartitions(stage, id)).slice(0, 3);
    if (partitions.length === 0) return false;
    for (const { name } of partitions) cluster.rotted.add(name);
    const life = node.lives;
    const poll = (): void => {
      if (node.lives !== life) return;
      if (node.up) return this.after(POLL_MS, poll);
      if (removeFiles(stage, node, partitions, draws)) this.count("remove");
      this.after(draws.below(forMs), () => cluster.restart(node));
    };
    cluster.terminate(id);
    poll();
    return false;
  }
}
