import type { ProducerIdBlock } from "../../znodes/cluster.ts";
import { allocateProducerIdBlock } from "../../znodes/operations.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";

/**
 * Allocates producer ids that are unique in the cluster, from blocks that the broker claims in ZooKeeper.
 * Source: kafka/coordinator/transaction/ProducerIdManager.scala.
 */
export class ProducerIds {
  readonly #zookeeper: ZooKeeperSession;
  readonly #brokerId: number;
  #block: ProducerIdBlock | undefined;
  #next = 0;
  #claiming: Promise<ProducerIdBlock> | undefined;

  constructor(zookeeper: ZooKeeperSession, brokerId: number) {
    this.#zookeeper = zookeeper;
    this.#brokerId = brokerId;
  }

  /** Rejects if a new block is needed and ZooKeeper is unavailable. */
  async next(): Promise<number> {
    while (this.#block === undefined || this.#next > this.#block.last) {
      // Concurrent callers wait for the same claim.
      this.#claiming ??= this.#zookeeper.run(allocateProducerIdBlock(this.#brokerId)).finally(() => {
        this.#claiming = undefined;
      });
      const block = await this.#claiming;
      if (this.#block === block) continue;
      this.#block = block;
      this.#next = block.first;
    }
    return this.#next++;
  }
}
