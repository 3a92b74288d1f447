import type { SimNode } from "../../src/host/sim/node.ts";
import type { World } from "../../src/host/sim/world.ts";

export interface CoreOptions {
  readonly cores: number;
  /** The CPU time that each event of a process stands for. */
  readonly eventMs: number;
}

const SLICE_MS = 5;

/**
 * Makes processes share a few cores. Simulated code takes no time, so a process that has handled a slice's worth of
 * events is paused until a core has done that work. A long step costs no more than a short one.
 */
export class SharedCores {
  #usedMs = 0;
  #isClosed = false;
  readonly #world: World;
  readonly #startedMs: number;
  /** When each core has done the work that it was given. */
  readonly #freeAtMs: number[];

  constructor(world: World, nodes: readonly SimNode[], { cores, eventMs }: CoreOptions) {
    this.#world = world;
    this.#startedMs = world.nowMs;
    this.#freeAtMs = Array.from({ length: cores }, () => 0);
    for (const node of nodes) {
      let owedMs = 0;
      node.afterEvent.push(() => {
        owedMs += eventMs;
        if (owedMs < SLICE_MS || node.paused || this.#isClosed) return;
        this.#occupy(node, owedMs);
        owedMs = 0;
      });
    }
  }

  /** The share of the time so far in which the cores were busy. */
  get load(): number {
    return this.#usedMs / this.#freeAtMs.length / (this.#world.nowMs - this.#startedMs);
  }

  /** Gives the process one step that takes `ms`. */
  stall(node: SimNode, ms: number): void {
    if (node.up && !node.paused && !this.#isClosed) this.#occupy(node, ms);
  }

  close(): void {
    this.#isClosed = true;
  }

  #occupy(node: SimNode, ms: number): void {
    const { nowMs } = this.#world;
    const freeAtMs = this.#freeAtMs.reduce((a, b) => Math.min(a, b));
    const doneAtMs = Math.max(nowMs, freeAtMs) + ms;
    this.#freeAtMs[this.#freeAtMs.indexOf(freeAtMs)] = doneAtMs;
    this.#usedMs += ms;
    const life = node.lives;
    node.pause();
    this.#world.after(doneAtMs - nowMs, () => node.lives === life && node.resume());
  }
}
