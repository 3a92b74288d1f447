import type { Host } from "../../host/host.ts";
import { Sleeper } from "../../host/wait.ts";
import { forEach } from "../../lib/async/for-each.ts";
import type { Partition } from "./partition.ts";

/** Two can share a commit of the file system's journal, and leave most of the thread pool to appends and reads. */
const SYNCS_AT_ONCE = 2;

/** Syncs the logs of partitions with one replica in the background, since no other broker can replace what a power cut takes. */
export class LoneReplicas {
  readonly #host: Pick<Host, "disk" | "timers">;
  readonly #partitions: () => readonly Partition[];
  readonly #sleeper: Sleeper;

  constructor(host: Pick<Host, "disk" | "timers">, partitions: () => readonly Partition[]) {
    this.#host = host;
    this.#partitions = partitions;
    this.#sleeper = new Sleeper(host.timers);
  }

  /** Runs until it is closed. The pause begins after a round, so that a slow disk is not kept busy all the time. */
  async run(pauseMs: number): Promise<void> {
    while (!this.#sleeper.isClosed) {
      await this.#sleeper.sleep(pauseMs);
      const due = this.#partitions().filter((partition) => this.#isDue(partition));
      await forEach(due, SYNCS_AT_ONCE, async ({ log }) => {
        if (!this.#sleeper.isClosed) await log.syncBatches();
      });
    }
  }

  close(): void {
    this.#sleeper.close();
  }

  #isDue({ replicationFactor, log }: Partition): boolean {
    return replicationFactor === 1 && log.hasUnsyncedBatches && this.#host.disk.needsSync?.(log.directory) !== false;
  }
}
