import type { ReplicaManager } from "../../../replication/replica-manager.ts";
import type { DiskState } from "../../../znodes/health.ts";

export interface StuckClientsOptions {
  readonly replicas: ReplicaManager;
  closeConnections(): void;
}

/** Releases the clients whose writes cannot finish on this broker, so that they try another. */
export class StuckClients {
  readonly #options: StuckClientsOptions;
  /** The number of partitions that this broker no longer leads, and whose writes were stuck at the last tick. */
  #abandoned = 0;

  constructor(options: StuckClientsOptions) {
    this.#options = options;
  }

  /** Writes that wait for the disk cannot be answered, and they hold up all later requests on their connections. */
  tick(disk: DiskState): void {
    const partitions = disk === "stalled" ? this.#options.replicas.partitions : [];
    const abandoned = partitions.filter(({ isLeader, hasStuckWrites }) => !isLeader && hasStuckWrites).length;
    if (abandoned > this.#abandoned) this.#options.closeConnections();
    this.#abandoned = abandoned;
  }

  /** Fails the writes that wait for a follower. */
  failWaitingWrites(): void {
    for (const partition of this.#options.replicas.partitions)
      if (partition.inSyncCount > 1) partition.failWaitingWrites();
  }
}
