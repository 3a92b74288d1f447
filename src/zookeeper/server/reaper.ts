import type { Timer } from "../../host/clock.ts";
import type { Host } from "../../host/host.ts";
import type { DataTree } from "../tree/tree.ts";

export interface ReaperOptions {
  readonly checkIntervalMs: number;
  readonly maxPerMinute: number;
  readonly tree: DataTree;
  /** Requests deletion. Preparing the request checks again that the znode is an empty container or TTL node. */
  remove(path: string): void;
}

/** Periodically deletes containers whose last child is gone and expired TTL nodes. Source: ContainerManager. */
export class Reaper {
  readonly #host: Pick<Host, "clock" | "timers">;
  readonly #options: ReaperOptions;
  #timer: Timer | undefined;

  constructor(host: Pick<Host, "clock" | "timers">, options: ReaperOptions) {
    this.#host = host;
    this.#options = options;
  }

  start(): void {
    this.#timer = this.#host.timers.after(this.#options.checkIntervalMs, () =>
      this.#reap(this.#options.tree.expiredNodes(this.#host.clock.wallMs()).values()),
    );
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** Deletes one znode at a time, rate-limited, so that a large batch does not delay clients. */
  #reap(paths: Iterator<string>): void {
    const next = paths.next();
    if (next.done === true) {
      this.start();
      return;
    }
    // Since it was listed, the znode may have been updated, or recreated with another type.
    if (this.#options.tree.isExpired(next.value, this.#host.clock.wallMs())) this.#options.remove(next.value);
    this.#timer = this.#host.timers.after(60_000 / this.#options.maxPerMinute, () => this.#reap(paths));
  }
}
